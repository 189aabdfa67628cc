package engine

import (
	"github.com/paretopress/paretopress/model"
)

// A model keeps its buffers from one call to the next, so that a search allocates next to nothing.
// For 8 billion weights the buffers of the forward pass take 1 GB and the buffers of the backward
// pass 3 GB, so each kind of work frees what the other kinds have left.

// minKept is the size in bytes up to which the buffers of the backward pass are kept even by a
// model without a cache: distillation takes turns between both passes.
const minKept = 256 << 20

// Trim frees the model's caches and buffers, before work that needs their memory. Later calls
// allocate them again and give the same results. It must not be called by the sink of
// [Model.Gradient] or while [Model.Score] or [Model.Teach] run.
func (m *Model) Trim() {
	m.decoded.clear()
	clear(m.spare)
	m.dropStates()
	m.work, m.inputs, m.back = new(batch), tap{}, nil
}

// beginBackward returns the buffers of the backward pass. It decodes weights into memory of its
// own, so new buffers take the place of the spare matrices of the forward pass.
func (m *Model) beginBackward() *backward {
	if m.back == nil {
		clear(m.spare)
		m.back = new(backward)
	}
	return m.back
}

// beginForward frees the buffers of the backward pass unless they fit in its half of the cache.
func (m *Model) beginForward() {
	if m.back != nil && GradientBytes(m.config, m.back.tokens, m.numerics) > max(minKept, m.states.limit) {
		m.back = nil
	}
}

// GradientBytes estimates the memory in bytes that [Model.Gradient] takes for windows with so many
// tokens in all, without [Options].Cache: the residual stream before each sub-block, the largest
// sub-block's weights with their transposes, its activations, and a slice of the head.
func GradientBytes(c model.Config, tokens int, n Numerics) int64 {
	var weights [maxModules]int64
	widest := 0
	branches := c.Branches()
	for _, br := range branches {
		if br.Kind == model.KindExperts { // no decoded weights, but six matrices with a row for each chosen expert
			widest = max(widest, c.Experts.Used*3*(c.Hidden+br.Modules[0].Rows/c.Experts.Count)/4)
			continue
		}
		for i, of := range br.Modules {
			weights[i] = max(weights[i], int64(of.Rows)*int64(of.Cols))
			widest = max(widest, of.Rows, of.Cols)
		}
	}
	decoded := int64(min(c.Vocab, sliceTiles*tileCols)) * int64(c.Hidden)
	for _, w := range weights {
		decoded += w
	}
	each := int64(4)
	if n != Exact {
		each = 2
	}
	// Attention and the head have some 16 matrices as wide as the residual stream; an MLP has
	// three of its own width, and a fourth to price levels.
	perToken := int64(len(branches)+16)*int64(c.Hidden) + 4*int64(widest)
	if c.ValueNorm { // Gemma 4 also keeps the output of each branch, and what it carries
		perToken += int64(len(branches))*int64(c.Hidden) + 2*int64(carriesOf(c).width)
	}
	return 2*each*decoded + 4*int64(tokens)*perToken
}
