package rundir

import (
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/search"
)

// Size returns what a candidate costs without evaluating it.
func (r *Run) Size(c search.Candidate) objective.Size {
	s := objective.Size{Bytes: r.Space.Bytes(c), Times: r.times.Of(c)}
	for u, i := range c {
		if !r.Space.Active(c, u) {
			continue
		}
		unit, l := &r.Space.Units[u], r.Levels[u][i]
		weights := unit.Params
		if l.Narrower() {
			weights = unit.Levels[i].Bytes / level.DenseBytes // the weights that are left
		}
		s.MACs += l.MACs(weights)
	}
	return s
}

// Objective is an objective of a job's front.
type Objective struct {
	objective.Objective
	Additive bool // it follows from the levels and has no error
}

// Objectives returns the objectives of the job's front.
func (r *Run) Objectives() (list []Objective) {
	names := r.Job.Objectives
	if len(names) == 0 {
		names = []string{objective.Bytes.Name, objective.KL.Name}
	}
	for _, name := range names {
		for _, o := range objective.Sizes() {
			if o.Name == name {
				list = append(list, Objective{o, true})
			}
		}
		for _, o := range append(objective.List(), objective.Error) {
			if o.Name == name {
				list = append(list, Objective{o, false})
			}
		}
	}
	return list
}

// NewArchive returns an archive whose front trades off the job's objectives. Only the final
// candidates answer the task; until then KL stands for their error.
func (r *Run) NewArchive() *search.Archive {
	var list []search.Objective
	for _, o := range r.Objectives() {
		list = append(list, func(e search.Evaluation) float64 {
			if o.Additive {
				return float64(r.Size(e.Candidate).Of(o.Objective))
			}
			if o.Objective == objective.Error {
				return e.KL
			}
			return *e.Of(o.Objective)
		})
	}
	return search.NewArchive(list...)
}
