package catalog

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
)

// No server knows of a run that a Go program carries out by itself. The program holds the lock of a
// file in the run's folder instead, which the kernel releases if it dies.

// Claim marks the run in a folder as at work until release is called. It waits for another program
// that has claimed the run.
func (cat *Catalog) Claim(ctx context.Context, folder string) (release func(), err error) {
	path := filepath.Join(folder, jobdir.Busy)
	for try := 0; ; try++ {
		unlock, err := durable.TryLock(path)
		if err == nil {
			return func() {
				_ = os.Remove(path) // a file that stays means nothing without its lock
				unlock()
			}, nil
		} else if !errors.Is(err, durable.ErrLocked) {
			return func() {}, nil // a file system without locks; two that work in one folder only lose time
		}
		if try == 1 { // the first time it may have been Claimed that had the lock
			cat.Say("another program is at work in %s; waiting for its end", folder)
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(200 * time.Millisecond):
		}
	}
}

// Claimed returns an error that matches [fault.ErrUnavailable] while a program has claimed the run
// in a folder.
func Claimed(folder string) error {
	if !durable.Locked(filepath.Join(folder, jobdir.Busy)) {
		return nil
	}
	return fault.Mark(fault.ErrUnavailable, errors.New("a Go program is at work on the run in "+folder+", and only that program can end it"))
}
