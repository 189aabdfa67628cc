package flowtest

import (
	"context"

	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// RefineTurns is the number of calls of Refine that a verdict takes.
const RefineTurns = 2

// PlanRefining asks for one refining and, if the job has a time, for a second that fits it.
func (a *Activities) PlanRefining(ctx context.Context, in payload.PlanRefiningInput) (out payload.PlanRefiningResult, err error) {
	if err := a.enter(ctx, workflows.ActivityPlanRefining, in); err != nil {
		return out, err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if in.Verdict != nil {
		a.judged = in.Judged + 1
	}
	if a.judged == 0 || a.judged == 1 && in.Left > 0 {
		out.Next = &payload.Refining{Number: a.judged, ID: "c000000", Tokens: int64(1+a.judged) * StepTokens, Fits: a.judged > 0}
	}
	return out, nil
}

// Refine pretends to refine for a turn.
func (a *Activities) Refine(ctx context.Context, in payload.RefineInput) (out payload.RefineResult, err error) {
	if err := a.enter(ctx, workflows.ActivityRefine, in); err != nil {
		return out, err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.turns++; a.turns >= RefineTurns*(1+in.Number) {
		out.Verdict = &payload.Verdict{Before: 1, After: 0.8 / float64(1+in.Number)}
	}
	return out, nil
}
