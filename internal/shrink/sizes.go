package shrink

import (
	"math"

	"github.com/paretopress/paretopress/model"
)

const (
	// bitsPerWeight leaves room for 4.5-bit types, for the norms, and for a few matrices in more bits.
	bitsPerWeight = 4.8
	// tableBytes is the room for the table of tensors in the smallest files.
	tableBytes = 16 << 10
	// leastHidden is the smallest hidden size that a model is pruned to.
	leastHidden = 128
)

func (p *planner) bytesOf(parameters int64) int64 {
	return p.HeaderBytes + tableBytes + int64(math.Ceil(float64(parameters)*bitsPerWeight/8))
}

// shapeOf returns the shape for a file of a size. The hidden size falls with the square root of the
// parameters, and so far that the embedding takes at most a third of them.
func (p *planner) shapeOf(bytes int64) Shape {
	c := p.config
	s := Shape{Parameters: min(int64(float64(bytes-p.bytesOf(0))*8/bitsPerWeight), parameters(c)), Hidden: c.Hidden}
	if canNarrowHidden(c) && 2*s.Parameters < parameters(c) {
		hidden := min(int(math.Sqrt(float64(s.Parameters)/72)), int(s.Parameters/3)/embeddingRows(c))
		s.Hidden = min(max(hidden/bundle*bundle, leastHidden), c.Hidden)
	}
	return s
}

// smallest returns the parameters of the smallest model to plan for. Its blocks may be twice as
// large as those of the smallest model that llama.cpp loads, since that has only one layer.
func smallest(c model.Config) int64 {
	whole := parameters(c)
	if canNarrowHidden(c) {
		c.Hidden = min(c.Hidden, leastHidden)
	}
	var scores []gates
	for _, s := range subBlocks(c) {
		scores = append(scores, newGates(s.parts))
		for i := range s.parts {
			scores[len(scores)-1][i].Score = 1
		}
	}
	// Removing whole blocks first takes the fewest cuts.
	least := parameters(withParts(c, selectParts(c, scores, Shape{Depth: 1e-9})))
	return min(2*least-int64(embeddingRows(c))*int64(c.Hidden), whole)
}
