package paretopress

import (
	"errors"
	"io/fs"
	"slices"

	"go.temporal.io/sdk/temporal"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/outfile"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/workflows"
)

// These errors say what a caller should do about a failure. Test for them with [errors.Is].
var (
	// ErrUsage means that the request is wrong, so repeating the call will not help.
	ErrUsage = fault.ErrUsage
	// ErrChanged means that the model or the data of a run has changed since the run began.
	ErrChanged = fault.ErrChanged
	// ErrUnavailable means that the call may succeed later, for example because the Hugging Face
	// Hub or the Temporal server does not respond now.
	ErrUnavailable = fault.ErrUnavailable
)

// These errors name the cause of a failure. Test for them with [errors.Is]. A failure with one of
// these causes also matches [ErrUsage], unless the damaged file is one that the run wrote.
var (
	// ErrModelNotFound means that a path, or a repository, revision or file on the Hub, does not
	// exist. The failure also matches [fs.ErrNotExist].
	ErrModelNotFound = errors.New("model not found")
	// ErrAccessDenied means that the Hub refused access: the model is gated or private, or HF_TOKEN
	// is invalid. The Hub does not always distinguish a private repository from a missing one.
	ErrAccessDenied = errors.New("access to the model denied")
	// ErrDamaged means that the model, or a file that the run wrote, is truncated or corrupt.
	ErrDamaged = errors.New("damaged file")
	// ErrUnsupported means that the model's architecture or format is not supported.
	ErrUnsupported = fault.ErrUnsupported
	// ErrOutOfReach means that no compressed model meets the requested size, memory or other target.
	// For a size or memory limit, a [*SizeError] says what is possible.
	ErrOutOfReach = search.ErrUnreachable
	// ErrFitsAlready means that the model fits without compression. See [Job.Force].
	ErrFitsAlready = errors.New("the model fits without compression")
	// ErrOutputTaken means that [Options.Out] belongs to another job, or that the run would
	// overwrite a file that paretopress did not write.
	ErrOutputTaken = catalog.ErrTaken
)

// SettingError is an error in one field of a request. Get it with [errors.As].
type SettingError struct {
	Field string // such as Job.Size, Options.Out or Job.Settings["seq-len"]
	Err   error  // the whole error, whose message names the field
}

func (e *SettingError) Error() string { return e.Err.Error() }
func (e *SettingError) Unwrap() error { return e.Err }

// SizeError says which sizes are possible when the requested one is not. Get it with [errors.As].
type SizeError struct {
	// Min is the smallest possible file size or [Job.Memory], in bytes. If the job was refused before
	// its model was downloaded, Min is only a lower bound.
	Min int64
	// Max is the size in bytes of the largest file that the job can produce. It is 0 for a memory
	// limit and before a download.
	Max int64
	Err error
}

func (e *SizeError) Error() string { return e.Err.Error() }
func (e *SizeError) Unwrap() error { return e.Err }

// SettingOf returns the name of the command-line flag, without dashes, that an error is about. It
// returns "" if the error is not about a single setting. [SettingError] names the Go field instead.
func SettingOf(err error) string {
	if bad, ok := errors.AsType[*fault.SettingError](err); ok {
		return bad.Key
	}
	return ""
}

// classify turns an error of the internal packages into one that this package documents.
func classify(err *error, names fieldNames) {
	if *err == nil {
		return
	}
	e := markRemedy(markCause(*err))
	if text := names.translate(e.Error()); text != e.Error() {
		e = &rewordedError{text, e}
	}
	if sizes, ok := errors.AsType[*search.RangeError](e); ok {
		e = &SizeError{Min: sizes.Min, Max: sizes.Max, Err: e}
	}
	if key := SettingOf(e); key != "" {
		e = &SettingError{Field: names.of(key), Err: e}
	}
	*err = e
}

// markCause makes err match the exported error for its cause, if there is one.
func markCause(err error) error {
	switch {
	case isAny(err, resolve.ErrAbsent, hub.ErrNotFound):
		return fault.Mark(ErrModelNotFound, fault.Mark(fs.ErrNotExist, err))
	case errors.Is(err, hub.ErrDenied):
		return fault.Mark(ErrAccessDenied, err)
	case isAny(err, fault.ErrMalformed, fault.ErrDamaged, bank.ErrCorrupt, outfile.ErrMismatch),
		failedAs(err, workflows.ErrCorrupt):
		return fault.Mark(ErrDamaged, err)
	case errors.As(err, new(*search.RangeError)):
		return fault.Mark(ErrOutOfReach, err)
	case resolve.FitsAlready(err):
		return fault.Mark(ErrFitsAlready, err)
	case errors.Is(err, outfile.ErrTaken):
		return fault.Mark(ErrOutputTaken, err)
	}
	return err
}

// markRemedy makes err match [ErrUnavailable] or [ErrUsage] where one of them applies.
func markRemedy(err error) error {
	switch {
	case errors.Is(err, ErrChanged):
		return err
	case resolve.MayPass(err):
		return fault.Mark(ErrUnavailable, err)
	case isAny(err, ErrModelNotFound, ErrUnsupported, ErrOutOfReach, hub.ErrPermanent, fault.ErrJob, fault.ErrMalformed),
		failedAs(err, workflows.ErrBadSpec):
		return fault.AsUsage(err)
	}
	return err
}

func isAny(err error, kinds ...error) bool {
	return slices.ContainsFunc(kinds, func(kind error) bool { return errors.Is(err, kind) })
}

// failedAs reports whether err comes from a workflow that failed with an error of the given type.
func failedAs(err error, typeName string) bool {
	app, ok := errors.AsType[*temporal.ApplicationError](err)
	return ok && app.Type() == typeName
}

// rewordedError is an error with a different message.
type rewordedError struct {
	text string
	err  error
}

func (e *rewordedError) Error() string { return e.text }
func (e *rewordedError) Unwrap() error { return e.err }
