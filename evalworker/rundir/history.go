package rundir

import (
	"errors"
	"fmt"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/search"
)

// ScoredStep is a step of the log with the scores of all its trials.
type ScoredStep struct {
	LogEntry
	Scored      []ScoredTrial       // in the order of Trials
	Evaluations []search.Evaluation // the same, in the form that an archive takes
}

// ScoredTrial is a trial with its score.
type ScoredTrial struct {
	search.Trial
	Phenotype string // see [Run.Phenotype]
	Score     Score
}

// ErrNoScore means that a candidate of a step has not been scored yet.
var ErrNoScore = errors.New("no score")

// ReadScoredStep reads a step and the scores of all its trials. part holds the search windows. If a
// trial has no score yet, the error matches [ErrNoScore].
func (r *Run) ReadScoredStep(n int, part corpus.Windows) (st ScoredStep, err error) {
	if st.LogEntry, err = r.ReadStep(n); err != nil {
		return st, err
	}
	for i, t := range st.Trials {
		phenotype, digest, err := r.Identify(t, part)
		if err != nil {
			return st, err
		}
		s, ok, err := r.ReadScore(digest)
		if err != nil {
			return st, err
		}
		if !ok {
			return st, fmt.Errorf("evalworker: candidate %d of step %d has %w", i, n, ErrNoScore)
		}
		e := search.Evaluation{Candidate: t.Candidate, Digest: phenotype, Bytes: r.Space.Bytes(t.Candidate), Failed: s.Failed != ""}
		if !e.Failed {
			e.Scores, e.Numbers, e.Tokens = objective.Values(s.Means()), s.Numbers, s.Total()
		}
		st.Scored, st.Evaluations = append(st.Scored, ScoredTrial{t, phenotype, s}), append(st.Evaluations, e)
	}
	return st, nil
}

// results returns the scores of a step in the form that the optimiser takes.
func (st ScoredStep) results(f objective.Fitness) []search.Result {
	list := make([]search.Result, len(st.Scored))
	for i, t := range st.Scored {
		list[i] = search.Result{ID: t.ID, Failed: t.Score.Failed != ""}
		if !list[i].Failed {
			list[i].Scores, list[i].Slope = objective.Values(t.Score.Means()), t.Score.Slope
		}
		if loss, ok := f.Loss(list[i].Scores, t.Score.Numbers); ok && f != "" && !list[i].Failed {
			list[i].Fitness = &loss
		}
	}
	return list
}
