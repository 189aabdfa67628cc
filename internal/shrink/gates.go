package shrink

import (
	"cmp"
	"slices"

	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/model"
)

const (
	// fadeSteps is the number of steps in which a gate closes or opens.
	fadeSteps = 12
	// bundle is the number of channels or hidden dimensions that are removed together. Rows then
	// consist of whole blocks of ggml's quantization types.
	bundle = 32
	// scoreDecay is the share of a part's score that remains after a step.
	scoreDecay = 0.95
)

// gate multiplies the output of a part: a KV head with its query heads, an MLP channel, a hidden
// dimension, or a whole sub-block that cannot be narrowed.
type gate struct {
	Origin  int     // the part's index at the start of the stage
	Score   float32 // running sum of its importance
	Closed  int     // from 0 to fadeSteps
	Leaving bool
}

func (g gate) value() float32 { return float32(fadeSteps-g.Closed) / fadeSteps }

// gates belong to one sub-block, or to the hidden dimensions.
type gates []gate

func newGates(n int) gates {
	all := make(gates, n)
	for i := range all {
		all[i].Origin = i
	}
	return all
}

// observe updates the scores with the importance of each part in one batch.
func (all gates) observe(importance []float32, weight float32) {
	for i, x := range importance {
		all[i].Score = float32(scoreDecay*all[i].Score) + float32(weight*x)
	}
}

// ranking lists the parts from the most to the least important.
func (all gates) ranking() []int {
	order := sequence(len(all))
	slices.SortFunc(order, func(a, b int) int { return cmp.Or(cmp.Compare(all[b].Score, all[a].Score), a-b) })
	return order
}

// keepBest lets all but the n most important parts fade out.
func (all gates) keepBest(n int) {
	for rank, i := range all.ranking() {
		all[i].Leaving = rank >= n
	}
}

// move opens or closes each gate by one step.
func (all gates) move() {
	for i, g := range all {
		if g.Leaving {
			all[i].Closed = min(g.Closed+1, fadeSteps)
		} else {
			all[i].Closed = max(g.Closed-1, 0)
		}
	}
}

// open returns the number of gates that are not closed, rounded up to a multiple of unit.
func (all gates) open(unit int) (n int) {
	for _, g := range all {
		if g.Closed < fadeSteps {
			n++
		}
	}
	return min((n+unit-1)/unit*unit, len(all))
}

// mostOpen lists the n parts whose gates are most open, in ascending order.
func (all gates) mostOpen(n int) []int {
	order := all.ranking()
	slices.SortStableFunc(order, func(a, b int) int { return all[a].Closed - all[b].Closed })
	slices.Sort(order[:n])
	return order[:n]
}

// gated is a matrix with gates, any of which may be nil. It implements [model.Weights].
type gated struct {
	model.Weights
	rows  gates // one for each row
	cols  gates // one for each of as many equal runs of columns
	whole gates // The most open one multiplies all weights.
}

func (w gated) DecodeRows(first, n int, dst []float32) {
	w.Weights.DecodeRows(first, n, dst)
	_, cols := w.Shape()
	for run, g := range w.cols {
		if g.Closed == 0 {
			continue
		}
		width, value := cols/len(w.cols), g.value()
		for at := run * width; at < n*cols; at += cols {
			for i := range width {
				dst[at+i] *= value
			}
		}
	}
	for r := 0; r < n && w.rows != nil; r++ {
		if g := w.rows[first+r]; g.Closed > 0 {
			kernel.Scale(dst[r*cols:][:cols], g.value())
		}
	}
	if w.whole != nil {
		kernel.Scale(dst[:n*cols], slices.MinFunc(w.whole, func(a, b gate) int { return a.Closed - b.Closed }).value())
	}
}
