package fault

import (
	"errors"
	"fmt"
)

// Kinds of faults; test for them with errors.Is.
var (
	ErrMalformed   = errors.New("malformed model file")
	ErrUnsupported = errors.New("unsupported model")
	ErrNotFinite   = errors.New("not finite")

	// ErrJob marks an impossible job: a target out of reach, a text too short, a level that does
	// not exist.
	ErrJob = errors.New("the job cannot be done")
	// ErrCandidate marks a candidate that does not fit the space or the model.
	ErrCandidate = errors.New("the candidate does not fit")
	// ErrChanged marks a model or text that changed since the work began.
	ErrChanged = errors.New("an input changed since the work began")
	// ErrDamaged marks a damaged file in the folder of a run or training.
	ErrDamaged = errors.New("the file is damaged")
	// ErrUnavailable marks what is busy or does not answer now, but may later.
	ErrUnavailable = errors.New("try again later")
)

// classified is an error of one of the kinds above. The kind is not part of its text.
type classified struct {
	error
	kind error
}

func (c *classified) Unwrap() []error { return []error{c.error, c.kind} }

// Mark makes errors.Is(err, kind) true without changing the text of err. A nil error stays nil.
func Mark(kind, err error) error {
	if err == nil {
		return nil
	}
	return &classified{err, kind}
}

// Malformed returns the error for a file that is truncated, inconsistent or hostile.
func Malformed(format string, args ...any) error {
	return Mark(ErrMalformed, fmt.Errorf(format, args...))
}

// Unsupported returns the error for a valid file that needs a feature that is not implemented.
func Unsupported(format string, args ...any) error {
	return Mark(ErrUnsupported, fmt.Errorf("unsupported: "+format, args...))
}

// NotFinite returns the error for weights or results that contain a NaN or an infinity.
func NotFinite(format string, args ...any) error {
	return Mark(ErrNotFinite, fmt.Errorf(format, args...))
}

// Job returns the error for a job that cannot be done.
func Job(format string, args ...any) error {
	return Mark(ErrJob, fmt.Errorf(format, args...))
}
