package workflows

import (
	"cmp"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/paretopress/paretopress/internal/flow"
)

// holding runs a part of the run that finds again what it has stored, and ends it while the run is
// paused, so that the machines are free. In histories in which a pause waited for the part to end
// it still does.
func (p *pipeline) holding(ctx workflow.Context, f func(workflow.Context) error) error {
	for {
		part, cancel := flow.WithCancel(ctx)
		ended, held := false, false
		flow.Go(part, func(part workflow.Context) {
			err := flow.Await(part, func() bool { return ended || p.control.Paused })
			if err == nil && !ended && flow.HasChange(ctx, "pause ends building") {
				held = true
				cancel()
			}
		})
		err := f(part)
		ended = true
		cancel()
		if !held || !temporal.IsCanceledError(err) || ctx.Err() != nil {
			return err
		}
		if err := flow.Await(ctx, func() bool { return !p.control.Paused }); err != nil {
			return err
		}
	}
}

// interruptible runs f until it returns, or cancels it as soon as interrupt is true and waits for
// its end. interrupted says that it had not returned by then. A cancelled ctx gives its error.
func interruptible(ctx workflow.Context, interrupt func() bool, f func(workflow.Context) error) (interrupted bool, err error) {
	flight, cancel := flow.WithCancel(ctx)
	ended := false
	flow.Go(flight, func(ctx workflow.Context) {
		err = f(ctx)
		ended = true
	})
	// The error of a cancelled ctx is handled below, once f has ended.
	_ = flow.Await(ctx, func() bool { return ended || interrupt() })
	interrupted = !ended
	cancel()
	awaitEnd(ctx, func() bool { return ended })
	return interrupted, cmp.Or(ctx.Err(), err)
}

// awaitEnd waits for a condition even if ctx is cancelled. Activities that were asked to stop must
// have stopped before a workflow goes on or ends, or they would still write into the job's folder.
func awaitEnd(ctx workflow.Context, ended func() bool) {
	patient, release := flow.NewDisconnectedContext(ctx)
	defer release()
	_ = flow.Await(patient, ended) // which fails only if its context is cancelled
}
