package engine

import "slices"

// Ignore leaves some tokens out of every later score and gradient, as if the head had no rows for
// them. The ids must be in ascending order, and must not be changed afterwards; nil restores all
// tokens. An ignored token must not be among the predicted ones.
//
// A [Teacher] keeps what its model ignored. A score against a teacher leaves out the teacher's
// ignored tokens, and only those, so that both predictions are normalized over the same tokens.
// [Model.Generate] ignores nothing.
func (m *Model) Ignore(tokens []int32) { m.ignored, m.head.ignored = tokens, tokens }

// ignoredLogit gives a probability of exactly 0 at any usual temperature. It is finite, because the
// KL divergence subtracts two of them.
const ignoredLogit = -1e9

// ignore overwrites the logits of the head's ignored tokens. The logits are n rows with stride ld,
// for width tokens from token first on.
func (c choice) ignore(logits []float32, ld, n, first, width int) {
	from, _ := slices.BinarySearch(c.ignored, int32(first))
	to, _ := slices.BinarySearch(c.ignored, int32(first+width))
	for _, id := range c.ignored[from:to] {
		for i := range n {
			logits[i*ld+int(id)-first] = ignoredLogit
		}
	}
}
