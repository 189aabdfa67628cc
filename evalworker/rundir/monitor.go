package rundir

import (
	"cmp"
	"slices"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/search"
)

// Monitor follows the quality of a search for those who watch it. Every step scores on other
// windows, so its scores cannot be compared with earlier ones. Now and then a step therefore also
// scores an incumbent on windows that never change. The optimiser, the budget and the reports learn
// nothing of that.
type Monitor struct {
	Windows []int `json:"windows"` // indices in the search's part of the text
	Size    int64 `json:"size"`    // in bytes; of several incumbents, the nearest in size is scored
	Tokens  int64 `json:"tokens"`  // spent on these scores, with this step's
	// Candidate is scored with this step; empty: none is.
	Candidate search.Candidate `json:"candidate,omitempty"`
	// Best is the lowest KL, or NLL, before this step, in nats per token, 0 if there is none yet.
	// BestBytes is the size of its candidate.
	Best      float64 `json:"best,omitempty"`
	BestBytes int64   `json:"best_bytes,omitempty"`
}

// What monitoring costs.
const (
	monitorOne    = 256  // a score takes this part of the budget, in whole windows
	monitorTokens = 2048 // and no more than about so many tokens
	monitorAll    = 25   // all but one together take at most this part of what the search has spent
)

// Trials returns what the step scores for the monitor: one trial or none.
func (m Monitor) Trials() []search.Trial {
	if len(m.Candidate) == 0 {
		return nil
	}
	return []search.Trial{{ID: -1, Candidate: m.Candidate, Windows: m.Windows}}
}

// Observe returns the monitor of a step once it has the score of that step's candidate. A score
// that is missing, damaged or failed leaves the best as it was: a display must not end a run.
func (r *Run) Observe(m Monitor, part corpus.Windows) Monitor {
	for _, t := range m.Trials() {
		_, digest, err := r.Identify(t, part)
		if err != nil {
			continue
		}
		s, ok, _ := r.ReadScore(digest)
		if !ok || s.Failed != "" {
			continue
		}
		if loss, _ := r.Job.Goal().Loss(objective.Values(s.Means()), nil); m.BestBytes == 0 || loss < m.Best {
			m.Best, m.BestBytes = max(0, loss), r.Space.Bytes(t.Candidate)
		}
	}
	m.Candidate = nil
	return m
}

// Watch returns the monitor of the next step, with one of the incumbents to score if that is
// affordable when the search has spent so many tokens of its budget. The first call that scores one
// fixes the windows and the size: that of the job's last file, or of the incumbent in the middle.
func (r *Run) Watch(m Monitor, incumbents []search.Candidate, spent, budget int64) Monitor {
	seqLen := int64(r.Prepared.SeqLen)
	if len(incumbents) == 0 || r.Job.Measures() || budget < monitorAll*seqLen {
		return m
	}
	if m.Windows == nil {
		all := len(r.Prepared.Search)
		n := min(all, int(max(1, (min(budget/monitorOne, monitorTokens)+seqLen/2)/seqLen)))
		for i := range n { // spread over the text, which may be of several kinds
			m.Windows = append(m.Windows, i*all/n)
		}
		m.Size = r.Space.Bytes(incumbents[len(incumbents)/2])
		if sizes := r.Sizes(); len(sizes) > 0 {
			m.Size = int64(sizes[len(sizes)-1].Value)
		}
	}
	if m.Tokens*monitorAll > spent {
		return m
	}
	away := func(c search.Candidate) int64 { d := r.Space.Bytes(c) - m.Size; return max(d, -d) }
	m.Candidate = slices.MinFunc(incumbents, func(a, b search.Candidate) int { return cmp.Compare(away(a), away(b)) })
	m.Tokens += int64(len(m.Windows)) * seqLen
	return m
}
