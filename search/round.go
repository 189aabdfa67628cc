package search

import (
	"fmt"
	"slices"
)

// round is a stage that is being scored: its trials and the results told so far.
type round struct {
	First      int         `json:"first"` // id of the first candidate; the others follow
	Windows    []int       `json:"windows"`
	Candidates []Candidate `json:"candidates"`
	Results    []*Result   `json:"results"` // null if not told yet
	Slope      bool        `json:"slope,omitempty"`
}

func newRound(first int, windows []int, candidates []Candidate) *round {
	return &round{First: first, Windows: windows, Candidates: candidates, Results: make([]*Result, len(candidates))}
}

// open returns the trials without a result.
func (r *round) open() []Trial {
	var out []Trial
	for i, c := range r.Candidates {
		if r.Results[i] == nil {
			out = append(out, Trial{ID: r.First + i, Candidate: c.Clone(), Windows: append([]int(nil), r.Windows...), Slope: r.Slope})
		}
	}
	return out
}

// tell stores results and reports whether the round is complete. If it returns an error, it has
// stored none. A nil round takes no results.
func (r *round) tell(results []Result) (complete bool, err error) {
	if r == nil {
		if len(results) == 0 {
			return false, nil
		}
		return false, fmt.Errorf("search: told a result for trial %d, no stage is open", results[0].ID)
	}
	given := make(map[int]bool, len(results))
	for _, res := range results {
		i := res.ID - r.First
		if i < 0 || i >= len(r.Candidates) {
			return false, fmt.Errorf("search: told a result for trial %d, the stage has trials %d to %d", res.ID, r.First, r.First+len(r.Candidates)-1)
		}
		if r.Results[i] != nil || given[res.ID] {
			return false, fmt.Errorf("search: told a second result for trial %d", res.ID)
		}
		given[res.ID] = true
	}
	for _, res := range results {
		if !res.ok() {
			res = Result{ID: res.ID, Failed: true} // JSON has no NaN
		}
		r.Results[res.ID-r.First] = &res
	}
	return !slices.Contains(r.Results, nil), nil
}

// slopeCost is the price of a slope relative to a score: a backward pass counts as two forward
// passes.
const slopeCost = 3

// tokens returns the number of tokens that scoring the round takes.
func (r *round) tokens(seqLen int) int64 {
	n := int64(len(r.Candidates)) * int64(len(r.Windows)) * int64(seqLen)
	if r.Slope {
		n *= slopeCost
	}
	return n
}

// check validates a round that was read from a state, which may have none.
func (r *round) check(s *Space, windows int) error {
	if r == nil {
		return nil
	}
	if len(r.Results) != len(r.Candidates) || len(r.Candidates) == 0 || r.First < 0 {
		return fmt.Errorf("search: state has a stage of %d candidates from %d on with %d results", len(r.Candidates), r.First, len(r.Results))
	}
	if err := s.checkAll(r.Candidates); err != nil {
		return err
	}
	if err := checkWindows(r.Windows, windows); err != nil {
		return err
	}
	for i, res := range r.Results {
		if res != nil && (res.ID != r.First+i || !res.Failed && !res.ok()) {
			return fmt.Errorf("search: state has result %d for trial %d", res.ID, r.First+i)
		}
	}
	if !slices.Contains(r.Results, nil) {
		return fmt.Errorf("search: state has a stage that is complete but not decided")
	}
	return nil
}

// checkWindows returns an error unless list has at least one index, all below windows and in
// ascending order.
func checkWindows(list []int, windows int) error {
	for i, w := range list {
		if w < 0 || w >= windows || i > 0 && w <= list[i-1] {
			return fmt.Errorf("search: state has window %d among %d of %d", w, len(list), windows)
		}
	}
	if len(list) == 0 {
		return fmt.Errorf("search: state has a stage without windows")
	}
	return nil
}
