package results

import (
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/search"
)

// frontObjective is an objective of a job's front.
type frontObjective struct {
	objective.Objective
	Additive bool // it follows from the levels and has no error
}

// objectivesOf returns the objectives of the job's front.
func objectivesOf(r *rundir.Run) (list []frontObjective) {
	names := r.Job.Objectives
	if len(names) == 0 {
		names = []string{objective.Bytes.Name, objective.KL.Name}
	}
	for _, name := range names {
		for _, o := range objective.Sizes() {
			if o.Name == name {
				list = append(list, frontObjective{o, true})
			}
		}
		for _, o := range append(objective.List(), objective.Error) {
			if o.Name == name {
				list = append(list, frontObjective{o, false})
			}
		}
	}
	return list
}

// NewArchive returns an archive whose front trades off the job's objectives. Only the final
// candidates answer the task; until then KL stands for their error.
func NewArchive(r *rundir.Run) *search.Archive {
	var list []search.Objective
	for _, o := range objectivesOf(r) {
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
