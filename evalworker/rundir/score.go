package rundir

import (
	"slices"
	"time"

	"gonum.org/v1/gonum/floats"

	"github.com/paretopress/paretopress/objective"
)

// Score is an evaluation of a candidate: the content of a file in scores/. Windows, Tokens and Sums
// follow from the inputs that the digest covers, bit for bit, wherever they are computed. The
// fields from Seconds on say how fast, where and when, and reports do not use them.
type Score struct {
	Digest  string `json:"digest"`           // see [Run.Identify]; also the file's name
	Windows []int  `json:"windows"`          // numbers of the windows in their text
	Tokens  []int  `json:"tokens,omitempty"` // scored positions of each window

	objective.Sums // over the positions of each window

	// Positions is set for scores on held-out text.
	Positions *objective.Positions `json:"positions,omitempty"`

	// Numbers is set if the job's fitness is a task's or a command's. A command may print others
	// when it is run again.
	Numbers objective.Numbers `json:"numbers,omitempty"`

	Slope [][]float32 `json:"slope,omitempty"` // see [search.Result], if it was asked for

	Failed string `json:"failed,omitempty"` // why the candidate has no scores

	Seconds float64   `json:"seconds"` // time of the evaluation, without loading the model and its levels
	Host    string    `json:"host"`
	Kernel  string    `json:"kernel"` // kernel variant that computed it; fast numerics depend on it
	When    time.Time `json:"when"`
}

// Total returns the number of scored positions.
func (s Score) Total() int64 {
	var n int64
	for _, t := range s.Tokens {
		n += int64(t)
	}
	return n
}

// Has reports whether the score has values for exactly n windows.
func (s Score) Has(n int) bool {
	sums := s.Scores()
	for _, o := range objective.List() {
		if len(*sums.Of(o)) != n {
			return false
		}
	}
	return len(s.Tokens) == n
}

// Means returns the mean scores over all windows.
func (s Score) Means() objective.Scores[objective.Mean] {
	return objective.Map(s.Scores(), func(sums []float64) objective.Mean { return objective.MeanOf(sums, s.Tokens) })
}

// Minus returns the paired difference s - t of two scores on the same windows.
func (s Score) Minus(t Score) (out objective.Scores[objective.Mean]) {
	a, b := s.Scores(), t.Scores()
	for _, o := range objective.List() {
		d := slices.Clone(*a.Of(o))
		floats.Sub(d, *b.Of(o))
		*out.Of(o) = objective.MeanOf(d, t.Tokens)
	}
	return out
}
