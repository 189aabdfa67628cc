package evalworker

import (
	"context"

	"github.com/paretopress/paretopress/evalworker/inputs"
	"github.com/paretopress/paretopress/evalworker/price"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/survey"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/report"
	"github.com/paretopress/paretopress/space"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Survey prices levels on every kind of module, from gradients as a search does, without evaluating
// a candidate. The folder has the job of a quant space, whose bank takes the levels. These must say
// how weights are stored, and not narrow a module; by default they are that space's levels, the
// integers that vLLM loads and all types of ggml. Survey looks at the given number of blocks,
// spread over the model, or at all if there are fewer.
func (w *Workbench) Survey(ctx context.Context, folder string, levels []level.Level, blocks int, reporter func(activity string) Reporter) (*report.Survey, error) {
	r, c, err := w.openSurvey(ctx, folder, levels, blocks, reporter("prepare"))
	if err != nil {
		return nil, err
	}
	need, _ := space.InBank(r.Space, r.Levels, r.Job)
	ranges, err := w.host.BlocksLacking(r, need, c)
	if err != nil {
		return nil, err
	}
	for _, part := range ranges {
		if _, err := w.buildNeeded(ctx, r, need, payload.BuildLevelsInput{From: part[0], To: part[1]}, reporter("bank")); err != nil {
			return nil, err
		}
	}
	if ranges, err = price.Missing(w.host, r); err != nil {
		return nil, err
	}
	for _, part := range ranges {
		if _, err := price.Measure(ctx, w.host, r, part[0], part[1], reporter("costs")); err != nil {
			return nil, err
		}
	}
	table, err := price.Table(w.host, r)
	if err != nil {
		return nil, err
	}
	return &report.Survey{Model: r.Job.ModelName(), Kinds: survey.Kinds(c, r.Space, table.Costs())}, nil
}

// openSurvey opens the job of a folder as a run whose units have the levels of a survey. The units
// may have levels of equal size, so their space is none that can be searched.
func (w *Workbench) openSurvey(ctx context.Context, folder string, levels []level.Level, blocks int, report Reporter) (*rundir.Run, model.Config, error) {
	o, err := inputs.Open(ctx, w.host, folder, report)
	if err != nil {
		return nil, model.Config{}, err
	}
	defer w.host.Pool.Release(o.Slot)
	if len(levels) == 0 {
		if levels, err = survey.DefaultLevels(o.Job); err != nil {
			return nil, model.Config{}, fault.Mark(fault.ErrJob, err)
		}
	}
	c := o.Slot.Checkpoint.Config()
	r, err := rundir.New(folder, o.Job, survey.Space(c, levels, blocks))
	if err != nil {
		return nil, c, err
	}
	if len(r.Space.Units) == 0 {
		return nil, c, fault.Job("--levels: none of them fits a module of the model")
	}
	r.Prepared = o.Pins(r.Space)
	r.Prepared.Bank = o.BankHeader(min(level.EditionFor(levels), inputs.Edition(o.Job, c)), levels)
	return r, c, r.Pin(o.Split, nil)
}
