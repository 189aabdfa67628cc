package catalog

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
)

// No server knows of a run that a Go program carries out by itself. The program holds the lock of a
// file in the job's folder instead, which the kernel releases if it dies. Clients of a job's
// workflow share that lock.

// Enter makes a job findable by its id, makes its folder unless it has one, and keeps other jobs
// out of that until release is called. write writes the job's file.
//
// A caller that works alone, without a server, waits until everybody else has left. Others get the
// error of [Claimed] while there is such a caller.
func (cat *Catalog) Enter(ctx context.Context, k Kind, p Location, alone bool, write func() error) (release func(), err error) {
	if err := cmp.Or(cat.RegisterRun(p.ID, p.Folder), os.MkdirAll(p.Folder, 0o755)); err != nil {
		return nil, err
	}
	lock := durable.TryShare
	if alone {
		lock = durable.TryLock
	}
	for try := 0; ; try++ {
		if err := k.create(p, write); err != nil {
			return nil, err
		}
		release, held := hold(lock, p.Folder)
		id, _ := jobs.ReadID(p.Folder) // whoever has the lock may not have written it yet
		if held && (id == p.ID || id == "" && p.Exists) {
			return release, nil
		}
		switch release(); {
		case id != "" && id != p.ID:
			return nil, Taken(fault.BadSetting("out", "another job, %s, has just begun in %s; choose another directory", id, p.Folder))
		case try == briefTries && alone:
			cat.Say("another program is working in %s; waiting for it to finish", p.Folder)
		case try == briefTries:
			return nil, errClaimed(p.Folder)
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(200 * time.Millisecond):
		}
	}
}

// briefTries outlast a process that has the lock only to write a job or to look at it.
const briefTries = 10

// create writes a new job into its folder, unless somebody is in there or another job has begun
// there since the folder was chosen.
func (k Kind) create(p Location, write func() error) error {
	if p.Exists {
		return nil
	}
	release, held := hold(durable.TryLock, p.Folder)
	defer release()
	begun, err := k.Begun(p.Folder)
	if id, _ := jobs.ReadID(p.Folder); err != nil || !held || begun && id != "" && id != p.ID {
		return err
	}
	if err := cmp.Or(durable.StartLedger(p.Folder), jobs.WriteID(p.Folder, p.ID)); err != nil {
		return err
	}
	return write()
}

// Claimed returns an error that matches [fault.ErrUnavailable] while a program has claimed the run
// in a folder.
func Claimed(folder string) error {
	if !durable.Locked(filepath.Join(folder, jobdir.Busy)) {
		return nil
	}
	return errClaimed(folder)
}

// InUse reports whether a command or a library call is working in a job's directory.
func InUse(folder string) bool {
	release, held := hold(durable.TryLock, folder)
	release()
	return !held
}

// hold takes the lock of a job. held is false only if somebody else has it; release is never nil.
func hold(try func(path string) (func(), error), folder string) (release func(), held bool) {
	release, err := try(filepath.Join(folder, jobdir.Busy))
	if err != nil {
		release = func() {}
	}
	return release, !errors.Is(err, durable.ErrLocked)
}

func errClaimed(folder string) error {
	return fault.Mark(fault.ErrUnavailable, errors.New("a Go program is working on the run in "+folder+" without a server; commands can only read its state and its front"))
}
