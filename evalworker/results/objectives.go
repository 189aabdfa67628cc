package results

import (
	"slices"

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
	for _, name := range r.Job.FrontObjectives() {
		if objective.Fitness(name).Own() {
			list = append(list, frontObjective{objective.Objective{Name: name}, false})
		}
		for _, o := range slices.Concat(objective.Sizes(), objective.List(), []objective.Objective{objective.Error}) {
			if o.Name == name {
				list = append(list, frontObjective{o, slices.Contains(objective.Sizes(), o)})
			}
		}
	}
	return list
}

// NewArchive returns an archive whose front trades off the job's objectives. Unless the search
// goes by the task, only the final candidates answer it; until then KL stands for their error.
func NewArchive(r *rundir.Run) *search.Archive {
	var list []search.Objective
	for _, o := range objectivesOf(r) {
		list = append(list, func(e search.Evaluation) float64 {
			if o.Additive {
				return float64(r.Size(e.Candidate).Of(o.Objective))
			}
			if loss, ok := objective.Fitness(o.Name).Loss(e.Scores, e.Numbers); ok {
				return loss
			}
			return e.KL
		})
	}
	return search.NewArchive(list...)
}
