package rundir

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/evalworker/speed"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/search"
)

// SetReads gives a run whose job has a device its clock, from what a token reads of each unit.
func (r *Run) SetReads(reads speed.Reads) error {
	d, err := r.Job.DeviceTable()
	if err != nil {
		return fault.Mark(fault.ErrJob, err)
	}
	if len(reads.Units) != len(r.Levels) || len(reads.Places) != len(r.Levels) {
		return fault.Mark(fault.ErrDamaged, fmt.Errorf("evalworker: %s does not have the %d units of the space", jobdir.Speed, len(r.Levels)))
	}
	r.Clock = &speed.Clock{Device: d, Reads: reads, Space: r.Space, Levels: r.Levels}
	if r.Job.Memory == "" || r.Job.Target == "" {
		return nil
	}
	shares, err := jobs.ReadShares(r.Folder)
	r.SetShares(shares)
	return err
}

// SetShares tells the clock of a run, if it has one, about the cache.
func (r *Run) SetShares(s *jobs.Shares) {
	if r.Clock != nil && s != nil {
		r.Clock.Cache = speed.Cache{Keys: s.Keys, Values: s.Values, Numbers: s.CacheReads, Bytes: s.CacheBytes + s.ComputeBytes}
	}
}

// pace returns the times for the search of a target. The run must have a clock.
func (r *Run) pace(target search.Target) *search.Pace {
	if sizes := r.Sizes(); len(sizes) > 0 {
		target = slices.MaxFunc(sizes, func(a, b search.Target) int { return cmp.Compare(a.Value, b.Value) })
	}
	pace, _ := r.Clock.Pace(r.BytesOf(target), r.Job.Speed)
	pace.Front = slices.Contains(r.Job.Objectives, objective.Decode.Name)
	if !r.Job.OnDevice() {
		pace.Tie = anyTie
	}
	return &pace
}

// anyTie is [search.Pace.Tie] for a job that has not asked for speed. Other texts show more of a
// difference than the prices do: for SmolLM2-135M in 75 MB, 3 % of the price were 15 % of the KL on
// documentation, and 1 % were 7 %, with more than half of the speed gained.
const anyTie = 0.01

// BytesOf returns about how many bytes a target of a size or of bits allows, and 0 for others.
func (r *Run) BytesOf(t search.Target) (bytes float64) {
	switch t.Kind {
	case search.TargetSize:
		return t.Value
	case search.TargetBits:
		for _, unit := range r.Space.Units {
			bytes += float64(t.Value / 8 * float64(unit.Params))
		}
	}
	return bytes
}

// timesOf returns the times of a candidate that results show, or none.
func (r *Run) timesOf(c search.Candidate) objective.Times {
	if r.Clock != nil && r.Job.OnDevice() {
		return r.Clock.Of(c)
	}
	return r.times.OfIn(r.Space, c)
}
