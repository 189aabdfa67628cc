package paretopress

import (
	"errors"
	"slices"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/resolve"
)

// ErrUsage matches the errors in what was asked for, as opposed to failures of the work.
var ErrUsage = fault.ErrUsage

// ErrChanged matches the error of a run whose model or text has changed since it began.
var ErrChanged = fault.ErrChanged

// ErrUnavailable matches errors that may pass by themselves, such as a hub or a Temporal server
// that does not answer. The command exits with 75 for them.
var ErrUnavailable = fault.ErrUnavailable

// SettingOf returns the setting that an error is about, by the name of its flag without the dashes,
// or "" if it is not about a single one.
func SettingOf(err error) string {
	if bad, ok := errors.AsType[*fault.SettingError](err); ok {
		return bad.Key
	}
	return ""
}

// classify makes an error match the errors above where its cause is of their kind.
func classify(err *error) {
	is := func(kind error) bool { return errors.Is(*err, kind) }
	switch {
	case *err == nil || is(ErrChanged):
	case resolve.MayPass(*err):
		*err = fault.Mark(ErrUnavailable, *err)
	case slices.ContainsFunc([]error{resolve.ErrAbsent, fault.ErrJob, fault.ErrMalformed, fault.ErrUnsupported}, is):
		*err = fault.AsUsage(*err)
	}
}
