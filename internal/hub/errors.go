package hub

import (
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/paretopress/paretopress/internal/fault"
)

// ErrPermanent marks errors that trying again does not fix: a reference to something that does not
// exist, a token without access to the repository, a model in an unsupported format, or an uncached
// model with HF_HUB_OFFLINE.
var ErrPermanent = errors.New("hub: the model is not available")

// ErrTemporary marks errors that may be gone at another time: the hub does not answer, breaks off
// or asks to come back later.
var ErrTemporary = fault.Mark(fault.ErrUnavailable, errors.New("hub: try again later"))

// permanentError is an error that matches ErrPermanent without saying so in its text.
type permanentError struct{ error }

func (permanentError) Is(target error) bool { return target == ErrPermanent }
func (p permanentError) Unwrap() error      { return p.error }

func permanentf(format string, args ...any) error { return permanentError{fmt.Errorf(format, args...)} }

// temporaryError is a temporary error: the same request may succeed later.
type temporaryError struct {
	error
	after time.Duration // wait that the server asks for; 0: not given
	past  bool          // the requested range begins after the end of the file
}

func (temporaryError) Is(target error) bool { return errors.Is(ErrTemporary, target) }
func (p temporaryError) Unwrap() error      { return p.error }

// These errors tell apart two kinds of [ErrPermanent].
var (
	ErrNotFound = errors.New("hub: no such repository, revision or file")
	ErrDenied   = errors.New("hub: access denied")
)

func notFoundf(format string, args ...any) error {
	return fault.Mark(ErrNotFound, permanentf(format, args...))
}

// markRefusal marks the permanent error of a response as [ErrNotFound] or [ErrDenied].
func markRefusal(resp *http.Response, err error) error {
	switch {
	case !errors.Is(err, ErrPermanent):
		return err
	case resp.StatusCode == http.StatusNotFound || resp.Header.Get("X-Error-Code") == "RepoNotFound":
		return fault.Mark(ErrNotFound, err)
	case resp.StatusCode == http.StatusUnauthorized || resp.StatusCode == http.StatusForbidden:
		return fault.Mark(ErrDenied, err)
	}
	return err
}
