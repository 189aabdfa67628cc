package launch

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"time"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/workflows/payload"
)

// runEnd is called with a run that has its result. b is nil unless this command has followed it,
// which took so long.
type runEnd func(p resolve.RunPlan, b *Backend, took time.Duration) error

// PlanOrHandOver returns the plan of a run. With detach, a new run that has a store needs no folder
// here, and is handed to the workers instead.
func (ln *Launcher) PlanOrHandOver(ctx context.Context, r resolve.RunRequest, detach bool) (p resolve.RunPlan, handed bool, err error) {
	if err := ln.Resolver.CompleteSize(ctx, &r); err != nil {
		return p, false, err
	}
	if err := ln.OpenStore(ctx, ""); err != nil { // whose workers decide what scores the candidates
		return p, false, err
	}
	if detach && !r.Dry {
		if handed, err = ln.detachEarly(ctx, r); handed || err != nil {
			return p, handed, err
		}
	}
	p, err = ln.Resolver.PlanRun(ctx, r)
	return p, false, err
}

// CarryOut starts or resumes a run, follows it and calls end, also for one that was done before. o
// needs to say only what the plan does not.
func (ln *Launcher) CarryOut(ctx context.Context, p resolve.RunPlan, o Order, end runEnd) error {
	if p.Exists {
		if err := catalog.Claimed(p.Folder); err != nil {
			return err
		}
		release, err := p.ClaimOut()
		if err != nil {
			return err
		}
		defer release()
		if err := errors.Join(p.Update(), ln.CatchUp(ctx, p.Folder)); err != nil {
			return err
		}
	}
	if done, err := ln.Resolver.Begin(ctx, &p); err != nil {
		return err
	} else if done {
		return end(p, nil, 0)
	}
	if o.Detach && p.Job.BringsCommand() {
		return noCommands(p.Job)
	}
	if !p.Exists { // A new run that was refused above must not take the path from an older one.
		release, err := p.ClaimOut()
		if err != nil {
			return err
		}
		defer release()
	}
	ln.Resolver.Commands = p.Job.OwnCommand()
	if !o.KeepModels {
		ln.Resolver.CloseModels() // the workers load their own
	}
	if err := ln.OpenStore(ctx, p.Folder); err != nil {
		return err
	}
	if o.Detach && ln.Remote != nil {
		return ln.detachFolder(ctx, p)
	}
	o.Kind, o.At, o.Workers, o.Resume, o.quick = catalog.Run, p.Location, p.Job.Workers, p.Resume, p.Quick
	err := ln.Execute(ctx, o, Steps{
		Write: p.Write,
		Start: func(b *Backend, attributes bool, t payload.Tuning) error {
			in := p.Input()
			in.Attributes, in.Tuning, in.Store = attributes, t, ln.storeAddress()
			return p.Start(ctx, b.Client, in)
		},
		Print: func(b *Backend, took time.Duration) error {
			if err := ln.CatchUp(ctx, p.Folder); err != nil { // a worker may have taken it over
				return err
			}
			return end(p, b, took)
		},
	})
	if err != nil {
		ln.sayFiles(p)
	}
	return err
}

// sayFiles names the files that a run leaves which has not ended.
func (ln *Launcher) sayFiles(p resolve.RunPlan) {
	result, err := p.Result()
	if err != nil {
		result, err = catalog.ReadResult(p.Folder, "") // Perhaps only the copy has failed.
	}
	if err != nil { // There is no intact file yet.
		return
	}
	for _, f := range result.Files {
		if catalog.Exists(f.Path) {
			ln.Say("the best file of %s so far is %s", f.Size, f.Path)
		}
	}
}

// WithFiles returns the front of a run that has ended, after writing the files that its folder
// lacks: runs of earlier versions left that to their client, and a user may have moved them.
func (ln *Launcher) WithFiles(ctx context.Context, folder string) (front.Front, error) {
	result, err := front.Read(folder)
	if err != nil || !slices.ContainsFunc(result.Files, func(f front.File) bool { return !catalog.Exists(filepath.Join(folder, f.Path)) }) {
		return result, err
	}
	w := ln.Workbench()
	defer func() { _ = w.Close() }()
	return result, ln.Step("write", func(report payload.Reporter) error {
		_, err := w.WriteFiles(ctx, payload.WriteFilesInput{Folder: folder}, report)
		return err
	})
}
