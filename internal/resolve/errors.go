package launch

import (
	"errors"

	"go.temporal.io/api/serviceerror"

	"github.com/paretopress/paretopress/internal/devserver/lease"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/store"
	"github.com/paretopress/paretopress/workflows"
)

// MayPass reports whether the cause of an error may be gone at another time without anybody doing
// something about it here. A full disk or a server that has not been started is none.
func MayPass(err error) bool {
	for _, kind := range []error{hub.ErrTemporary, store.ErrUnavailable, errNoAnswer, lease.ErrInUse} {
		if errors.Is(err, kind) {
			return true
		}
	}
	return workflows.Unavailable(err) || errors.As(err, new(*serviceerror.Unavailable)) ||
		errors.As(err, new(*serviceerror.DeadlineExceeded)) || errors.As(err, new(*serviceerror.ResourceExhausted))
}
