package workflows

import (
	"go.temporal.io/sdk/workflow"

	"github.com/paretopress/paretopress/workflows/payload"
)

// pick lets the costs of levels choose the candidates that the search begins with, and builds their
// levels. After it the run has its first answer: p.status.Pick names it, and the bank has its
// levels.
func (p *pipeline) pick(ctx workflow.Context) error {
	if !p.status.Prepared.Picks {
		return nil
	}
	res, err := do[payload.PickResult](turn(ctx, turnFile), p.in.Tuning, ActivityPick, "select the configuration with the lowest estimated KL cost", payload.PickInput{Folder: p.in.Folder})
	if err != nil {
		return err
	}
	p.status.Picked = len(res.Answers)
	if len(res.Build) > 0 {
		p.status.BankID = ""
		p.enter(ctx, payload.PhaseBank)
	}
	levels := &blockWork{what: "levels of the initial result", ranges: res.Build, workers: res.RelayWorkers}
	levels.in = payload.BuildLevelsInput{Ask: res.Ask, Shared: res.Shared}
	if err := p.buildBlocks(turn(ctx, turnAnswer), levels); err != nil {
		return err
	}
	p.status.Pick = &res
	return nil
}
