package evalworker

import (
	"context"
	"path/filepath"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// RunLocal does a run in this process, without Temporal, up to its report; [Workbench.WriteFiles]
// then writes the job's files. It resumes the run if the folder has one. budget is in tokens; 0
// means the job's budget. report may be nil.
func RunLocal(ctx context.Context, folder string, budget int64, o Options, report func(activity string, p payload.Progress)) (payload.ReportResult, error) {
	w := NewWorkbench(o)
	defer w.Close() // all results are stored already
	l := &local{bench: w, folder: folder, report: report}
	return l.run(ctx, budget)
}

// local is a run without Temporal.
type local struct {
	bench  *Workbench
	folder string
	report func(activity string, p payload.Progress)
}

// reporter returns the Reporter for an activity.
func (l *local) reporter(name string) Reporter {
	return func(p payload.Progress) {
		if l.report != nil {
			l.report(name, p)
		}
	}
}

func (l *local) run(ctx context.Context, budget int64) (payload.ReportResult, error) {
	job, err := jobs.ReadRun(l.folder)
	if err != nil {
		return payload.ReportResult{}, err
	}
	if budget == 0 {
		budget = job.Budget
	}
	at, err := l.prepare(ctx)
	if err != nil {
		return payload.ReportResult{}, err
	}
	at, err = l.search(ctx, at, budget, func(int, payload.AdvanceResult) error { return nil })
	if err != nil {
		return payload.ReportResult{}, err
	}
	if job.Refines() {
		if err := l.refine(ctx); err != nil {
			return payload.ReportResult{}, err
		}
	}
	fin, err := l.bench.Finalists(ctx, payload.FinalistsInput{Folder: l.folder, Step: at, Groups: true}, l.reporter(workflows.ActivityFinalists))
	if err != nil {
		return payload.ReportResult{}, err
	}
	for _, g := range fin.Groups() {
		if err := l.build(ctx, g.Build, payload.BuildLevelsInput{Ask: fin.Ask, Candidates: g.Candidates}); err != nil {
			return payload.ReportResult{}, err
		}
		if err := l.evaluate(ctx, fin.Ask, g.Batches); err != nil {
			return payload.ReportResult{}, err
		}
	}
	if job.Heal != "" {
		if err := l.heal(ctx, at); err != nil {
			return payload.ReportResult{}, err
		}
	}
	return l.bench.Report(ctx, payload.ReportInput{Folder: l.folder, Step: at}, l.reporter(workflows.ActivityReport))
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
		if err := l.build(ctx, adv.Build, payload.BuildLevelsInput{Ask: adv.Ask}); err != nil {
			return step, err
		}
		if err := l.evaluate(ctx, adv.Ask, adv.Batches); err != nil {
			return step, err
		}
		step = adv.Step
	}
}

// refine refines the answers once.
func (l *local) refine(ctx context.Context) error {
	ask := payload.PlanRefiningInput{Folder: l.folder}
	for {
		plan, err := l.bench.PlanRefining(ctx, ask, l.reporter(workflows.ActivityPlanRefining))
		if err != nil || plan.Next == nil {
			return err
		}
		res, err := l.bench.Refine(ctx, payload.RefineInput{Folder: l.folder, Number: plan.Next.Number}, l.reporter(workflows.ActivityRefine))
		if err != nil {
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

// evaluate scores the batches of an ask, as many at a time as there are slots.
func (l *local) evaluate(ctx context.Context, name string, batches [][2]int) error {
	return evaluator.Parallel(ctx, l.bench.host.Options.Slots, len(batches), func(i int) error {
		in := payload.EvaluateInput{Folder: l.folder, Ask: name, From: batches[i][0], To: batches[i][1]}
		_, err := l.bench.Evaluate(ctx, in, l.reporter(workflows.ActivityEvaluate))
		return err
	})
}
