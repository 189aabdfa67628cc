package launch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Brought is what a command has found out about a run.
type Brought struct {
	Run   string    // its id
	Ended time.Time // zero unless the server says that it has
	File  string    // the path of its file, if an export asks for just that
	Notes []string  // why it may not be what the user wants
}

// NoteOfRun warns about the run that is brought, also in the JSON of an export.
func (ln *Launcher) NoteOfRun(note string) {
	ln.Say("warning %s", note)
	ln.Brought.Notes = append(ln.Brought.Notes, note)
}

// FindJournal returns the journal of the run with an id, and opens its store: the one that the user
// or the server names. The id of a schedule stands for the last run that it has finished. It
// returns none if nobody knows the run.
func (ln *Launcher) FindJournal(ctx context.Context, id string) (string, error) {
	j := workflows.Job{ID: id}
	b, unreached := ln.Connect(ctx)
	if unreached == nil {
		defer b.Close()
		if known, err := workflows.Describe(ctx, b.Client, id); err == nil {
			j = known
		} else if last, err := ln.finishedOfSchedule(ctx, b, id); err != nil {
			return "", err
		} else if last.ID != "" {
			j = last
		}
	}
	ln.Brought.Run, ln.Brought.Ended = j.ID, j.Ended
	if ln.Store = cmp.Or(ln.Store, j.Run.Store); ln.Store == "" {
		switch {
		case errors.Is(unreached, errNoAnswer):
			return "", fmt.Errorf("%s is not a run on this machine, and %w", id, unreached)
		case j.Run.Tuning.Key != "" && j.Run.Folder == "":
			return "", fmt.Errorf("job %s is %w, whose id is %s", id, errOtherKey, j.Run.Tuning.Key)
		case !j.Started.IsZero() && ln.Elsewhere():
			return "", fmt.Errorf("%s has no directory in a store, or none yet: see paretopress jobs show %[1]s%s", id, ln.ServerFlags())
		}
		return "", nil
	}
	if err := ln.OpenStore(ctx, ""); err != nil {
		return "", err
	}
	journal, err := ln.journalOf(ctx, j)
	switch {
	case !errors.Is(err, errNotStored):
		return journal, err
	case errors.Is(unreached, errNoAnswer): // which may know it as a schedule
		return "", fmt.Errorf("%s is not a run on this machine or in the store, and %w", id, unreached)
	case j.Started.IsZero():
		return "", nil
	}
	return "", fmt.Errorf("%s: %w; see paretopress jobs show %[1]s%[3]s", id, err, ln.ServerFlags())
}

// Bring copies a journal into a folder, with the job's inputs if they are wanted, and with some
// products.
func (ln *Launcher) Bring(ctx context.Context, journal string, inputs bool, product func(name string) bool) (folder string, err error) {
	w := ln.Workbench()
	defer func() { _ = w.Close() }()
	r, err := w.Link().Bring(ctx, journal, inputs)
	if err != nil {
		return "", err
	}
	return r.Folder, r.Pull(ctx, product)
}

// wentOn reports whether the run in a folder has gone on in its store: it was handed over, or its
// server says that workers have taken it over.
func (ln *Launcher) wentOn(ctx context.Context, folder string) bool {
	if catalog.StopReason(folder) == catalog.StateDetached {
		return true
	}
	id, err := jobs.ReadID(folder)
	kept := catalog.Exists(filepath.Join(folder, jobdir.Journal))
	there := *ln
	if at, _ := catalog.ReachedBy(folder); at >= catalog.ReachedStop || err != nil || !kept || there.UseJobServer(folder) != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, glanceTime)
	defer cancel()
	b, err := there.Connect(ctx)
	if err != nil {
		return false
	}
	defer b.Close()
	j, err := workflows.Describe(ctx, b.Client, id)
	return err == nil && payload.Hosted(j.Run.Folder)
}

// CatchUp gives a run folder what workers have done to its run in the store. A folder that is still
// the home of its run is left alone, since another command may be at work in it.
func (ln *Launcher) CatchUp(ctx context.Context, folder string) error {
	if !ln.wentOn(ctx, folder) {
		return nil
	}
	if err := ln.OpenStore(ctx, folder); err != nil || ln.Remote == nil {
		return err
	}
	w := ln.Workbench()
	defer func() { _ = w.Close() }()
	r, err := w.Link().Own(ctx, folder)
	if err != nil || r == nil {
		return err
	}
	return r.Pull(ctx, func(string) bool { return true })
}
