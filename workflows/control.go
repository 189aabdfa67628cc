package workflows

import (
	"errors"
	"fmt"
	"math"

	"go.temporal.io/sdk/workflow"

	"github.com/paretopress/paretopress/workflows/payload"
)

// handle sets up the queries and updates of a run and listens to its search.
func (p *pipeline) handle(ctx workflow.Context) error {
	if err := workflow.SetQueryHandler(ctx, QueryStatus, func() (payload.Status, error) { return p.current(), nil }); err != nil {
		return err
	}
	if err := workflow.SetQueryHandler(ctx, QueryFront, func() ([]payload.FrontRow, error) { return p.status.Front(), nil }); err != nil {
		return err
	}
	plain := []struct {
		name, what string
		check      func() error
		apply      func()
	}{
		{UpdatePause, "pause the run and free its workers", p.mayPause, func() { p.control.Paused = true }},
		{UpdateResume, "continue after a pause", p.mayResume, func() { p.control.Paused = false }},
		{UpdateStop, "finish now with the results so far", p.mayStop, func() {
			p.control.Stop, p.control.Paused = true, false
			p.enough = p.status.Phase == payload.PhaseFinalists
		}},
	}
	for _, u := range plain {
		err := workflow.SetUpdateHandlerWithOptions(ctx, u.name, func(ctx workflow.Context) (payload.Control, error) {
			return p.change(ctx, u.apply), nil
		}, workflow.UpdateHandlerOptions{Description: u.what, Validator: u.check})
		if err != nil {
			return err
		}
	}
	err := workflow.SetUpdateHandlerWithOptions(ctx, UpdateExtend, func(ctx workflow.Context, in payload.ExtendInput) (payload.Control, error) {
		return p.change(ctx, func() { p.control.Budget += in.Tokens }), nil
	}, workflow.UpdateHandlerOptions{Description: "add tokens to the budget", Validator: p.mayExtend})
	if err != nil {
		return err
	}
	workflow.Go(ctx, p.listen)
	workflow.Go(ctx, p.forward)
	return nil
}

// current returns the present status of the run.
func (p *pipeline) current() payload.Status {
	s := p.status
	s.BatchDone, s.Batches = p.batches.done, p.batches.total
	return s
}

// change applies a change to the control and publishes it.
func (p *pipeline) change(ctx workflow.Context, apply func()) payload.Control {
	apply()
	p.control.Seq++
	p.show(ctx)
	return p.control
}

// over returns an error if the run is past its search and can no longer change.
func (p *pipeline) over(what string) error {
	switch {
	case p.status.Phase == payload.PhaseReport || p.status.Phase == payload.PhaseCheck || p.status.Phase == payload.PhaseDone:
		return fmt.Errorf("cannot %s: the run is finishing", what)
	case p.control.Stop:
		return fmt.Errorf("cannot %s: the run is stopping", what)
	}
	return nil
}

func (p *pipeline) mayPause() error {
	if p.control.Paused {
		return errors.New("already paused")
	}
	return p.over("pause")
}

func (p *pipeline) mayResume() error {
	if !p.control.Paused {
		return errors.New("not paused")
	}
	return nil
}

func (p *pipeline) mayStop() error {
	if p.status.Phase == payload.PhasePrepare || p.status.Phase == payload.PhaseBank {
		return fmt.Errorf("cannot stop in phase %s: there is no front yet; cancel the run instead", p.status.Phase)
	}
	if p.status.Phase == payload.PhaseFinalists && !p.enough { // even if the search was stopped before
		return nil
	}
	return p.over("stop")
}

func (p *pipeline) mayExtend(in payload.ExtendInput) error {
	if in.Tokens <= 0 {
		return fmt.Errorf("cannot extend by %d tokens: want at least 1", in.Tokens)
	}
	if in.Tokens > math.MaxInt64-p.control.Budget {
		return fmt.Errorf("cannot extend by %d tokens: the budget would overflow", in.Tokens)
	}
	if p.status.Phase == payload.PhaseFinalists || p.status.Phase == payload.PhaseHeal || p.status.Phase == payload.PhaseRefine || p.status.Refinings != nil {
		return errors.New("cannot extend: the search is over; run again with --resume and a larger --budget")
	}
	return p.over("extend")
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
		if err := upsert(ctx, p.in.Attributes, payload.PhaseSearch, &st); err != nil {
			workflow.GetLogger(ctx).Warn("search attributes not set", "error", err)
		}
	}
}

// forward sends every change of the control to the search or the training while one runs. If the
// child has ended meanwhile the signal is lost; the pipeline checks the control again when it
// receives the result.
func (p *pipeline) forward(ctx workflow.Context) {
	for {
		if workflow.Await(ctx, func() bool { return p.child != nil && p.control.Seq > p.sent }) != nil {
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
	signals := workflow.GetSignalChannel(ctx, signalControl)
	adopt := func(ctx workflow.Context, c payload.Control) {
		if c.Seq > control.Seq {
			*control = c
			show(ctx)
		}
	}
	workflow.Go(ctx, func(ctx workflow.Context) {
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
