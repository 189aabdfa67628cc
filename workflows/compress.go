package workflows

import (
	"cmp"
	"fmt"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/paretopress/paretopress/workflows/payload"
)

// Compress carries out a whole run: it prepares the folder, builds the bank, searches, refines the
// answers, scores the finalists on held-out text, heals points of the front if the job asks for it,
// reports, and writes and checks its files. It resumes from what the folder holds. If it is
// cancelled or fails, it still derives the front from the scores so far. Its input may be a
// [payload.Submission] too.
func Compress(ctx workflow.Context, in payload.RunInput) (payload.RunResult, error) {
	if in.Folder == "" && in.Job == "" {
		return payload.RunResult{}, temporal.NewNonRetryableApplicationError(`the workflow has no input; want a job, such as {"model": "builtin", "size": "2MB"}`, ErrBadSpec, nil)
	}
	p := new(pipeline)
	p.take(in)
	ctx = withAside(ctx, &p.status.Aside)
	if err := p.handle(ctx); err != nil {
		return payload.RunResult{}, err
	}
	if in.Job != "" {
		if err := p.intake(ctx); err != nil {
			return payload.RunResult{}, err
		}
	}
	res, err := p.run(ctx)
	if err != nil {
		p.salvage(ctx)
	}
	if res.Checked = p.status.Checked; p.control.Budget != p.in.Budget {
		res.Budget = p.control.Budget
	}
	if ctx.Err() != nil {
		return res, ctx.Err()
	}
	return res, err
}

// pipeline is a run in progress.
type pipeline struct {
	in      payload.RunInput
	status  payload.Status
	control payload.Control
	batches batches
	child   workflow.ChildWorkflowFuture // the running search or training; nil: none
	sent    int                          // Control.Seq last sent to child
	enough  bool                         // stopped while the finalists are scored
}

// take sets the input of a run that has not done anything yet.
func (p *pipeline) take(in payload.RunInput) {
	in.Tuning.Needs = in.Needs
	p.in, p.control.Budget = in, p.control.Budget+in.Budget // which may have been extended during the intake
	p.status = payload.Status{Folder: in.Folder, Phase: payload.PhasePrepare, Model: in.Model, Space: in.Space, Time: in.Time, Heals: in.Heal != "", Refines: in.Refine}
	p.batches = batches{ // of the finalists, which are scored even after a stop of the search
		folder: in.Folder, tuning: in.Tuning,
		paused:  func() bool { return p.control.Paused },
		stopped: func() bool { return p.enough },
	}
}

// intake has a worker make the folder of a submitted job, and publishes what [Start] would have.
func (p *pipeline) intake(ctx workflow.Context) error {
	info := workflow.GetInfo(ctx)
	p.in.Tuning.Key = KeyOf(info.TaskQueueName)
	if team := p.in.Tuning.Team; team != "" && workflow.GetVersion(ctx, "a refused job has its team", workflow.DefaultVersion, 1) == 1 {
		if err := workflow.UpsertMemo(ctx, map[string]any{"team": team}); err != nil {
			return err
		}
	}
	ask := payload.IntakeInput{Run: p.in, ID: info.WorkflowExecution.ID, Start: info.FirstRunID}
	in, err := do[payload.RunInput](turn(ctx, turnPrepare), p.in.Tuning, ActivityIntake, "create the run directory", ask)
	if err != nil {
		return err
	}
	p.take(in)
	if err := workflow.UpsertMemo(ctx, memoOf(in)); err != nil || !in.Attributes {
		return err
	}
	return workflow.UpsertTypedSearchAttributes(ctx, firstAttributes(in.Model, in.Tuning.Team)...)
}

// run goes through the phases.
func (p *pipeline) run(ctx workflow.Context) (payload.RunResult, error) {
	if err := p.enter(ctx, payload.PhasePrepare); err != nil {
		return payload.RunResult{}, err
	}
	var prepared payload.PrepareResult
	err := p.holding(ctx, func(ctx workflow.Context) (err error) {
		prepared, err = do[payload.PrepareResult](turn(ctx, turnPrepare), p.in.Tuning, ActivityPrepare, "model, text and space", payload.PrepareInput{Folder: p.in.Folder})
		return err
	})
	if err != nil {
		return payload.RunResult{}, err
	}
	p.status.Prepared = &prepared
	for _, part := range []func(workflow.Context) error{p.bank, p.costs, p.pick} {
		if err := p.holding(ctx, part); err != nil {
			return payload.RunResult{}, err
		}
	}
	if p.in.Quick && p.status.Pick != nil {
		return p.first(ctx)
	}
	if err := p.early(ctx); err != nil {
		return payload.RunResult{}, err
	}
	began, end := workflow.Now(ctx), p.refresh(ctx)
	st, err := p.searchAll(ctx)
	if end(); err != nil {
		return payload.RunResult{}, err
	}
	if st.Steps > 0 { // which may have found better ones
		p.status.Phase = payload.PhaseWrite
		if err := p.early(ctx); err != nil {
			return payload.RunResult{}, err
		}
	}
	if p.in.Refine && !p.control.Stop {
		ended, err := p.refine(ctx, began)
		if err != nil {
			return payload.RunResult{}, err
		}
		st.Ended, st.Control = cmp.Or(ended, st.Ended), p.control
	}
	if err := p.finalists(ctx, st.Step); err != nil {
		return payload.RunResult{}, err
	}
	if p.in.Heal != "" && !p.control.Stop {
		if err := p.heal(ctx, st.Step); err != nil {
			return payload.RunResult{}, err
		}
	}
	if err := p.enter(ctx, payload.PhaseReport); err != nil {
		return payload.RunResult{}, err
	}
	report, err := do[payload.ReportResult](turn(ctx, turnFile), p.in.Tuning, ActivityReport, "front.json", payload.ReportInput{Folder: p.in.Folder, Step: st.Step, Ended: st.Ended, Stopped: p.enough})
	if err != nil {
		return payload.RunResult{}, err
	}
	p.status.Report = &report
	if err := p.write(ctx, p.in.Tuning.WithDefaults().Attempts); err != nil {
		return payload.RunResult{}, err
	}
	err = p.finish(ctx, false)
	return payload.RunResult{Folder: p.in.Folder, Steps: st.Step + 1, Tokens: st.Tokens, Stopped: st.Control.Stop || p.enough, Report: report}, err
}

// enter begins a phase and publishes it.
func (p *pipeline) enter(ctx workflow.Context, phase string) error {
	p.status.Phase = phase
	p.show(ctx)
	return upsert(ctx, p.in.Attributes, phase, p.status.Search)
}

// show updates the status and the page in the UI.
func (p *pipeline) show(ctx workflow.Context) {
	p.status.Paused, p.status.Stopping, p.status.Budget = p.control.Paused, p.control.Stop, p.control.Budget
	setPage(ctx, func() string { return runPage(p.in, p.status) })
}

// bank builds the missing levels in a child workflow, which all runs that need this bank share.
func (p *pipeline) bank(ctx workflow.Context) error {
	prepared := p.status.Prepared
	if len(prepared.Ranges) == 0 {
		return nil
	}
	p.status.BankID = BankWorkflowID(prepared.BankID)
	if p.in.Tuning.Queue != "" { // Other runs must not wait for a queue that may have no worker.
		p.status.BankID += "/" + p.in.ID
	}
	p.status.BankRanges = len(prepared.Ranges)
	if err := p.enter(ctx, payload.PhaseBank); err != nil {
		return err
	}
	o := childOptions(p.status.BankID, "bank for "+prepared.Model, p.in.Model, payload.PhaseBank, p.in.Attributes)
	in := payload.BankInput{Folder: p.in.Folder, BankID: prepared.BankID, Ranges: prepared.Ranges, Shared: prepared.Shared, Tuning: p.in.Tuning}
	var res payload.BankResult
	if err := child(ctx, o, WorkflowBuildBank, in, &res, nil); err != nil {
		return err
	}
	p.status.Bank, p.status.BankDone = &res, len(prepared.Ranges)
	return nil
}

// searchAll searches until the budget is spent, including extensions made meanwhile.
func (p *pipeline) searchAll(ctx workflow.Context) (payload.State, error) {
	// The last step of the log may not be scored yet: ask for it again, which changes nothing.
	st := payload.State{Step: max(p.status.Prepared.Step-1, -1)}
	run := p.in
	if run.Refine && run.Time > 0 {
		run.Time = max(1, run.Time/payload.SearchShare)
	}
	for {
		st.Control, st.Time = p.control, run.Time
		p.status.Search = &st
		if err := p.enter(ctx, payload.PhaseSearch); err != nil {
			return st, err
		}
		o := childOptions(SearchID(p.in.ID), "", p.in.Model, payload.PhaseSearch, p.in.Attributes)
		p.sent = st.Control.Seq
		var res payload.SearchResult
		err := child(ctx, o, WorkflowSearch, payload.SearchInput{Run: run, State: st}, &res, func(f workflow.ChildWorkflowFuture) { p.child = f })
		p.child = nil
		if err != nil {
			return st, err
		}
		st = res.State
		p.status.Search = &st
		if p.control.Stop || p.control.Budget <= st.Control.Budget {
			return st, nil
		}
	}
}

// finalists scores the front, the dense model and the baselines on held-out windows, one group
// after another, so that the answers do not wait for the levels of baselines.
func (p *pipeline) finalists(ctx workflow.Context, step int) error {
	if err := p.enter(ctx, payload.PhaseFinalists); err != nil {
		return err
	}
	in := payload.FinalistsInput{Folder: p.in.Folder, Step: step, Groups: true}
	fin, err := do[payload.FinalistsResult](ctx, p.in.Tuning, ActivityFinalists, fmt.Sprintf("front of steps 0-%d and its baselines", step), in)
	if err != nil {
		return err
	}
	p.batches.shared = fin.Shared
	groups := fin.Groups()
	p.status.Groups = len(groups)
	for i, g := range groups {
		p.status.Group = i
		p.batches.done, p.batches.total = 0, 0 // or the last group's would make this one look done
		if i == 1 && !p.enough {
			if err := p.answered(ctx); err != nil {
				return err
			}
		}
		if _, err = p.batches.build(ctx, fin.Ask, g.Candidates, "held-out", g.Build); err != nil {
			return err
		}
		if _, _, err = p.batches.run(ctx, fin.Ask, "held-out", g.Batches); err != nil {
			return err
		}
	}
	return nil
}

// answered reports what the answers are worth while baselines are still built and measured. Its own
// failure is only logged, since the run reports again at its end.
func (p *pipeline) answered(ctx workflow.Context) error {
	in := payload.ReportInput{Folder: p.in.Folder, Step: -1, Partial: true}
	report, err := attempt[payload.ReportResult](turn(ctx, turnFile), p.in.Tuning, ActivityReport, "front.json with the results measured", 2, in)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil:
		workflow.GetLogger(ctx).Warn("could not write the early report", "error", err)
		return nil
	}
	p.status.Report = &report
	p.show(ctx)
	return nil
}

// salvage derives the front from the scores of a run that was cancelled or failed. Its own failure
// is only logged: the scores stay in the folder, and the user needs the error that ended the run.
func (p *pipeline) salvage(ctx workflow.Context) {
	switch p.status.Phase {
	case payload.PhasePrepare, payload.PhaseBank:
		return // nothing is scored
	case payload.PhaseCheck:
		return // the front is complete
	}
	patient, release := workflow.NewDisconnectedContext(ctx)
	defer release()
	in := payload.ReportInput{Folder: p.in.Folder, Step: -1, Partial: true}
	report, err := attempt[payload.ReportResult](turn(patient, turnFile), p.in.Tuning, ActivityReport, "front.json of the candidates scored so far", 2, in)
	if err != nil {
		workflow.GetLogger(ctx).Warn("could not write the report of the unfinished run", "error", err)
		return
	}
	p.status.Report = &report
	p.show(patient)
}
