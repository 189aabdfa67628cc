package results

import (
	"slices"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/report"
)

// AddSelection sets the generation of each trial of a run's page, and whether it survived. It
// restores the search at every step of the log, which is why [ReadPage] does not do it. A step that
// is missing or damaged is an error.
func AddSelection(folder string, trials []report.Trial) error {
	if len(trials) == 0 {
		return nil
	}
	r, err := rundir.OpenSearch(folder)
	if err != nil {
		return err
	}
	part, err := r.Windows(rundir.PartSearch)
	if err != nil {
		return err
	}
	for generation := 0; len(trials) > 0; {
		step := ofStep(trials, trials[0].Step)
		trials = trials[len(step):]
		optimizer, _, err := r.OptimizerAfter(step[0].Step, part)
		if err != nil {
			return err
		}
		after, kept := optimizer.Progress(), map[string]bool{}
		for _, c := range after.Incumbents {
			kept[front.PointID(r.Space.Phenotype(c))] = true
		}
		if after.Generation == generation {
			for _, t := range ofStep(trials, step[0].Step+1) {
				kept[t.ID] = true
			}
		}
		for i, t := range step {
			step[i].Selection = &report.Selection{Generation: generation, Survivor: kept[t.ID]}
		}
		generation = after.Generation
	}
	return nil
}

// ofStep returns the trials of a step that a list begins with.
func ofStep(trials []report.Trial, step int) []report.Trial {
	if end := slices.IndexFunc(trials, func(t report.Trial) bool { return t.Step != step }); end >= 0 {
		return trials[:end]
	}
	return trials
}
