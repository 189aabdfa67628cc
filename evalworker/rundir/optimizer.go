package rundir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/search"
)

// SearchJob returns the job of the search.
func (r *Run) SearchJob() search.Job {
	text := cmp.Or(r.Prepared.Target, r.Job.Target)
	target, err := search.ParseTarget(text)
	if err != nil {
		panic("evalworker: a validated job has target " + text)
	}
	job := search.Job{
		Space: r.Space, Table: r.Costs, Target: target, Sizes: r.Sizes(), Seed: r.Job.Seed, Budget: r.Job.Budget,
		SeqLen: r.Prepared.SeqLen, Windows: len(r.Prepared.Search), Settings: r.Job.Evolution(), Fixed: r.Job.Measures(),
	}
	if r.Clock != nil {
		job.Pace = r.pace(target)
	}
	if r.Job.Schedule == jobs.SchedulePublished {
		// The number of sub-blocks of a type, and how many of them to drop. Only the drop space
		// needs these.
		units := len(r.Space.Units) / 2
		s, err := search.PublishedSchedule(r.Space.Kind, r.Prepared.SeqLen, units, int(math.Round(target.Value*float64(units))))
		if err != nil {
			panic("evalworker: a validated job has no published schedule: " + err.Error())
		}
		job.Schedule = &s
	}
	return job
}

// Sizes returns the sizes of the files that the job wants, as targets.
func (r *Run) Sizes() (targets []search.Target) {
	for _, text := range r.Job.Sizes {
		bytes, err := search.ParseSize(text)
		if err != nil {
			panic("evalworker: a validated job has size " + text)
		}
		targets = append(targets, search.Target{Kind: search.TargetSize, Value: float64(bytes)})
	}
	return targets
}

// Targets returns the job's sizes and the target of its search, as far as it has these.
func (r *Run) Targets() []search.Target {
	targets := r.Sizes()
	if t := r.SearchJob().Target; t != (search.Target{}) {
		targets = append(targets, t)
	}
	return targets
}

// CheckSearch returns an error if the search cannot begin. A search by gradients begins only when
// the bank is complete, and has no other conditions than a valid space and target.
func (r *Run) CheckSearch() error {
	for _, t := range r.Sizes() {
		if err := r.Space.CheckTarget(t); err != nil {
			return err
		}
	}
	if r.Job.Method == jobs.MethodGuided || slices.Contains(search.Registered(), r.Job.Method) { // which expect a table
		return nil
	}
	_, err := search.New(r.Job.Method, r.SearchJob())
	return err
}

// Plan returns what the search will do if it begins with the job as it is; nil unless it is
// evolutionary.
func (r *Run) Plan() (*search.Plan, error) { return search.PlanOf(r.Job.Method, r.SearchJob()) }

// NotePlan writes the plan of a search that has not begun into the run folder.
func (r *Run) NotePlan() error {
	p, err := r.Plan()
	if p == nil {
		return err
	}
	return durable.Write(filepath.Join(r.Folder, jobdir.Schedule), durable.EncodeJSON(p))
}

// OptimizerAfter returns the optimiser that has been told the scores of a step, and the step; below
// 0 it is the optimiser before the first step.
func (r *Run) OptimizerAfter(n int, part corpus.Windows) (o search.Optimizer, last ScoredStep, err error) {
	if n < 0 {
		o, err = r.begin()
		return o, last, err
	}
	if last, err = r.ReadScoredStep(n, part); err != nil {
		return nil, last, err
	}
	if o, err = r.Restore(last.LogEntry); err != nil {
		return nil, last, err
	}
	if err := o.Tell(last.results(r.Job.Goal())); err != nil {
		return nil, last, fault.Mark(fault.ErrDamaged, fmt.Errorf("evalworker: %s: %w", StepFile(n), err))
	}
	return o, last, nil
}

// begin starts the optimiser, or restores its initial state from the log. The job's budget may have
// been raised since then, but the schedule of a search always follows from its first budget.
func (r *Run) begin() (search.Optimizer, error) {
	first, err := r.ReadStep(0)
	if errors.Is(err, fs.ErrNotExist) {
		o, err := newOptimizer(r.Job.Method, r.SearchJob())
		return o, fault.Mark(fault.ErrJob, err)
	}
	if err != nil {
		return nil, err
	}
	return r.Restore(first)
}

// Restore returns the optimiser in the state that a step of the log holds.
func (r *Run) Restore(s LogEntry) (search.Optimizer, error) {
	o, err := search.Restore(r.Space, r.Costs, s.State)
	if err != nil {
		return nil, fault.Mark(fault.ErrDamaged, fmt.Errorf("evalworker: %s: %w", StepFile(s.Step), err))
	}
	return o, nil
}

// Cheapest returns the first answers by the run's table of costs.
func (r *Run) Cheapest() ([]search.Candidate, error) {
	o, err := newOptimizer(r.Job.Method, r.SearchJob())
	if err != nil {
		return nil, fault.Mark(fault.ErrJob, err)
	}
	first := o.Progress().Incumbents
	switch n := len(r.Job.Sizes); {
	case n > 0: // which come last
		return first[len(first)-n:], nil
	case r.Job.Target == "":
		return first[len(first)/2:][:1], nil
	}
	return first, nil
}
