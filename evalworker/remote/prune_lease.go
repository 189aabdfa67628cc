package remote

import (
	"context"
	"crypto/rand"
	"errors"
	"strings"
	"time"

	"github.com/paretopress/paretopress/internal/store"
)

// A pruning and a new job keep out of each other's way by the order of their writes. The pruning
// puts a lease into the store before it reads the headers of the jobs, and a job puts its header
// before it looks for leases. So either the pruning sees the job and keeps its inputs, or the job
// sees the pruning and sends its inputs afterwards.
const leasesPrefix = "prunings/"

// leaseTime is how long a lease holds without being written again. Only tests change it.
var leaseTime = time.Minute

// errLeaseLost ends a pruning that new jobs may no longer be waiting for.
var errLeaseLost = errors.New("the pruning was held up for too long, and has stopped so as not to harm new jobs; start it again")

// Exclusively runs prune, which lists the store and removes from it, while new jobs wait. The
// context of prune ends if the lease cannot be renewed in time.
func (m *Config) Exclusively(ctx context.Context, prune func(context.Context) error) error {
	name := leasesPrefix + strings.ToLower(rand.Text())
	held, stop := context.WithCancelCause(ctx)
	renewed := make(chan struct{})
	defer func() {
		stop(nil)
		<-renewed
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaseTime/6)
		defer cancel()
		_ = m.Store.Remove(ctx, name) // otherwise it runs out
	}()
	written := time.Now().Round(0) // by the wall clock, which goes on while a laptop sleeps
	err := m.Store.Put(held, name, []byte(rand.Text()))
	go func() {
		defer close(renewed)
		stop(m.renewLease(held, name, written))
	}()
	if err == nil {
		err = prune(held)
	}
	if err != nil && errors.Is(context.Cause(held), errLeaseLost) {
		return errLeaseLost
	}
	return err
}

// renewLease writes a lease again and again, until ctx ends or half of its time has passed since it
// was last written.
func (m *Config) renewLease(ctx context.Context, name string, written time.Time) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(leaseTime / 12):
		}
		now := time.Now().Round(0)
		left := written.Add(leaseTime / 2).Sub(now)
		if left <= 0 {
			return errLeaseLost
		}
		try, cancel := context.WithTimeout(ctx, left)
		if m.Store.Replace(try, name, []byte(rand.Text())) == nil {
			written = now
		}
		cancel()
	}
}

// awaitPrunings returns when no pruning is at work, and reports whether one was. It removes a lease
// whose content stays the same for its whole time, so no two clocks are compared.
func (m *Config) awaitPrunings(ctx context.Context) (waited bool, err error) {
	since := map[string]time.Time{} // by the contents of leases
	for ; ; waited = true {
		names, err := m.Store.List(ctx, leasesPrefix)
		if err != nil || len(names) == 0 {
			return waited, err
		}
		if !waited && m.Waits != nil {
			m.Waits("the store is being pruned; the job waits until that is done, or for a minute if the pruning was killed")
		}
		for _, name := range names {
			content, err := m.Store.Get(ctx, leasesPrefix+name)
			if at, seen := since[string(content)]; err == nil && !seen {
				since[string(content)] = time.Now()
			} else if err == nil && time.Since(at) > leaseTime {
				err = m.Store.Remove(ctx, leasesPrefix+name)
			}
			if err != nil && !errors.Is(err, store.ErrNotFound) {
				return waited, err
			}
		}
		select {
		case <-ctx.Done():
			return waited, ctx.Err()
		case <-time.After(leaseTime / 60):
		}
	}
}
