package workflows

import (
	"cmp"
	"fmt"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/paretopress/paretopress/internal/flow"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Search runs the steps of a search until the budget is spent, its time is up or the user stops it:
// Advance gives the optimiser the last scores and asks it for candidates, and Evaluate scores them.
// It continues as new when its history grows long.
func Search(ctx workflow.Context, in payload.SearchInput) (payload.SearchResult, error) {
	s := &searcher{in: in.Run, st: in.State}
	ctx = withAside(ctx, &s.aside)
	s.batches = batches{
		folder: in.Run.Folder, tuning: in.Run.Tuning,
		paused:  func() bool { return s.st.Control.Paused },
		stopped: func() bool { return s.st.Control.Stop || s.late },
	}
	if s.st.Time = in.Run.Time; s.st.Started.IsZero() {
		s.st.Started = flow.Now(ctx)
	}
	if in.Run.Time > 0 {
		flow.Go(ctx, func(ctx workflow.Context) {
			s.late = flow.Sleep(ctx, in.Run.Time-flow.Now(ctx).Sub(s.st.Started)) == nil
		})
	}
	if err := serve(ctx, s.status, nil); err != nil {
		return payload.SearchResult{}, err
	}
	s.drain = obey(ctx, &s.st.Control, s.show)
	s.publish(ctx)
	more, err := s.loop(ctx)
	switch {
	case s.st.Control.Stop:
		s.st.Ended = cmp.Or(s.st.Ended, payload.EndedStopped)
	case s.late:
		s.st.Ended = payload.EndedTime
	}
	if err == nil && more {
		in.State = s.st
		return payload.SearchResult{}, workflow.NewContinueAsNewError(ctx, WorkflowSearch, in)
	}
	s.tellRun(ctx)
	return payload.SearchResult{State: s.st}, err
}

// searcher is a running search.
type searcher struct {
	in      payload.RunInput
	st      payload.State
	batches batches
	drain   func(workflow.Context) // see [obey]
	aside   string                 // see [payload.Status]
	late    bool                   // its time is up
}

// show updates the page in the UI.
func (s *searcher) show(ctx workflow.Context) {
	setPage(ctx, func() string { return searchPage(s.status()) })
}

// loop runs one step after another. more is true if the workflow has to continue as new.
func (s *searcher) loop(ctx workflow.Context) (more bool, err error) {
	for steps := 0; ; {
		if err := s.batches.waitResumed(ctx); err != nil || s.batches.stopped() {
			return false, err
		}
		budget := s.st.Control.Budget
		adv, err := do[payload.AdvanceResult](ctx, s.in.Tuning, ActivityAdvance, fmt.Sprintf("step %d", s.st.Step+1),
			payload.AdvanceInput{Folder: s.in.Folder, Step: s.st.Step, Budget: budget})
		if err != nil {
			return false, err
		}
		s.take(ctx, adv)
		if adv.Done {
			if s.drain(ctx); s.st.Control.Budget > budget && !s.st.Control.Stop {
				continue // extended just in time
			}
			return false, nil
		}
		if adv.Step != s.st.Step+1 {
			return false, temporal.NewNonRetryableApplicationError(
				fmt.Sprintf("workflows: step %d does not follow step %d", adv.Step, s.st.Step), ErrLogConflict, nil)
		}
		s.batches.shared = adv.Shared
		label := fmt.Sprintf("gen %d", adv.Generation)
		if adv.Stage != "" {
			label += " " + adv.Stage
		}
		if complete, err := s.batches.build(ctx, adv.Ask, [2]int{}, label, adv.Build); err != nil || !complete {
			return false, err
		}
		res, complete, err := s.batches.run(ctx, adv.Ask, label, adv.Batches)
		s.st.Failed += res.Failed
		if err != nil || !complete {
			return false, err
		}
		s.st.Step = adv.Step
		s.st.Steps++
		steps++
		if historyIsFull(ctx, s.in.Tuning, steps) {
			s.drain(ctx)
			return true, nil
		}
	}
}

// take records what Advance reports about the search, and publishes it.
func (s *searcher) take(ctx workflow.Context, adv payload.AdvanceResult) {
	// The run must not go on showing nothing for a whole step of a search that was resumed.
	if s.st.Steps == 0 && adv.Tokens > 0 && flow.HasChange(ctx, "a resumed search reports at once") {
		s.st.Reported = time.Time{}
	}
	s.st.Take(adv, flow.Now(ctx).Sub(s.st.Started))
	if local := flow.Local(ctx); local != nil {
		local.Searched(s.st.Progress(s.st.Control.Budget))
	}
	s.publish(ctx)
}

// publish updates the page in the UI and, less often, the search attributes and the run. The time
// between two reports to the run is a fiftieth of the time searched so far, so that a search of
// weeks adds only a few hundred events to the run's history.
func (s *searcher) publish(ctx workflow.Context) {
	s.show(ctx)
	now := flow.Now(ctx)
	if !s.st.Reported.IsZero() && now.Sub(s.st.Reported) < max(5*time.Second, now.Sub(s.st.Started)/50) {
		return
	}
	s.st.Reported = now
	s.tellRun(ctx)
	upsert(ctx, s.in.Attributes, payload.PhaseSearch, &s.st)
}

// tellRun sends the state to the run that this search belongs to. It does not wait for delivery:
// the run receives the final state as the result.
func (s *searcher) tellRun(ctx workflow.Context) {
	if flow.Local(ctx) != nil || workflow.GetInfo(ctx).ParentWorkflowExecution == nil {
		return
	}
	parent := workflow.GetInfo(ctx).ParentWorkflowExecution
	patient, _ := flow.NewDisconnectedContext(ctx)
	workflow.SignalExternalWorkflow(patient, parent.ID, "", signalProgress, s.st)
}

// status returns the present status of the search.
func (s *searcher) status() payload.Status {
	return payload.Status{
		Folder: s.in.Folder, Phase: payload.PhaseSearch, Model: s.in.Model, Space: s.in.Space, Aside: s.aside,
		Paused: s.st.Control.Paused, Stopping: s.st.Control.Stop, Budget: s.st.Control.Budget,
		Search: &s.st, BatchDone: s.batches.done, Batches: s.batches.total,
	}
}

// upsert sets the search attributes of a workflow, if its job has any. st may be nil.
func upsert(ctx workflow.Context, attributes bool, phase string, st *payload.State) {
	if !attributes {
		return
	}
	u := []temporal.SearchAttributeUpdate{AttributePhase.ValueSet(phase)}
	if st != nil && len(st.Front) > 0 {
		u = append(u, AttributeGeneration.ValueSet(int64(st.Generation)))
	}
	if st != nil && st.Best > 0 && st.Fitness == "" {
		u = append(u, AttributeBest.ValueSet(st.Best))
	}
	if err := workflow.UpsertTypedSearchAttributes(ctx, u...); err != nil {
		flow.Warn(ctx, "search attributes not set", err)
	}
}
