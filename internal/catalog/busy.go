package catalog

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
)

// No server knows of a run that a Go program carries out by itself. The program holds the lock of a
// file in the run's folder instead, which the kernel releases if it dies. Clients of the run's
// workflow share that lock. On a file system without locks all go ahead, which only loses time.

// Claim marks the run in a folder as at work until release is called. It waits for others that have
// claimed or [Attend] the run.
func (cat *Catalog) Claim(ctx context.Context, folder string) (release func(), err error) {
	for try := 0; ; try++ {
		if release, err = hold(durable.TryLock, folder); err == nil {
			return release, nil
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
	return errClaimed(folder)
}

// Attend keeps programs from claiming the run in a folder until release is called. Its error is the
// one of [Claimed].
func Attend(folder string) (release func(), err error) { return hold(durable.TryShare, folder) }

// hold takes the lock of a run. It fails only if somebody else has it.
func hold(try func(path string) (func(), error), folder string) (release func(), err error) {
	release, err = try(filepath.Join(folder, jobdir.Busy))
	if errors.Is(err, durable.ErrLocked) {
		return nil, errClaimed(folder)
	} else if err != nil {
		return func() {}, nil
	}
	return release, nil
}

func errClaimed(folder string) error {
	return fault.Mark(fault.ErrUnavailable, errors.New("a Go program is at work on the run in "+folder+", and only that program can end it"))
}
