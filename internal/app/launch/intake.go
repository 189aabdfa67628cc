package launch

import (
	"cmp"
	"context"
	"errors"

	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/workflows/payload"
)

// intake reads a [payload.Submission] as run -f reads a file, and begins its folder in the store.
// It changes the launcher.
func (ln *Launcher) intake(ctx context.Context, b *Backend, ask payload.IntakeInput) (in payload.RunInput, err error) {
	defer ln.Resolver.CloseModels()
	var job jobs.Run
	sub, r, err := resolve.ParseSubmission(ask.Run.Job)
	if err == nil {
		err = ln.Resolver.CompleteSize(ctx, &r)
	}
	if err == nil {
		job, err = ln.jobForWorkers(ctx, r)
	}
	ln.Team = Team{sub.Team, sub.Weight} // not the worker's
	if given := ask.Run.Tuning; given.Team != "" {
		ln.Team = Team{given.Team, cmp.Or(given.Weight, 1)}
	}
	if err = cmp.Or(err, ln.Team.check()); errors.Is(err, fault.ErrUsage) {
		return in, fault.Mark(fault.ErrJob, err)
	} else if err != nil {
		return in, err
	}
	w := ln.Workbench()
	defer func() { _ = w.Close() }()
	journal, err := w.Link().Submit(ctx, ask.ID, ask.Start, job, ln.Tuning())
	if err != nil {
		return in, err
	}
	in = ln.hostedInput(ctx, b, journal, r.PlanOf(ask.ID, job))
	in.Quick, in.Tuning.Key = sub.Quick || ask.Run.Quick, ask.Run.Tuning.Key
	return in, nil
}
