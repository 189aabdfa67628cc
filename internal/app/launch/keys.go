package launch

import (
	"fmt"
	"sync/atomic"

	"github.com/paretopress/paretopress/internal/app/codec"
	"github.com/paretopress/paretopress/internal/fault"
)

// Keys returns the keys that encrypt what Temporal stores of jobs.
func (ln *Launcher) Keys() (*codec.Keys, error) {
	keys, err := codec.FromEnvironment(ln.Getenv)
	if err != nil {
		return nil, fault.AsUsage(err)
	}
	return keys, nil
}

// unreadable notes the first payload that a client or its workers could not decrypt.
type unreadable struct{ first atomic.Pointer[error] }

func (u *unreadable) note(err error) { u.first.CompareAndSwap(nil, &err) }

// cause returns what was wrong with it, or nil if there was none.
func (u *unreadable) cause() error {
	if err := u.first.Load(); err != nil {
		return *err
	}
	return nil
}

// errCannotWork returns the error of workers that are given a job which they cannot read. That
// happens only to jobs that were started on the queue for those without a key.
func errCannotWork(cause error) error {
	return fmt.Errorf("the server has a job that the workers of this process cannot read: %w", cause)
}

// keyText names a key for somebody who lacks it, after the word "worker"; empty without one.
func keyText(id string) string {
	if id == "" {
		return ""
	}
	return " that has the key with id " + id
}
