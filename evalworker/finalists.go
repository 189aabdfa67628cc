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
	return w.grouped(r, trials, groups, medianTokenSeconds(last), in.Groups)
}

// grouped returns how the trials of the final ask are to be measured. groups has the size of
// each group; apart is false for a workflow that knows no groups.
func (w *Workbench) grouped(r *rundir.Run, trials []search.Trial, groups []int, secondsPerToken float64, apart bool) (payload.FinalistsResult, error) {
	out := payload.FinalistsResult{Ask: jobdir.Final, Candidates: len(trials)}
	if !apart {
		groups = []int{len(trials)}
	}
	from := 0
	for _, n := range groups {
		g := payload.FinalistsGroup{Candidates: [2]int{from, from + n}, Batches: batches(r, trials[from:from+n], secondsPerToken, w.host.Workers(r))}
		for i := range g.Batches {
			g.Batches[i][0] += from
			g.Batches[i][1] += from
		}
		var err error
		if g.Build, err = w.host.BlocksFor(r, trials[from:from+n]); err != nil {
			return out, err
		}
		if from == 0 {
			out.Batches, out.Build = g.Batches, g.Build
		} else {
			out.Later = append(out.Later, g)
		}
		from += n
	}
	return out, nil
}
