package workflows

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/paretopress/paretopress/internal/flow"
	"github.com/paretopress/paretopress/workflows/payload"
)

// controlled is a job that users can pause, resume, stop and extend: a run or a training.
type controlled interface {
	// refusal returns why the job does not accept an update now, or nil. tokens is for UpdateExtend.
	refusal(update string, tokens int64) error
	// change applies an update and returns the new control.
	change(ctx workflow.Context, update string, tokens int64) payload.Control
}

// serve answers the queries of a workflow, and its updates unless job is nil.
func serve(ctx workflow.Context, status func() payload.Status, job controlled) error {
	if flow.Local(ctx) != nil {
		return nil
	}
	err := cmp.Or(
		workflow.SetQueryHandler(ctx, QueryStatus, func() (payload.Status, error) { return status(), nil }),
		workflow.SetQueryHandler(ctx, QueryFront, func() ([]payload.FrontRow, error) { return status().Front(), nil }))
	if err != nil || job == nil {
		return err
	}
	for _, u := range []struct{ name, description string }{
		{UpdatePause, "pause the job and free its workers"},
		{UpdateResume, "continue after a pause"},
		{UpdateStop, "finish now with the results so far"},
	} {
		handler := func(ctx workflow.Context) (payload.Control, error) { return job.change(ctx, u.name, 0), nil }
		o := workflow.UpdateHandlerOptions{Description: u.description, Validator: func() error { return job.refusal(u.name, 0) }}
		if err := workflow.SetUpdateHandlerWithOptions(ctx, u.name, handler, o); err != nil {
			return err
		}
	}
	extend := func(ctx workflow.Context, in payload.ExtendInput) (payload.Control, error) {
		return job.change(ctx, UpdateExtend, in.Tokens), nil
	}
	return workflow.SetUpdateHandlerWithOptions(ctx, UpdateExtend, extend, workflow.UpdateHandlerOptions{
		Description: "add tokens to the budget of a run",
		Validator:   func(in payload.ExtendInput) error { return job.refusal(UpdateExtend, in.Tokens) },
	})
}

// apply applies an update to a control.
func apply(c *payload.Control, update string, tokens int64) {
	c.Seq++
	switch update {
	case UpdatePause, UpdateResume:
		c.Paused = update == UpdatePause
	case UpdateStop:
		c.Stop, c.Paused = true, false
	case UpdateExtend:
		c.Budget += tokens
	}
}

// commonRefusal holds the reasons to refuse an update that runs and trainings share.
func commonRefusal(update, kind string, s payload.Status) error {
	switch {
	case update == UpdateResume && s.Paused:
		return nil
	case update == UpdateResume:
		return errors.New("not paused")
	case update == UpdatePause && s.Paused:
		return errors.New("already paused")
	case slices.Contains([]string{payload.PhaseReport, payload.PhaseCheck, payload.PhaseFinish, payload.PhaseDone}, s.Phase):
		return fmt.Errorf("cannot %s: the %s is finishing", update, kind)
	case s.Stopping:
		return fmt.Errorf("cannot %s: the %s is stopping", update, kind)
	}
	return nil
}

// current returns the present status of the run.
func (p *pipeline) current() payload.Status {
	s := p.status
	s.BatchDone, s.Batches = p.batches.done, p.batches.total
	return s
}

func (p *pipeline) change(ctx workflow.Context, update string, tokens int64) payload.Control {
	apply(&p.control, update, tokens)
	if update == UpdateStop {
		p.enough = p.status.Phase == payload.PhaseFinalists
	}
	p.show(ctx)
	return p.control
}

func (p *pipeline) refusal(update string, tokens int64) error {
	in := func(phases ...string) bool { return slices.Contains(phases, p.status.Phase) }
	switch {
	case update == UpdateStop && in(payload.PhasePrepare, payload.PhaseBank):
		return fmt.Errorf("cannot stop in phase %s: there is no front yet; cancel the run instead", p.status.Phase)
	case update == UpdateStop && in(payload.PhaseFinalists) && !p.enough: // even if the search was stopped before
		return nil
	case update != UpdateExtend:
	case tokens <= 0:
		return fmt.Errorf("cannot extend by %d tokens: want at least 1", tokens)
	case tokens > math.MaxInt64-p.control.Budget:
		return fmt.Errorf("cannot extend by %d tokens: the budget would overflow", tokens)
	case in(payload.PhaseFinalists, payload.PhaseHeal, payload.PhaseRefine) || p.status.Refinings != nil:
		return errors.New("cannot extend: the search is over; run again with --resume and a larger --budget")
	}
	return commonRefusal(update, "run", p.status)
}

// listen receives the states that the search reports.
func (p *pipeline) listen(ctx workflow.Context) {
	reports := workflow.GetSignalChannel(ctx, signalProgress)
	for {
		var st payload.State
		reports.Receive(ctx, &st)
		if p.status.Phase != payload.PhaseSearch {
			continue // the search has ended; its result is newer
		}
		p.status.Search = &st
		p.show(ctx)
		upsert(ctx, p.in.Attributes, payload.PhaseSearch, &st)
	}
}

// forward sends every change of the control to the search or the training while one runs. If the
// child has ended meanwhile the signal is lost; the pipeline checks the control again when it
// receives the result.
func (p *pipeline) forward(ctx workflow.Context) {
	for {
		if flow.Await(ctx, func() bool { return p.child != nil && p.control.Seq > p.sent }) != nil {
			return // cancelled, and the search with it
		}
		c := p.control
		p.sent = c.Seq
		if err := p.child.SignalChildWorkflow(ctx, signalControl, c).Get(ctx, nil); err != nil {
			workflow.GetLogger(ctx).Info("the search or training ended before it received the request", "error", err)
		}
	}
}

// obey is the child's end of [pipeline.forward]: it keeps control at the newest one that the run
// has sent, and calls show after each change. drain obeys the signals that have arrived but not
// been received.
func obey(ctx workflow.Context, control *payload.Control, show func(workflow.Context)) (drain func(workflow.Context)) {
	if flow.Local(ctx) != nil {
		return func(workflow.Context) {}
	}
	signals := workflow.GetSignalChannel(ctx, signalControl)
	adopt := func(ctx workflow.Context, c payload.Control) {
		if c.Seq > control.Seq {
			*control = c
			show(ctx)
		}
	}
	flow.Go(ctx, func(ctx workflow.Context) {
		for {
			var c payload.Control
			signals.Receive(ctx, &c)
			adopt(ctx, c)
		}
	})
	return func(ctx workflow.Context) {
		for {
			var c payload.Control // a new one each time, since a signal leaves out what is false
			if !signals.ReceiveAsync(&c) {
				return
			}
			adopt(ctx, c)
		}
	}
}
