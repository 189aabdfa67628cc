package evalworker

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker/inputs"
	"github.com/paretopress/paretopress/evalworker/price"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/space"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Prepare reads the job of a folder, opens its model and text, and pins the run to them: it writes
// the windows of the text, the questions of the task, the space and prepared.json. Calling it again
// changes nothing. It fails with [fault.ErrChanged] if the model or the text has changed since the
// first call.
func (w *Workbench) Prepare(ctx context.Context, in payload.PrepareInput, report Reporter) (payload.PrepareResult, error) {
	var out payload.PrepareResult
	o, err := inputs.Open(ctx, w.host, in.Folder, report)
	if err != nil {
		return out, err
	}
	defer w.host.Pool.Release(o.Slot)
	job, s, ck := o.Job, o.Slot, o.Slot.Checkpoint
	r, need, err := o.Plan(in.Folder, in.Whole)
	if err != nil {
		return out, err
	}
	if err := o.ChooseFold(ctx, r); err != nil {
		return out, err
	}
	p, space := &r.Prepared, r.Space
	if err := r.CheckSearch(); err != nil { // before anything is built
		return out, fault.Mark(fault.ErrJob, err)
	}
	if err := r.Pin(o.Split, o.Files); err != nil {
		return out, err
	}
	if err := measureTimes(ctx, r, s, o.Split.Search.Tokens[0], report); err != nil {
		return out, err
	}
	if p.OnDemand() {
		out.Samples, err = price.MissingSamples(w.host, r, ck.Config())
	} else {
		out.Ranges, err = w.host.BlocksLacking(r, need, ck.Config())
	}
	if err != nil {
		return out, err
	}
	if s.CalibratedBy() == "" {
		if out.RelayWorkers, err = w.host.RelayWorkers(r, slices.Concat(out.Samples, out.Ranges)); err != nil {
			return out, err
		}
	}
	if out.Costs, err = price.Missing(w.host, r); err != nil {
		return out, err
	}
	out.Picks = r.Job.Method == jobs.MethodGuided
	if out.Step, err = rundir.LastStep(in.Folder); err == nil && out.Step < 0 { // a later budget does not change the plan
		err = r.NotePlan()
	}
	if err != nil {
		return out, err
	}
	out.ModelDigest, out.Blocks, out.Model, out.DenseBytes = p.Model, ck.Config().Layers, ck.Config().Summary(job.ModelName()), p.DenseBytes
	if by, ok := s.Evaluator.(interface{ Placement() string }); ok {
		out.Model += ", by " + by.Placement()
	}
	out.SpaceText, out.Work = spaceText(space, job), workOf(r, ck.Config())
	out.Files, out.Machines = len(job.Files()), w.Machines()
	if p.Bank != nil {
		out.BankID, out.BankDir = p.BankID(), r.BankDir()
	}
	return out, nil
}

// spaceText returns a description of a space for users.
func spaceText(s *search.Space, job jobs.Run) string {
	levels := s.MostLevels()
	how := ""
	switch job.Space {
	case jobs.SpaceSparsity:
		how = " (" + job.SparsityMethod
		if job.SparsityPattern != "" {
			how += " " + job.SparsityPattern
		}
		how += ")"
	case jobs.SpaceQuant, jobs.SpaceJoint:
		how = fmt.Sprintf(" (%s, bits %v, group %d)", job.QuantMethod, job.Bits, job.Group)
		if job.Deployable != "" {
			how = fmt.Sprintf(" (%s, %s)", job.QuantMethod, strings.Join(space.Types(job), " "))
		}
		if imported := "imported: " + strings.Join(job.ImportNames(), " ") + ")"; job.ImportOnly {
			how = " (" + imported
		} else if len(job.Imports) > 0 {
			how = strings.TrimSuffix(how, ")") + "; " + imported
		}
	}
	text := fmt.Sprintf("%d units with up to %d levels each%s", len(s.Units), levels, how)
	if job.Target != "" {
		text += ", target " + job.Target
		// What exists of the fraction that was asked for.
		if target, err := search.ParseTarget(job.Target); err == nil {
			if some, err := s.RandomCandidates(target, 1, 0); err == nil && s.Removed(some[0]) != "" {
				text += ": " + s.Removed(some[0])
			}
		}
	}
	return text
}
