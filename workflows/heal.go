package workflows

import (
	"cmp"
	"fmt"
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/paretopress/paretopress/internal/flow"
	"github.com/paretopress/paretopress/workflows/payload"
)

// heal fine-tunes points of the front, one after the other, since each training uses the workers
// that evaluate. The front is reported first, because healing takes long. A point whose training
// fails permanently, for example because its loss diverges, is left as it was. If the run is
// stopped, the current training ends with the steps made so far and the remaining points are not
// healed.
//
// With a target, several mixes of its size are healed in part, and the better half goes on after
// each comparison until one is left. Activity Heal decides which.
func (p *pipeline) heal(ctx workflow.Context) error {
	if p.in.Heal == "" || p.control.Stop {
		return nil
	}
	p.status.Healing = &payload.Healing{}
	p.enter(ctx, payload.PhaseHeal)
	report, err := do[payload.ReportResult](ctx, p.in.Tuning, ActivityReport, "front.json before healing", payload.ReportInput{Folder: p.in.Folder, Step: p.searched.Step, Healing: true, Ended: p.status.Search.Ended})
	if err != nil {
		return err
	}
	p.status.Report = &report
	in := payload.HealInput{Folder: p.in.Folder}
	for {
		plan, err := do[payload.HealResult](ctx, p.in.Tuning, ActivityHeal, "points to heal", in)
		if err != nil {
			return err
		}
		failed, err := p.healPoints(ctx, plan)
		if err != nil || p.control.Stop || plan.Mixes == 0 || len(plan.Points) == 0 {
			return err
		}
		in.Failed = append(in.Failed, failed...)
	}
}

// healPoints heals the points of a plan and returns the ids of those that cannot be healed.
func (p *pipeline) healPoints(ctx workflow.Context, plan payload.HealResult) (failed []string, err error) {
	h := p.status.Healing
	h.Done, h.Total, h.Steps, h.Mixes = plan.Healed, plan.Healed+len(plan.Points)+len(h.Failed), plan.Steps, plan.Mixes
	leader := plan.Leader
	for _, point := range plan.Points {
		if err := p.batches.waitResumed(ctx); err != nil {
			return nil, err
		}
		if p.control.Stop {
			break
		}
		h.Point, h.Flow = point.ID, HealID(p.in.ID, point.ID)
		p.show(ctx)
		err := p.healPoint(ctx, point, plan)
		switch {
		case err == nil:
			h.Done++
			leader = cmp.Or(leader, point.ID)
		case ctx.Err() != nil || !slices.Contains(permanentTypes, errorType(err)):
			return nil, err
		default:
			flow.Warn(ctx, "could not heal "+point.ID, err)
			h.Failed = append(h.Failed, fmt.Sprintf("%s: %v", point.ID, Cause(err)))
			failed = append(failed, point.ID)
		}
	}
	h.Point, h.Flow = "", ""
	if p.control.Stop && plan.Mixes > 0 && leader != "" { // the best so far is the result
		return failed, p.scoreHealed(ctx, payload.ScoreHealedInput{Folder: p.in.Folder, ID: leader})
	}
	return failed, nil
}

// healPoint trains one point and measures it.
func (p *pipeline) healPoint(ctx workflow.Context, point payload.HealPoint, plan payload.HealResult) error {
	o := childOptions(p.status.Healing.Flow, "healing of "+point.ID, p.in.Model, payload.PhasePrepare, p.in.Attributes)
	in := payload.FinetuneInput{Folder: point.Folder, ID: p.status.Healing.Flow, Model: p.in.Model, Method: plan.Method, Objective: plan.Objective, Steps: plan.Steps,
		Tuning: p.in.Tuning, Attributes: p.in.Attributes, Training: payload.Training{Parent: p.control}}
	p.sent = p.control.Seq
	trained, err := child(ctx, o, WorkflowFinetune, Finetune, in, func(f workflow.ChildWorkflowFuture) { p.child = f })
	p.child = nil
	if err != nil {
		return err
	}
	score := payload.ScoreHealedInput{Folder: p.in.Folder, ID: point.ID}
	if plan.Mixes > 1 {
		if trained.Steps < plan.Steps { // stopped
			return nil
		}
		score.Compare = plan.Steps
	}
	return p.scoreHealed(ctx, score)
}

// scoreHealed measures a healed point.
func (p *pipeline) scoreHealed(ctx workflow.Context, in payload.ScoreHealedInput) error {
	what := "held-out scores of " + in.ID + " healed"
	if in.Compare > 0 {
		what = fmt.Sprintf("scores of %s after %d steps", in.ID, in.Compare)
	}
	if p.in.Tuning.Elsewhere() {
		shared, err := do[payload.ShareTrainingResult](ctx, p.in.Tuning, ActivityShareHealed, in.ID+" for other machines", in)
		if err != nil {
			return err
		}
		in.Shared = shared.Shared
		measured, err := do[payload.HealedScore](ctx, p.in.Tuning, ActivityMeasureHealed, what, in)
		if err != nil {
			return err
		}
		in.Shared, in.Measured, what = "", &measured, what+", recorded"
	}
	_, err := do[payload.ScoreHealedResult](ctx, p.in.Tuning, ActivityScoreHealed, what, in)
	return err
}
