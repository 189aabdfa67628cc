package workflows

import (
	"fmt"

	"go.temporal.io/sdk/workflow"

	"github.com/paretopress/paretopress/workflows/payload"
)

// costs measures the costs of levels that the bank lacks, one activity for each range of batches of
// text. Before that it builds the samples that price levels, if the bank has not all levels.
func (p *pipeline) costs(ctx workflow.Context) error {
	ranges, samples := p.status.Prepared.Costs, p.status.Prepared.Samples
	if len(ranges) == 0 && len(samples) == 0 {
		return nil
	}
	p.status.BankID = "" // the bank's workflow has ended, so this workflow runs the activities
	p.enter(ctx, payload.PhaseBank)
	built := &blockWork{what: "samples of levels", ranges: samples, workers: p.status.Prepared.RelayWorkers}
	built.in = payload.BuildLevelsInput{Samples: true, Shared: p.status.Prepared.Shared}
	if err := p.buildBlocks(turn(ctx, turnPrepare), built); err != nil {
		return err
	}
	p.status.Experts = built.sum.Experts
	return eachRange(turn(ctx, turnCosts), ranges, func(ctx workflow.Context, i int, r [2]int) error {
		summary := fmt.Sprintf("KL costs of levels, range %d/%d", i+1, len(ranges))
		_, err := do[payload.MeasureCostsResult](ctx, p.in.Tuning, ActivityMeasureCosts, summary, payload.MeasureCostsInput{Folder: p.in.Folder, From: r[0], To: r[1], Shared: p.status.Prepared.Shared})
		return err
	})
}
