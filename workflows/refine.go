package workflows

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/paretopress/paretopress/internal/flow"
	"github.com/paretopress/paretopress/workflows/payload"
)

// refine refines the answers, one after the other, and then on more text while the job's time
// lasts. Each better one is written at once.
func (p *pipeline) refine(ctx workflow.Context) error {
	if !p.in.Refine || p.control.Stop {
		return nil
	}
	defer func() { p.searched.Control = p.control }() // The result says whether this step was stopped.
	ask := payload.PlanRefiningInput{Folder: p.in.Folder}
	left := func() time.Duration { return max(1, p.in.Time-flow.Now(ctx).Sub(p.began)) }
	for {
		p.enter(ctx, payload.PhaseRefine)
		if p.in.Time > 0 {
			ask.Left = left()
		}
		plan, err := do[payload.PlanRefiningResult](turn(ctx, turnFile), p.in.Tuning, ActivityPlanRefining, "what to refine", ask)
		if err != nil {
			return err
		}
		if p.status.NotRefined = plan.Note; ask.Verdict != nil && ask.Verdict.Better() {
			if err := p.early(ctx); err != nil {
				return err
			}
		}
		if plan.Next == nil {
			return nil
		}
		p.status.Refinings = slices.DeleteFunc(p.status.Refinings, func(r payload.Refining) bool {
			return r.Number == plan.Next.Number // It continues after its trial.
		})
		p.status.Refinings = append(p.status.Refinings, *plan.Next)
		p.enter(ctx, payload.PhaseRefine)
		var limit time.Duration
		if p.in.Time > 0 && !plan.Next.Fits {
			limit = left()
		}
		verdict, ended, err := p.refineOne(ctx, plan, limit)
		if ended == payload.EndedTime {
			p.status.NotRefined = "the time limit was reached; use --resume with a longer --time to continue refining"
			return nil
		}
		if verdict == nil {
			p.searched.Ended = cmp.Or(ended, p.searched.Ended)
			return err
		}
		p.status.Refinings[len(p.status.Refinings)-1].Verdict = verdict
		ask.Judged, ask.Verdict = plan.Next.Number, verdict
	}
}

// refineOne sends a refining until it has a verdict. It ends without one if the run is stopped, or
// after a time limit that is not 0. A pause takes effect at once, and costs the block in progress.
func (p *pipeline) refineOne(ctx workflow.Context, plan payload.PlanRefiningResult, limit time.Duration) (_ *payload.Verdict, ended string, err error) {
	work, cancel := flow.WithCancel(ctx)
	defer cancel()
	flow.Go(work, func(ctx workflow.Context) {
		stopped, err := flow.AwaitWithTimeout(ctx, limit, func() bool { return p.control.Stop })
		if err != nil { // the work is over
			return
		}
		if ended = payload.EndedTime; stopped {
			ended = payload.EndedStopped
		}
		cancel()
	})
	in := payload.RefineInput{Folder: p.in.Folder, Number: plan.Next.Number, Shared: plan.Shared}
	var res payload.RefineResult
	for res.Verdict == nil && err == nil {
		err = p.holding(work, func(ctx workflow.Context) (err error) {
			res, err = do[payload.RefineResult](ctx, p.in.Tuning, ActivityRefine, fmt.Sprintf("%s on %d tokens", plan.Next.ID, plan.Next.Tokens), in)
			return err
		})
	}
	if ended != "" && ctx.Err() == nil && temporal.IsCanceledError(err) {
		return nil, ended, nil
	}
	return res.Verdict, "", err
}
