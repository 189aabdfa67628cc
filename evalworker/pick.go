package evalworker

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/price"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Pick picks the first answers of a search by gradients, the candidates with the least sums of
// costs, and writes them to first.json. Nothing is evaluated for them but, where a job gives a
// memory, the types of the cache that has a part of it. Calling it again changes nothing.
func (w *Workbench) Pick(ctx context.Context, in payload.PickInput, report Reporter) (payload.PickResult, error) {
	out := payload.PickResult{Ask: jobdir.First}
	r, err := rundir.OpenSearch(in.Folder)
	if err != nil {
		return out, err
	}
	if err := price.Tabulate(w.host, r); err != nil {
		return out, err
	}
	if err := price.SplitMemory(ctx, w.host, r, report); err != nil {
		return out, err
	}
	first, err := firstAnswers(r)
	if err != nil {
		return out, err
	}
	for _, c := range first {
		out.Answers = append(out.Answers, payload.FrontRow{ID: front.PointID(r.Space.Phenotype(c)), Bytes: r.Space.Bytes(c), Bits: r.Space.BitsPerWeight(c),
			Scores: objective.Scores[float64]{KL: r.Price(c)}})
	}
	a, err := r.ReadAsk(jobdir.First)
	if err != nil {
		return out, err
	}
	if out.Build, err = w.host.BlocksFor(r, a.Trials); err != nil {
		return out, err
	}
	if out.Build, err = w.host.SplitStored(r, out.Build); err != nil {
		return out, err
	}
	if r.Prepared.Evaluator == "" {
		out.RelayWorkers, err = w.host.RelayWorkers(r, out.Build)
	}
	return out, err
}

// firstAnswers returns the candidates in first.json. If there is no such file yet it writes one,
// with those that the costs of levels pick for the target, for each size that the job writes, or
// for the middle of the front.
func firstAnswers(r *rundir.Run) (first []search.Candidate, err error) {
	if a, err := r.ReadAsk(jobdir.First); err == nil {
		for _, t := range a.Trials {
			if err := r.Space.Check(t.Candidate); err != nil {
				return nil, fault.Mark(fault.ErrDamaged, fmt.Errorf("evalworker: %s: %w", jobdir.First, err))
			}
			first = append(first, t.Candidate)
		}
		return first, nil
	} else if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if first, err = r.Cheapest(); err != nil {
		return nil, err
	}
	a := rundir.Ask{Part: rundir.PartSearch}
	for i, c := range first {
		a.Trials = append(a.Trials, search.Trial{ID: i, Candidate: c})
	}
	return first, durable.PublishJSON(r.Folder, jobdir.First, a)
}
