package evalworker

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"time"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// RunLocal does a run in this process, without Temporal, up to its report; [Workbench.WriteFiles]
// then writes the job's files. It resumes the run if the folder has one. budget is in tokens; 0
// means the job's budget. report may be nil.
//
// A job.yaml that is written by hand has the defaults of the first version, such as rounding by
// gptq. New programs should call Compress in the root of this module.
func RunLocal(ctx context.Context, folder string, budget int64, o Options, report func(activity string, p payload.Progress)) (payload.ReportResult, error) {
	job, err := jobs.ReadRun(folder)
	if err != nil {
		return payload.ReportResult{}, err
	}
	if job.BringsCommand() {
		o.Commands = job.OwnCommand()
	}
	w := NewWorkbench(o)
	defer func() { _ = w.Close() }() // all results are stored already
	l := &local{bench: w, folder: folder, report: report}
	in := RunInput(folder, "", job)
	in.Budget, in.Time = cmp.Or(budget, in.Budget), 0
	return l.run(ctx, in)
}

// Run does in this process, without Temporal, what the workflow [workflows.Compress] does with the
// same input, and writes the same files. It resumes the run if the folder has one. report is told
// the progress of each activity, from any goroutine; it may be nil. The result has only Report and
// Checked.
func (w *Workbench) Run(ctx context.Context, in payload.RunInput, report func(activity string, p payload.Progress)) (res payload.RunResult, err error) {
	l := &local{bench: w, folder: in.Folder, report: report, writes: true}
	if res.Report, err = l.run(ctx, in); err != nil {
		return res, err
	}
	if check, ok := in.CheckFilesInput(res.Report.Partial); ok && l.files > 0 {
		res.Checked, err = w.CheckFiles(ctx, check, l.reporter(workflows.ActivityCheckFiles))
	}
	return res, err
}

// local is a run without Temporal.
type local struct {
	bench  *Workbench
	folder string
	report func(activity string, p payload.Progress)
	writes bool // the job's files, and why the search has ended

	picked bool // the run has an answer at any time
	files  int  // that the job ends with
}

// reporter returns the Reporter for an activity.
func (l *local) reporter(name string) Reporter {
	return func(p payload.Progress) {
		if l.report != nil {
			l.report(name, p)
		}
	}
}

func (l *local) run(ctx context.Context, in payload.RunInput) (payload.ReportResult, error) {
	at, err := l.prepare(ctx)
	if err != nil {
		return payload.ReportResult{}, err
	}
	if in.Quick && l.picked {
		return l.conclude(ctx, payload.ReportInput{Step: -1, Partial: true, Ended: payload.EndedQuick})
	}
	l.early(ctx)
	began, ended, limit := time.Now(), "", in.Time
	if in.Refine {
		limit /= payload.SearchShare
	}
	errLate, from, state := errors.New(payload.EndedTime), at, payload.State{Time: limit}
	at, err = l.search(ctx, at, in.Budget, func(_ int, adv payload.AdvanceResult) error {
		state.Take(adv, time.Since(began))
		l.reporter(payload.PhaseSearch)(state.Progress(in.Budget))
		if ended = adv.Ended; in.Time > 0 && !adv.Done && time.Since(began) > limit {
			ended = payload.EndedTime
			return errLate
		}
		return nil
	})
	if err != nil && !errors.Is(err, errLate) {
		return payload.ReportResult{}, err
	}
	if at > from { // its steps may have found better ones
		l.early(ctx)
	}
	if in.Refine {
		if err := l.refine(ctx, began, in.Time); err != nil {
			return payload.ReportResult{}, err
		}
	}
	fin, err := l.bench.Finalists(ctx, payload.FinalistsInput{Folder: l.folder, Step: at, Groups: true}, l.reporter(workflows.ActivityFinalists))
	if err != nil {
		return payload.ReportResult{}, err
	}
	for _, g := range fin.Groups() {
		if err := l.evaluate(ctx, fin.Ask, g); err != nil {
			return payload.ReportResult{}, err
		}
	}
	if in.Heal != "" {
		if err := l.heal(ctx, at); err != nil {
			return payload.ReportResult{}, err
		}
	}
	if !l.writes {
		ended = ""
	}
	return l.conclude(ctx, payload.ReportInput{Step: at, Ended: ended})
}

// conclude reports, and writes the files that the report names.
func (l *local) conclude(ctx context.Context, in payload.ReportInput) (payload.ReportResult, error) {
	in.Folder = l.folder
	report, err := l.bench.Report(ctx, in, l.reporter(workflows.ActivityReport))
	if err == nil && l.writes && l.files > 0 {
		_, err = l.bench.WriteFiles(ctx, payload.WriteFilesInput{Folder: l.folder}, l.reporter(workflows.ActivityWriteFiles))
	}
	return report, err
}

// early writes the files of the best candidates so far, for whoever ends the run before its time.
func (l *local) early(ctx context.Context) {
	if l.writes && l.picked && l.files > 0 {
		_, _ = l.conclude(ctx, payload.ReportInput{Step: -1, Partial: true}) // the end of the run tries again, and fails
	}
}

// prepare prepares the folder and the bank, and returns the last step of the log whose candidates
// are all scored.
func (l *local) prepare(ctx context.Context) (step int, err error) {
	if l.folder, err = filepath.Abs(l.folder); err != nil {
		return 0, err
	}
	p, err := l.bench.Prepare(ctx, payload.PrepareInput{Folder: l.folder}, l.reporter(workflows.ActivityPrepare))
	if err != nil {
		return 0, err
	}
	l.picked, l.files = p.Picks, p.Files
	if err := l.build(ctx, p.Ranges, payload.BuildLevelsInput{}); err != nil {
		return 0, err
	}
	if err := l.build(ctx, p.Samples, payload.BuildLevelsInput{Samples: true}); err != nil {
		return 0, err
	}
	err = evaluator.Parallel(ctx, l.bench.host.Options.Slots, len(p.Costs), func(i int) error {
		in := payload.MeasureCostsInput{Folder: l.folder, From: p.Costs[i][0], To: p.Costs[i][1]}
		_, err := l.bench.MeasureCosts(ctx, in, l.reporter(workflows.ActivityMeasureCosts))
		return err
	})
	if err == nil && p.Picks {
		var first payload.PickResult
		if first, err = l.bench.Pick(ctx, payload.PickInput{Folder: l.folder}, l.reporter(workflows.ActivityPick)); err == nil {
			err = l.build(ctx, first.Build, payload.BuildLevelsInput{Ask: first.Ask})
		}
	}
	return max(p.Step-1, -1), err
}

// build builds levels in ranges of blocks; in says which.
func (l *local) build(ctx context.Context, blocks [][2]int, in payload.BuildLevelsInput) error {
	return evaluator.Parallel(ctx, l.bench.host.Options.Slots, len(blocks), func(i int) error {
		in := in
		in.Folder, in.From, in.To = l.folder, blocks[i][0], blocks[i][1]
		_, err := l.bench.BuildLevels(ctx, in, l.reporter(workflows.ActivityBuildLevels))
		return err
	})
}

// search searches from the step after the given one on until the budget is spent, and returns the
// last step. It calls advanced with each step that is scored and what Advance said after it.
func (l *local) search(ctx context.Context, step int, budget int64, advanced func(step int, adv payload.AdvanceResult) error) (last int, err error) {
	for {
		adv, err := l.bench.Advance(ctx, payload.AdvanceInput{Folder: l.folder, Step: step, Budget: budget}, l.reporter(workflows.ActivityAdvance))
		if err == nil {
			err = advanced(step, adv)
		}
		if err != nil || adv.Done {
			return step, err
		}
		if err := l.evaluate(ctx, adv.Ask, payload.FinalistsGroup{Build: adv.Build, Batches: adv.Batches}); err != nil {
			return step, err
		}
		step = adv.Step
	}
}

// refine refines the answers, and again on more text while a time lasts that counts from began; 0
// is none.
func (l *local) refine(ctx context.Context, began time.Time, limit time.Duration) error {
	ask := payload.PlanRefiningInput{Folder: l.folder}
	for {
		if limit > 0 {
			ask.Left = max(1, limit-time.Since(began))
		}
		plan, err := l.bench.PlanRefining(ctx, ask, l.reporter(workflows.ActivityPlanRefining))
		if err == nil && ask.Verdict != nil && ask.Verdict.Better() {
			l.early(ctx)
		}
		if err != nil || plan.Next == nil {
			return err
		}
		work, cancel := ctx, func() {}
		if limit > 0 && !plan.Next.Fits {
			work, cancel = context.WithDeadline(ctx, began.Add(limit))
		}
		res, err := l.bench.Refine(work, payload.RefineInput{Folder: l.folder, Number: plan.Next.Number}, l.reporter(workflows.ActivityRefine))
		late := work.Err() != nil
		if cancel(); err != nil && late {
			return ctx.Err()
		} else if err != nil {
			return err
		}
		ask.Judged, ask.Verdict = plan.Next.Number, res.Verdict
	}
}

// heal fine-tunes the points that the job asks to heal.
func (l *local) heal(ctx context.Context, step int) error {
	if _, err := l.bench.Report(ctx, payload.ReportInput{Folder: l.folder, Step: step, Healing: true}, l.reporter(workflows.ActivityReport)); err != nil {
		return err
	}
	for {
		plan, err := l.bench.Heal(ctx, payload.HealInput{Folder: l.folder}, l.reporter(workflows.ActivityHeal))
		if err != nil {
			return err
		}
		for _, point := range plan.Points {
			if err := l.healPoint(ctx, point, plan); err != nil {
				return err
			}
		}
		if plan.Mixes == 0 || len(plan.Points) == 0 {
			return nil
		}
	}
}

// healPoint trains one point and measures it.
func (l *local) healPoint(ctx context.Context, point payload.HealPoint, plan payload.HealResult) error {
	if _, err := l.bench.PrepareFinetune(ctx, payload.PrepareFinetuneInput{Folder: point.Folder}, l.reporter(workflows.ActivityPrepareFinetune)); err != nil {
		return err
	}
	if _, err := l.bench.Train(ctx, payload.TrainInput{Folder: point.Folder, To: plan.Steps}, l.reporter(workflows.ActivityTrain)); err != nil {
		return err
	}
	if _, err := l.bench.FinishFinetune(ctx, payload.FinishFinetuneInput{Folder: point.Folder, Interim: plan.Mixes > 1}, l.reporter(workflows.ActivityFinishFinetune)); err != nil {
		return err
	}
	score := payload.ScoreHealedInput{Folder: l.folder, ID: point.ID}
	if plan.Mixes > 1 {
		score.Compare = plan.Steps
	}
	_, err := l.bench.ScoreHealed(ctx, score, l.reporter(workflows.ActivityScoreHealed))
	return err
}

// evaluate builds the levels that some candidates of an ask lack, and scores their batches, as many
// at a time as there are slots.
func (l *local) evaluate(ctx context.Context, ask string, g payload.FinalistsGroup) error {
	if err := l.build(ctx, g.Build, payload.BuildLevelsInput{Ask: ask, Candidates: g.Candidates}); err != nil {
		return err
	}
	return evaluator.Parallel(ctx, l.bench.host.Options.Slots, len(g.Batches), func(i int) error {
		in := payload.EvaluateInput{Folder: l.folder, Ask: ask, From: g.Batches[i][0], To: g.Batches[i][1]}
		_, err := l.bench.Evaluate(ctx, in, l.reporter(workflows.ActivityEvaluate))
		return err
	})
}

// measure evaluates the trials [from,to) of an ask that no step has divided into batches.
func (l *local) measure(ctx context.Context, r *rundir.Run, ask string, trials []search.Trial, from, to int) error {
	g, err := l.bench.group(r, trials, from, to, 0)
	if err != nil {
		return err
	}
	return l.evaluate(ctx, ask, g)
}
