package evalworker

import (
	"context"

	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Finalists writes the final ask, the models to measure on held-out text, as [results.Choose] does,
// and divides it into batches.
func (w *Workbench) Finalists(ctx context.Context, in payload.FinalistsInput, report Reporter) (payload.FinalistsResult, error) {
	r, err := rundir.OpenSearch(in.Folder)
	if err != nil {
		return payload.FinalistsResult{}, err
	}
	part, err := r.Windows(rundir.PartSearch)
	if err != nil {
		return payload.FinalistsResult{}, err
	}
	optimizer, last, err := r.OptimizerAfter(in.Step, part)
	if err != nil {
		return payload.FinalistsResult{}, err
	}
	archive := results.NewArchive(r)
	if in.Step >= 0 {
		if archive, err = w.history(r, last, part); err != nil {
			return payload.FinalistsResult{}, err
		}
	}
	trials, groups, err := results.Choose(ctx, w.host, r, in.Step, archive, optimizer.Progress(), part, report)
	if err != nil {
		return payload.FinalistsResult{}, err
	}
	out := payload.FinalistsResult{Ask: jobdir.Final, Candidates: len(trials)}
	if !in.Groups { // the workflow knows none
		groups = []int{len(trials)}
	}
	from := 0
	for _, n := range groups {
		g, err := w.group(r, trials, from, from+n, medianTokenSeconds(last))
		if err != nil {
			return out, err
		}
		if from == 0 {
			out.Batches, out.Build = g.Batches, g.Build
		} else {
			out.Later = append(out.Later, g)
		}
		from += n
	}
	out.Work, err = w.workOfGroups(r, out.Groups())
	return out, err
}

// group returns the batches of the trials [from,to) of an ask, and the blocks in which they lack
// levels. seconds is the time per token, 0 if it is not known.
func (w *Workbench) group(r *rundir.Run, trials []search.Trial, from, to int, seconds float64) (g payload.FinalistsGroup, err error) {
	g.Candidates = [2]int{from, to}
	for _, b := range batches(r, trials[from:to], seconds, w.host.Workers(r)) {
		g.Batches = append(g.Batches, [2]int{from + b[0], from + b[1]})
	}
	g.Build, err = w.host.BlocksFor(r, trials[from:to])
	return g, err
}
