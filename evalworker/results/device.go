package results

import (
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/search"
)

// onDevice adds to the front of a run with a device how fast the original is, and to each file how
// it is split between card and CPU and what its speed has cost.
func (p *reportBuilder) onDevice(f *front.Front) error {
	clock := p.run.Clock
	f.Original = new(clock.Original())
	for i, file := range f.Files {
		if point, err := f.Lookup(file.ID); err == nil {
			f.Files[i].Split = clock.Split(p.candidates[point.Levels]).Flags(clock.Reads.Blocks)
		}
	}
	if p.run.Job.Speed == 0 || p.run.Costs == nil {
		return nil
	}
	r, err := rundir.OpenSearch(p.run.Folder) // without the levels of baselines, which have no prices
	for i := 0; err == nil && i < len(f.Files); i++ {
		f.Files[i].SpeedCost, err = speedCost(r, f.Files[i])
	}
	return err
}

// speedCost returns [front.File.SpeedCost].
func speedCost(r *rundir.Run, file front.File) (float64, error) {
	job, costs := r.SearchJob(), r.Costs.Costs()
	if bytes, err := search.ParseSize(file.Size); err == nil && job.Target.Kind == "" {
		job.Target = search.Target{Kind: search.TargetSize, Value: float64(bytes)}
	}
	price := func(limit int64) (float64, error) {
		c, err := r.Space.CheapestWithin(job.Target, costs, search.Pace{Times: job.Pace.Times, Limit: limit})
		return r.Price(c), err
	}
	best, err := price(0)
	if err != nil || best <= 0 {
		return 0, err
	}
	fast, err := price(job.Pace.Limit)
	return fast / best, err
}
