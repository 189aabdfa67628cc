package evalworker

import (
	"context"
	"time"

	"github.com/paretopress/paretopress/evalworker/refine"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/workflows/payload"
)

// refineTurn is the time after which Refine ends at its next block. Other jobs can then have the
// worker, and no attempt comes near its time limit.
const refineTurn = 30 * time.Minute

// PlanRefining says which answer to refine next, as [refine.Plan] does.
func (w *Workbench) PlanRefining(ctx context.Context, in payload.PlanRefiningInput, _ Reporter) (payload.PlanRefiningResult, error) {
	return refine.Plan(ctx, w.host, in)
}

// Refine goes on with a refining for some time, as [refine.Do] does.
func (w *Workbench) Refine(ctx context.Context, in payload.RefineInput, report Reporter) (out payload.RefineResult, err error) {
	r, err := rundir.Open(in.Folder)
	if err != nil {
		return out, err
	}
	out.Verdict, err = refine.Do(ctx, w.host, r, in.Number, refineTurn, report)
	return out, err
}
