package resolve

import (
	"errors"

	"go.temporal.io/api/serviceerror"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/workflows"
)

// ErrAbsent marks the error for a model whose path does not exist.
var ErrAbsent = errors.New("there is no such model")

// MayPass reports whether the cause of an error may be gone at another time without anybody doing
// something about it here. A full disk or a server that has not been started is none.
func MayPass(err error) bool {
	return errors.Is(err, fault.ErrUnavailable) || workflows.Unavailable(err) || errors.As(err, new(*serviceerror.Unavailable)) ||
		errors.As(err, new(*serviceerror.DeadlineExceeded)) || errors.As(err, new(*serviceerror.ResourceExhausted))
}

// FitsAlready reports whether a run was refused because its model fits without compression.
func FitsAlready(err error) bool { return errors.Is(err, errPointless) }
