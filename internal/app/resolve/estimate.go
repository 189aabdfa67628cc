package resolve

import (
	"cmp"
	"context"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/forecast"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/space"
)

// MeasuredParameters is the size of the largest model that a dry run reads and times. A larger one
// would take more than a few seconds, and its shapes give as good an estimate.
const MeasuredParameters = 500e6

// Estimate is what a run will need on this machine.
type Estimate struct {
	forecast.Forecast
	Download, Memory int64 // in bytes; Memory is 0 if it is not known
	Measured         bool  // The times were measured on the model, not derived from its shapes.
}

// Estimate forecasts a run that was planned as a dry run. If the run would be refused, it returns
// the reason along with the estimate.
func (rs *Resolver) Estimate(ctx context.Context, p RunPlan) (e Estimate, err error) {
	ck, err := rs.OpenAny(ctx, p.Job.Model)
	if u := rs.Ahead; u != nil {
		o := rs.Outlook(p.Job, u.Config)
		e.Text, e.Levels, e.Disk, e.DiskMost = o.Text, o.Levels, o.Inputs+o.Files, o.Inputs+o.Files
		e.Download, e.Memory = u.Bytes, o.Memory
		return e, cmp.Or(p.refusal(FitsAhead(p.Job, u.Config, u.Bytes)), rs.CheckAhead(p.Job, u, o))
	}
	if err != nil {
		return e, err
	}
	if err := rs.CheckLlama(ctx, p.Job, ck); err != nil {
		return e, err
	}
	var sizes SizeCheck
	if !p.Exists {
		sizes = CheckSizes(p.Job, ck, p.Searched.Space)
	} else if p.Searched.Space, p.Searched.Target, err = space.Of(ck, p.Job); err != nil {
		return e, err
	}
	var shapes forecast.Outlook
	if evaluator.InEngine(ck.Config()) && p.Job.Evaluator != jobs.EvaluatorLlama {
		shapes = rs.Outlook(p.Job, ck.Config())
	}
	e.Memory = shapes.Memory
	e.Measured = shapes.Levels == 0 || ck.Config().Parameters() <= MeasuredParameters
	if !e.Measured {
		e.Forecast = shapes.Forecast(p.Job, p.Searched.Space)
	} else if e.Forecast, err = rs.Forecast(ctx, p); err != nil {
		return e, err
	}
	noRoom := CheckDisks(p.Job.Bank, e.Disk, p.Folder, sizes.Files)
	e.Disk += sizes.Files
	e.DiskMost += sizes.Files
	return e, cmp.Or(p.refusal(sizes), noRoom)
}

// refusal returns why the run's sizes keep it from starting, or nil.
func (p RunPlan) refusal(sizes SizeCheck) error {
	if p.Force {
		return nil
	}
	return sizes.Pointless
}
