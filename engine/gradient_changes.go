package engine

import (
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/model"
)

// segmentPositions is the number of consecutive positions of a window in a segment of a [Change].
const segmentPositions = 32

// Segments returns the number of segments of a window of n tokens.
func Segments(n int) int { return ceil(n, segmentPositions) / segmentPositions }

// Change says what a level does to the loss of a model in place of the weights at which a gradient
// was taken.
type Change struct {
	// Segments holds, for each segment of each window, the change of the loss to first order
	// through the outputs at the segment's positions: Σ g·(ΔW·x), with g the gradient of an output
	// and x its input, and Σ g·(W·Δx) if the level rounds its input. If the labels of the loss are
	// drawn from the model (see [Loss].Draw), half the sum of the squares estimates the KL
	// divergence that the level causes, to second order.
	Segments []float32
	// Error is Σ ΔW²·x² over all weights and positions, and Σ W²·Δx² for rounded inputs: the squared
	// error of the outputs if inputs were uncorrelated.
	Error float64
}

// Changes returns what each level does in place of base, the weights of the matrix at which the
// gradient was taken. The gradient of a segment is a product of depth segmentPositions, computed
// once for all levels, so a level costs a fraction of a forward pass.
//
// The sums of squares are the diagonal of the Fisher information along the levels' directions:
// Singh and Alistarh, WoodFisher, arXiv 2004.14340, section 3.
func (p *Product) Changes(base model.Weights, levels []model.Replacement) ([]Change, error) {
	of, ok := p.of.(segmented)
	if !ok {
		return nil, fmt.Errorf("engine: %s is not a matrix with levels", p.Name)
	}
	weights := make([]model.Weights, len(levels))
	for i, l := range levels {
		weights[i] = l.Weights
	}
	if err := p.fits(append([]model.Weights{base}, weights...)); err != nil {
		return nil, err
	}
	count := p.m.back.segmentCount()
	out := make([]Change, len(levels))
	for i := range out {
		out[i].Segments = make([]float32, count)
	}
	of.changes(p.m, base, weights, out)
	if err := p.inputChanges(levels, out); err != nil {
		return nil, err
	}
	for i, c := range out {
		if !kernel.Finite(c.Segments) || !finite(c.Error) {
			return nil, fault.NotFinite("engine: %s: the product of gradient and level %d is NaN or infinite", p.Name, i)
		}
	}
	return out, p.m.back.failed
}

// inputChanges adds what levels that round their inputs change by that. The rounding errors of the
// inputs are inputs of their own, for which the base has zeros. Levels that round alike share them.
func (p *Product) inputChanges(levels []model.Replacement, out []Change) error {
	for i, l := range levels {
		alike := func(other model.Replacement) bool { return other.Inputs == l.Inputs }
		if l.Inputs == nil || slices.ContainsFunc(levels[:i], alike) {
			continue
		}
		of, ok := p.of.(outer)
		if !ok {
			return fmt.Errorf("engine: level %s of %s rounds inputs, which InputCost prices", l.Name, p.Name)
		}
		var at []int
		var weights []model.Weights
		var changes []Change
		for k, other := range levels {
			if alike(other) {
				at, weights, changes = append(at, k), append(weights, other.Weights), append(changes, out[k])
			}
		}
		outer{of.dy, of.x.roundingErrors(p.m, l.Inputs)}.segmentChanges(p.m, p.m.back.segments(nil), zeroWeights{p.rows, p.cols}, weights, changes)
		for k, c := range changes {
			out[at[k]] = c
		}
	}
	return nil
}

// roundingErrors returns by how much rounding changes each element. The next call overwrites the
// result.
func (o *operand) roundingErrors(m *Model, by model.Rounding) *operand {
	e := &m.back.rounding
	e.reset(o.n, o.cols)
	m.pool.Run(o.n, func(i int) {
		row := e.row(i)
		copy(row, o.row(i))
		by.Round(row)
		kernel.AddScaled(row, o.row(i), -1)
	})
	return e
}

// zeroWeights are weights that are all zero.
type zeroWeights struct{ rows, cols int }

func (z zeroWeights) Shape() (rows, cols int) { return z.rows, z.cols }

func (z zeroWeights) DecodeRows(_, n int, dst []float32) { clear(dst[:n*z.cols]) }

// segmented is a gradient that can be split by positions.
type segmented interface {
	// changes adds the changes of levels to out.
	changes(m *Model, base model.Weights, levels []model.Weights, out []Change)
}

// segment is a run of rows of an operand that belong to segment id.
type segment struct{ first, n, id int }

// segments returns the segments of an operand whose rows belong to the given rows of the batch; nil
// means all of them, in order.
func (g *backward) segments(position []int) []segment {
	n := g.b.rows
	if position != nil {
		n = len(position)
	}
	var list []segment
	window, before := 0, 0 // before is the number of segments in earlier windows
	for i := range n {
		at := i
		if position != nil {
			at = position[i]
		}
		for at >= g.b.start[window]+len(g.b.windows[window]) {
			before += Segments(len(g.b.windows[window]))
			window++
		}
		id := before + (at-g.b.start[window])/segmentPositions
		if k := len(list) - 1; k >= 0 && list[k].id == id {
			list[k].n++
		} else {
			list = append(list, segment{i, 1, id})
		}
	}
	return list
}

// segmentCount returns the number of segments of the batch.
func (g *backward) segmentCount() (count int) {
	for _, w := range g.b.windows {
		count += Segments(len(w))
	}
	return count
}

// segmentOfRows returns the segment that each row of the batch belongs to.
func (g *backward) segmentOfRows() (ids []int) {
	for _, s := range g.segments(nil) {
		ids = append(ids, slices.Repeat([]int{s.id}, s.n)...)
	}
	return ids
}

// rowsOfEach returns the same run of rows of some levels, of which nil ones stay nil.
func rowsOfEach(levels []model.Weights, first, n int) []model.Weights {
	parts := make([]model.Weights, len(levels))
	for i, w := range levels {
		if w != nil {
			parts[i] = rowsOf{w, first, n}
		}
	}
	return parts
}

func (o outer) changes(m *Model, base model.Weights, levels []model.Weights, out []Change) {
	o.segmentChanges(m, m.back.segments(nil), base, levels, out)
}

// changeSize is the approximate number of weights whose gradients a thread holds at a time: 64 KB
// that stay in the second-level cache.
const changeSize = 1 << 14

// segmentChanges adds the changes of the levels of a matrix, some rows at a time.
func (o outer) segmentChanges(m *Model, segments []segment, base model.Weights, levels []model.Weights, out []Change) {
	rowCount, cols := base.Shape()
	inputs := m.segmentInputs(&m.back.inputs, o.x, segments)
	squares := o.x.squares(m)
	each := min(max(changeSize/cols, 4), panelRows)
	tasks := ceil(rowCount, each) / each
	stride := len(levels) * len(segments)
	sums, errors := make([]float32, tasks*stride), make([]float64, tasks*len(levels))
	m.run(tasks, func(task int, s *scratch) {
		at := task * each
		n := min(each, rowCount-at)
		size := n * cols
		s.back.base, s.back.changes = grow(s.back.base, size), grow(s.back.changes, len(levels)*size)
		base.DecodeRows(at, n, s.back.base)
		for i, w := range levels {
			change := s.back.changes[i*size:][:size]
			decodeOrZero(w, at, n, change)
			kernel.AddScaled(change, s.back.base, -1)
			for r := 0; r < size; r += cols {
				errors[task*len(levels)+i] += weightedSquares(change[r:][:cols], squares)
			}
		}
		s.tile = grow(s.tile, size)
		left := m.rows(&s.in, n, segmentPositions)
		s.back.outputs = grow(s.back.outputs, n*segmentPositions)
		for k, g := range segments {
			kernel.Transpose(s.back.outputs, segmentPositions, o.dy.data[g.first*o.dy.ld+at:], o.dy.ld, g.n, n)
			for i := range n {
				left.round(i, s.back.outputs[i*segmentPositions:][:g.n])
			}
			inputs[k].times(s.tile, cols, left, n, 0, inputs[k].count())
			for i := range levels {
				sums[task*stride+i*len(segments)+k] = kernel.Dot(s.tile[:size], s.back.changes[i*size:][:size])
			}
		}
	})
	for i := range levels {
		for k, g := range segments {
			sum := 0.0
			for task := range tasks {
				sum += float64(sums[task*stride+i*len(segments)+k])
			}
			out[i].Segments[g.id] += float32(sum)
		}
		for task := range tasks {
			out[i].Error += errors[task*len(levels)+i]
		}
	}
}

// segmentInputs returns the transpose of each segment of x as the right operand of a product.
// It reuses the memory of buffer.
func (m *Model) segmentInputs(buffer *[]*panels, x *operand, segments []segment) []*panels {
	*buffer = append(*buffer, make([]*panels, max(0, len(segments)-len(*buffer)))...)
	inputs := (*buffer)[:len(segments)]
	m.pool.Run(len(segments), func(i int) {
		at := segments[i]
		inputs[i] = m.reshape(inputs[i], x.cols, at.n)
		inputs[i].packTransposed(0, x.data[at.first*x.ld:], x.ld, at.n)
	})
	return inputs
}

// squares returns the sums of the squares of each column.
func (o *operand) squares(m *Model) []float64 {
	const band = 128 // columns that a thread sums at a time
	sums := make([]float64, o.cols)
	m.pool.Run(ceil(o.cols, band)/band, func(task int) {
		part := sums[task*band : min((task+1)*band, o.cols)]
		for i := range o.n {
			for j, x := range o.row(i)[task*band:][:len(part)] {
				part[j] += float64(x) * float64(x) // exact, so a fused multiply-add gives the same sum
			}
		}
	})
	return sums
}

// weightedSquares returns Σ x²·w.
func weightedSquares(x []float32, w []float64) float64 {
	var sums [4]float64
	i := 0
	for ; i+4 <= len(x); i += 4 {
		a, b := (*[4]float32)(x[i:]), (*[4]float64)(w[i:])
		for j := range sums {
			sums[j] += float64(float64(a[j]*a[j]) * b[j])
		}
	}
	for ; i < len(x); i++ {
		sums[0] += float64(float64(x[i]*x[i]) * w[i])
	}
	return sums[0] + sums[1] + sums[2] + sums[3]
}

// changes goes through the vocabulary a tile at a time, with the gradients of the tile's logits.
func (h *headBackward) changes(m *Model, base model.Weights, levels []model.Weights, out []Change) {
	segments := h.g.segments(h.position)
	vocab, _ := base.Shape()
	for at := 0; at < vocab; at += tileCols {
		n := min(tileCols, vocab-at)
		h.tokenGrads(at, n)
		outer{&h.logitGrads, &h.hidden}.segmentChanges(m, segments, rowsOf{base, at, n}, rowsOfEach(levels, at, n), out)
	}
}

// changes adds the changes through the head, if it is tied, and those through the embedded tokens.
func (e *embeddingBackward) changes(m *Model, base model.Weights, levels []model.Weights, out []Change) {
	if e.head != nil {
		e.head.changes(m, base, levels, out)
	}
	cols := e.dx.cols
	of := m.back.segmentOfRows()
	sums := make([]float64, len(out[0].Segments))
	old, change := make([]float32, cols), make([]float32, cols)
	for i, w := range levels {
		clear(sums)
		last := int32(-1)
		for _, u := range e.order {
			if u.id != last {
				last = u.id
				base.DecodeRows(int(u.id), 1, old)
				decodeOrZero(w, int(u.id), 1, change)
				kernel.AddScaled(change, old, -1)
			}
			sums[of[u.row]] += float64(kernel.Dot(e.dx.row(int(u.row)), change))
			out[i].Error += float64(float64(e.scale*e.scale) * float64(kernel.Dot(change, change)))
		}
		for k, x := range sums {
			out[i].Segments[k] += float32(x)
		}
	}
}
