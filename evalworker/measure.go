package evalworker

import (
	"context"
	"errors"
	"fmt"

	"github.com/paretopress/paretopress/evalworker/fitness"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/score"
	"github.com/paretopress/paretopress/evalworker/writer"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/model"
)

// measure adds to the score of a trial what is not measured on the text: its answers to the job's
// task and the numbers of the job's command. If either fails on the candidate, the score says so.
func (g *scorer) measure(ctx context.Context, t *pendingTrial, v model.Variant) (err error) {
	job := g.run.Job
	if t.final {
		err = score.AnswerTask(ctx, g.run, g.slot, t.score.Digest, v, g.report)
	}
	switch {
	case err != nil || !job.Measures():
		return err
	case job.FitnessCommand != "":
		err = g.runCommand(ctx, t)
	case !t.final: // whose error follows from its answers
		t.score.Numbers, err = score.SearchError(ctx, g.run, g.slot, v, g.report)
	}
	if ctx.Err() == nil && (errors.Is(err, fitness.ErrCommand) || errors.Is(err, score.ErrNotFinite)) {
		name := g.run.Phenotype(t.candidate)
		if len(t.candidate) > 0 {
			name = front.PointID(name)
		}
		t.score, err = rundir.Score{Digest: t.score.Digest, Windows: t.score.Windows, Failed: fmt.Sprintf("candidate %s: %v", name, err)}, nil
	}
	return err
}

// runCommand measures a trial by the job's command, if this process may run that.
func (g *scorer) runCommand(ctx context.Context, t *pendingTrial) (err error) {
	job := g.run.Job
	line, ok := g.w.host.Options.Commands[job.CommandID()]
	if !ok {
		return fault.Job("--fitness-command: this process may not run %q; a worker runs only what --allow-command names", job.FitnessCommand)
	}
	b := g.bank
	if t.refined != nil {
		b = t.refined
	}
	x := fitness.Subject{Run: g.run, Candidate: t.candidate, Model: g.slot.Key.Ref, Part: rundir.PartSearch}
	if t.final {
		x.Part = rundir.PartHeldOut
	}
	if b != nil {
		x.Bank = b.Dir()
	}
	x.Write = func(path string) error {
		in := writer.Input{Format: job.Runtime().Format, Runtime: job.Deployable, Out: path, Split: oneFile}
		return writer.Draft(ctx, &writer.Subject{Slot: g.slot, Levels: t.levels, Bank: b}, in)
	}
	t.score.Numbers, err = fitness.Measure(ctx, line, x)
	return err
}
