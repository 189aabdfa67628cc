package resolve

import (
	"cmp"
	"context"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/forecast"
	"github.com/paretopress/paretopress/evalworker/refine"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/space"
)

// MeasuredParameters is the size of the largest model that a dry run reads and times. A larger one
// would take more than a few seconds, and its shapes give as good an estimate.
const MeasuredParameters = 500e6

// Estimate is what a run will need on this machine.
type Estimate struct {
	forecast.Forecast
	Shapes   forecast.Outlook // what the model's shapes predict; zero if llama.cpp evaluates it
	Measured bool             // The times were measured on the model, not derived from its shapes.
	Sizes    SizeCheck
	Unfit    error // why the run would be refused, or nil

	Model    *model.Checkpoint // It is nil if the weights are not downloaded.
	Download int64             // the size of such weights in bytes
}

// Estimate forecasts a run that was planned as a dry run, and fills in the plan's search space.
func (rs *Resolver) Estimate(ctx context.Context, p *RunPlan) (e Estimate, err error) {
	if rs.Ahead == nil {
		e.Model, err = rs.OpenAny(ctx, p.Job.Model)
	}
	if u := rs.Ahead; u != nil { // also for a run that has begun, whose model has left the cache
		o := rs.Outlook(p.Job, u.Config)
		e = Estimate{Forecast: o.Initial(), Shapes: o, Download: u.Bytes, Sizes: FitsAhead(p.Job, u.Config, u.Bytes)}
		e.Sizes.Files = o.Output()
		e.Unfit = cmp.Or(p.refusal(e.Sizes), rs.CheckAhead(p.Job, u, o))
		return e, nil
	}
	if err != nil {
		return e, err
	}
	if err := rs.CheckLlama(ctx, p.Job, e.Model); err != nil {
		return e, err
	}
	if !p.Exists {
		e.Sizes = CheckSizes(p.Job, e.Model, p.Searched.Space)
	} else if p.Searched.Space, p.Searched.Target, err = space.Of(e.Model, p.Job); err != nil {
		return e, err
	}
	c := e.Model.Config()
	if evaluator.InEngine(c) && p.Job.Evaluator != jobs.EvaluatorLlama {
		e.Shapes = rs.Outlook(p.Job, c)
	}
	e.Measured = e.Shapes.Levels == 0 || c.Parameters() <= MeasuredParameters
	if !e.Measured {
		e.Forecast = e.Shapes.Forecast(p.Job, p.Searched.Space)
		if e.Refine > 0 {
			e.DiskMost += refine.DiskBytes(c, p.Job.RefineTokens()) + e.Sizes.Files
		}
	} else if e.Forecast, err = rs.Forecast(ctx, *p); err != nil {
		return e, err
	}
	if p.Quick {
		e.Search, e.Refine, e.HeldOut = 0, 0, 0
	}
	e.Unfit = cmp.Or(p.refusal(e.Sizes), CheckDisks(p.Job.Bank, e.Disk, p.Folder, e.Sizes.Files),
		p.checkFileSize(e.Sizes.Largest))
	return e, nil
}

// WithFiles returns the forecast with the output files included in its disk space. A forecast
// by itself leaves them out, because they may be on another disk.
func (e Estimate) WithFiles() forecast.Forecast {
	f := e.Forecast
	f.Disk += e.Sizes.Files
	f.DiskMost += e.Sizes.Files
	return f
}

// refusal returns why the run's sizes keep it from starting, or nil.
func (p RunPlan) refusal(sizes SizeCheck) error {
	if p.Force {
		return nil
	}
	return sizes.Pointless
}
