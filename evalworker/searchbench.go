package evalworker

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/workflows/payload"
)

// SearchPoint is the answer of a search after it has spent some tokens.
type SearchPoint struct {
	Tokens  int64   `json:"tokens"`  // spent
	Seconds float64 `json:"seconds"` // since the search began
	Bytes   int64   `json:"bytes"`

	objective.Scores[objective.Mean] // on held-out text
}

// BenchSearch runs the search of a job with a target, and returns its answers after it has spent
// the given numbers of tokens, which ascend, scored on up to HeldOutRow windows of held-out text.
// The answers before the first of them and at the end are included; baseline is the uniform
// candidate. It does not take the time that the bank needs as the search's.
func BenchSearch(ctx context.Context, folder string, marks []int64, heldOut int, o Options, report func(activity string, p payload.Progress)) (points []SearchPoint, baseline SearchPoint, err error) {
	w := NewWorkbench(o)
	defer w.Close() // all results are stored already
	l := &local{bench: w, folder: folder, report: report}
	at, err := l.prepare(ctx)
	if err != nil {
		return nil, baseline, err
	}
	var r *rundir.Run
	var answers []search.Candidate
	began, next := time.Now(), 0
	_, err = l.search(ctx, at, marks[len(marks)-1], func(step int, adv payload.AdvanceResult) error {
		reached := next < len(marks) && adv.Tokens >= marks[next]
		if !adv.Done && (step < 0 || len(answers) > 0 && !reached) {
			return nil
		}
		if r, err = rundir.OpenSearch(folder); err != nil {
			return err
		}
		part, err := r.Windows(rundir.PartSearch)
		if err != nil {
			return err
		}
		optimizer, _, err := r.OptimizerAfter(step, part)
		if err != nil {
			return err
		}
		c := optimizer.Progress().Incumbents[0]
		answers = append(answers, c)
		points = append(points, SearchPoint{Tokens: adv.Tokens, Seconds: time.Since(began).Seconds(), Bytes: r.Space.Bytes(c)})
		for next < len(marks) && adv.Tokens >= marks[next] {
			next++
		}
		return nil
	})
	if err != nil {
		return nil, baseline, err
	}
	uniform := r.Space.Uniform(answers[0])
	scores, err := l.scoreHeldOut(ctx, r, append(answers, uniform), heldOut)
	if err != nil {
		return nil, baseline, err
	}
	for i := range points {
		points[i].Scores = scores[i]
	}
	return points, SearchPoint{Bytes: r.Space.Bytes(uniform), Scores: scores[len(answers)]}, nil
}

// scoreHeldOut scores candidates on windows spread over the held-out text.
func (l *local) scoreHeldOut(ctx context.Context, r *rundir.Run, candidates []search.Candidate, windows int) ([]objective.Scores[objective.Mean], error) {
	part, err := r.Windows(rundir.PartHeldOut)
	if err != nil {
		return nil, err
	}
	all := rundir.Ask{Part: rundir.PartHeldOut}
	list := part.Spread(windows)
	for i, c := range candidates {
		all.Trials = append(all.Trials, search.Trial{ID: i, Candidate: c, Windows: list})
	}
	if err := durable.Write(filepath.Join(r.Folder, jobdir.Curve), durable.EncodeJSON(all)); err != nil {
		return nil, err
	}
	missing, err := l.bench.host.BlocksFor(r, all.Trials)
	if err != nil {
		return nil, err
	}
	if err := l.build(ctx, missing, payload.BuildLevelsInput{Ask: jobdir.Curve}); err != nil {
		return nil, err
	}
	if err := l.evaluate(ctx, jobdir.Curve, [][2]int{{0, len(all.Trials)}}); err != nil {
		return nil, err
	}
	out := make([]objective.Scores[objective.Mean], len(all.Trials))
	for i, t := range all.Trials {
		_, digest, err := r.Identify(t, part)
		if err != nil {
			return nil, err
		}
		s, ok, err := r.ReadScore(digest)
		if err != nil {
			return nil, err
		}
		if !ok {
			return nil, fmt.Errorf("evalworker: candidate %d of %s has no score", i, jobdir.Curve)
		}
		out[i] = s.Means()
	}
	return out, nil
}
