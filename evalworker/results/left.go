package results

import (
	"errors"
	"io/fs"
	"slices"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/workflows/payload"
)

// LeftOut returns the number of baselines that the step Compare would add to a run.
func LeftOut(folder string) (n int, err error) {
	result, err := front.Read(folder)
	if err != nil || result.Partial {
		return 0, err
	}
	r, err := rundir.Open(folder)
	if err != nil {
		return 0, err
	}
	left, err := ReadFinal(r, jobdir.Left)
	if errors.Is(err, fs.ErrNotExist) { // runs of earlier versions left nothing out
		return 0, nil
	}
	for _, t := range left.Trials {
		phenotype := r.Phenotype(t.Candidate)
		if !slices.ContainsFunc(result.Baselines, func(b front.Baseline) bool { return b.Levels == phenotype }) {
			n++
		}
	}
	return n, err
}

// AddLeft adds the baselines that have been measured since a run has ended to its front, and writes
// its report again.
func AddLeft(folder string, result front.Front) error {
	r, err := rundir.OpenSearch(folder)
	if err != nil {
		return err
	}
	rep, err := newReportBuilder(r, payload.ReportInput{Stopped: true}, jobdir.Final, jobdir.Left)
	if err != nil {
		return err
	}
	unmeasured := func(b front.Baseline) bool { return b.HeldOut == nil }
	all := slices.DeleteFunc(rep.baselines(), unmeasured)
	if len(all) == len(slices.DeleteFunc(slices.Clone(result.Baselines), unmeasured)) {
		return nil
	}
	result.Baselines = all
	for i, p := range result.Points {
		if p.HeldOut != nil && p.Uniform == nil {
			result.Points[i].Uniform = rep.gain(p.ID, rep.final[p.Levels])
		}
	}
	if err := rep.writeConfigs(front.Front{Baselines: all}); err != nil {
		return err
	}
	if err := result.Write(folder); err != nil {
		return err
	}
	return writeHTML(r, result)
}
