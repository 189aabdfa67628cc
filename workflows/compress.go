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
	if err := serve(ctx, p.current, p); err != nil {
		return payload.RunResult{}, err
	}
	if flow.Local(ctx) == nil {
		flow.Go(ctx, p.listen)
		flow.Go(ctx, p.forward)
	}
	if in.Job != "" {
		if err := p.intake(ctx); err != nil {
			return payload.RunResult{}, err
		}
	}
	err := p.run(ctx)
	if err != nil {
		p.salvage(ctx)
	}
	p.result.Folder, p.result.Checked = p.in.Folder, p.status.Checked
	if p.control.Budget != p.in.Budget {
		p.result.Budget = p.control.Budget
	}
	return p.result, cmp.Or(ctx.Err(), err)
}

// pipeline is a run in progress.
type pipeline struct {
	in      payload.RunInput
	status  payload.Status
	control payload.Control
	batches batches
	blocks  *blockWork                   // the levels that are being built; nil: none
	child   workflow.ChildWorkflowFuture // the running search or training; nil: none
	sent    int                          // Control.Seq last sent to child
	enough  bool                         // stopped while the finalists are scored

	began    time.Time     // when the search began; the time limit counts from here
	searched payload.State // how the search and the refinement have ended
	result   payload.RunResult
}

// take sets the input of a run that has not done anything yet.
func (p *pipeline) take(in payload.RunInput) {
	in.Tuning.Needs = in.Needs
	p.in, p.control.Budget = in, p.control.Budget+in.Budget // which may have been extended during the intake
	p.status = payload.Status{Folder: in.Folder, Phase: payload.PhasePrepare, Model: in.Model, Space: in.Space, Time: in.Time, Heals: in.Heal != "", Refines: in.Refine}
	p.status.Quick = in.Quick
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
	if team := p.in.Tuning.Team; team != "" && flow.HasChange(ctx, "a refused job has its team") {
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

// run is the order of a run's steps, on Temporal and in the calling process alike.
func (p *pipeline) run(ctx workflow.Context) error {
	p.enter(ctx, payload.PhasePrepare)
	for _, step := range []func(workflow.Context) error{p.prepare, p.bank, p.costs, p.pick} {
		if err := p.holding(ctx, step); err != nil {
			return err
		}
	}
	if p.in.Quick && p.status.Pick != nil {
		return p.first(ctx)
	}
	for _, step := range []func(workflow.Context) error{p.early, p.search, p.refine, p.finalists, p.heal, p.report} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return p.finish(ctx, false)
}

// prepare reads the model and the text, and finds out what the bank lacks.
func (p *pipeline) prepare(ctx workflow.Context) error {
	in := payload.PrepareInput{Folder: p.in.Folder}
	prepared, err := do[payload.PrepareResult](turn(ctx, turnPrepare), p.in.Tuning, ActivityPrepare, "model, text and space", in)
	if err == nil {
		p.status.Prepared = &prepared
	}
	return err
}

// search searches, and keeps the files up to date with the best models that it finds.
func (p *pipeline) search(ctx workflow.Context) (err error) {
	p.began = flow.Now(ctx)
	endRefresh := p.refresh(ctx)
	p.searched, err = p.searchAll(ctx)
	endRefresh()
	if err != nil || p.searched.Steps == 0 {
		return err
	}
	p.status.Phase = payload.PhaseWrite
	return p.early(ctx)
}

// report derives the final front and writes its files.
func (p *pipeline) report(ctx workflow.Context) error {
	p.enter(ctx, payload.PhaseReport)
	st := p.searched
	in := payload.ReportInput{Folder: p.in.Folder, Step: st.Step, Ended: st.Ended, Stopped: p.enough}
	report, err := do[payload.ReportResult](turn(ctx, turnFile), p.in.Tuning, ActivityReport, "front.json", in)
	if err != nil {
		return err
	}
	p.status.Report = &report
	p.result = payload.RunResult{Steps: st.Step + 1, Tokens: st.Tokens, Stopped: st.Control.Stop || p.enough, Report: report}
	return p.write(ctx, p.in.Tuning.WithDefaults().Attempts)
}

// enter begins a phase and publishes it.
func (p *pipeline) enter(ctx workflow.Context, phase string) {
	p.status.Phase = phase
	p.show(ctx)
	upsert(ctx, p.in.Attributes, phase, p.status.Search)
}

// show updates the status and the page in the UI.
func (p *pipeline) show(ctx workflow.Context) {
	p.status.Paused, p.status.Stopping, p.status.Budget = p.control.Paused, p.control.Stop, p.control.Budget
	setPage(ctx, func() string {
		if p.blocks != nil {
			return runPage(p.in, p.status) + "\n" + p.blocks.table()
		}
		return runPage(p.in, p.status)
	})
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
	p.enter(ctx, payload.PhaseBank)
	o := childOptions(p.status.BankID, "bank for "+prepared.Model, p.in.Model, payload.PhaseBank, p.in.Attributes)
	in := payload.BankInput{Folder: p.in.Folder, BankID: prepared.BankID, Ranges: prepared.Ranges, Shared: prepared.Shared, Tuning: p.in.Tuning}
	in.RelayWorkers = prepared.RelayWorkers
	res, err := child(ctx, o, WorkflowBuildBank, BuildBank, in, nil)
	if err != nil {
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
		p.enter(ctx, payload.PhaseSearch)
		o := childOptions(SearchID(p.in.ID), "", p.in.Model, payload.PhaseSearch, p.in.Attributes)
		p.sent = st.Control.Seq
		res, err := child(ctx, o, WorkflowSearch, Search, payload.SearchInput{Run: run, State: st}, func(f workflow.ChildWorkflowFuture) { p.child = f })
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
func (p *pipeline) finalists(ctx workflow.Context) error {
	p.enter(ctx, payload.PhaseFinalists)
	in := payload.FinalistsInput{Folder: p.in.Folder, Step: p.searched.Step, Groups: true}
	fin, err := do[payload.FinalistsResult](ctx, p.in.Tuning, ActivityFinalists, fmt.Sprintf("front of steps 0-%d and its baselines", in.Step), in)
	if err != nil {
		return err
	}
	p.batches.shared = fin.Shared
	groups := fin.Groups()
	p.status.Groups, p.status.GroupWork = len(groups), fin.Work
	for i, g := range groups {
		p.status.Group = i
		p.batches.done, p.batches.total = 0, 0 // or the last group's would make this one look done
		if i == 1 && !p.enough {               // The results are reported while the baselines are still measured.
			p.interim(ctx, "front.json with the results measured")
			if err := ctx.Err(); err != nil {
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

// interim derives the front from the scores so far. Its failure is only a warning: the scores stay
// in the run directory, and the run either reports again or has a more important error.
func (p *pipeline) interim(ctx workflow.Context, summary string) payload.ReportResult {
	in := payload.ReportInput{Folder: p.in.Folder, Step: -1, Partial: true}
	report, err := attempt[payload.ReportResult](turn(ctx, turnFile), p.in.Tuning, ActivityReport, summary, 2, in)
	if err == nil {
		p.status.Report = &report
		p.show(ctx)
	} else if ctx.Err() == nil {
		flow.Warn(ctx, "could not write the report of the unfinished run", err)
	}
	return report
}

// salvage derives the front from the scores of a run that was cancelled or failed.
func (p *pipeline) salvage(ctx workflow.Context) {
	switch p.status.Phase {
	case payload.PhasePrepare, payload.PhaseBank:
		return // nothing is scored
	case payload.PhaseCheck:
		return // the front is complete
	}
	patient, release := flow.NewDisconnectedContext(ctx)
	defer release()
	p.result.Report = p.interim(patient, "front.json of the candidates scored so far")
}
