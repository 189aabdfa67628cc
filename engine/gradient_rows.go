package engine

import (
	"fmt"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/model"
)

// RowChange says what a level does to the loss through single rows of a matrix, to first order.
type RowChange struct {
	// Segments is [rows][segments]: what the segments of [Change] are the sums of over all rows.
	Segments []float32
	Errors   []float64 // for each row, its part of [Change].Error
}

// RowChanges is like [Product.Changes] for the rows of the matrix at the given ascending indices,
// and keeps them apart. base and levels have only these rows, and no level rounds inputs. It takes
// the time of as many rows of a gradient; rows of embeddings and head also need the logits
// around them.
func (p *Product) RowChanges(rows []int, base model.Weights, levels []model.Weights) ([]RowChange, error) {
	of, ok := p.of.(rowSegmented)
	if !ok {
		return nil, fmt.Errorf("engine: %s is not a matrix with levels", p.Name)
	}
	for _, w := range append([]model.Weights{base}, levels...) {
		if n, cols := w.Shape(); n != len(rows) || cols != p.cols {
			return nil, fmt.Errorf("engine: %d rows of %d columns for %d rows of the gradient of %s, which has %d", n, cols, len(rows), p.Name, p.cols)
		}
	}
	for i, r := range rows {
		if r < 0 || r >= p.rows || i > 0 && r <= rows[i-1] {
			return nil, fmt.Errorf("engine: row %d of the gradient of %s, which has %d, after row %d", r, p.Name, p.rows, rows[max(i-1, 0)])
		}
	}
	count := p.m.back.segmentCount()
	out := make([]RowChange, len(levels))
	for i := range out {
		out[i] = RowChange{Segments: make([]float32, len(rows)*count), Errors: make([]float64, len(rows))}
	}
	if len(rows) > 0 {
		of.rowChanges(p.m, rows, base, levels, out)
	}
	for i, c := range out {
		if !kernel.Finite(c.Segments) {
			return nil, fault.NotFinite("engine: %s: the product of gradient and level %d is NaN or infinite", p.Name, i)
		}
	}
	return out, p.m.back.failed
}

// rowSegmented is a gradient whose rows can be split by positions.
type rowSegmented interface {
	// rowChanges adds the changes of rows at the given indices to out.
	rowChanges(m *Model, rows []int, base model.Weights, levels []model.Weights, out []RowChange)
}

func (o outer) rowChanges(m *Model, rows []int, base model.Weights, levels []model.Weights, out []RowChange) {
	o.rowSegments(m, &m.back.inputs, m.back.segments(nil), rows, 0, base, levels, out)
}

// rowSegments adds the changes of rows of the gradient. They are those from row first on of base,
// the levels and out. Concurrent calls need different buffers.
func (o outer) rowSegments(m *Model, buffer *[]*panels, segments []segment, rows []int, first int, base model.Weights, levels []model.Weights, out []RowChange) {
	all, cols := base.Shape()
	count := len(out[0].Segments) / all
	inputs := m.segmentInputs(buffer, o.x, segments)
	squares := make([]float64, cols)
	if _, forInputs := base.(zeroWeights); !forInputs { // [Product.InputCost] reads only the segments.
		squares = o.x.squares(m)
	}
	each := min(max(changeSize/cols, 4), panelRows)
	m.run(ceil(len(rows), each)/each, func(task int, s *scratch) {
		at := task * each
		n := min(each, len(rows)-at)
		size := n * cols
		s.back.base, s.back.changes = grow(s.back.base, size), grow(s.back.changes, len(levels)*size)
		base.DecodeRows(first+at, n, s.back.base)
		for i, w := range levels {
			change := s.back.changes[i*size:][:size]
			w.DecodeRows(first+at, n, change)
			kernel.AddScaled(change, s.back.base, -1)
			for r := range n {
				out[i].Errors[first+at+r] += weightedSquares(change[r*cols:][:cols], squares)
			}
		}
		s.tile = grow(s.tile, size)
		left := m.rows(&s.in, n, segmentPositions)
		s.back.outputs = grow(s.back.outputs, segmentPositions)
		for k, g := range segments {
			for r, row := range rows[at:][:n] {
				for i := range g.n {
					s.back.outputs[i] = o.dy.data[(g.first+i)*o.dy.ld+row]
				}
				left.round(r, s.back.outputs[:g.n])
			}
			inputs[k].times(s.tile, cols, left, n, 0, inputs[k].count())
			for i := range levels {
				for r := range n {
					out[i].Segments[(first+at+r)*count+g.id] += kernel.Dot(s.tile[r*cols:][:cols], s.back.changes[i*size+r*cols:][:cols])
				}
			}
		}
	})
}

// rowChanges takes the tokens that lie in a tile of the vocabulary together.
func (h *headBackward) rowChanges(m *Model, rows []int, base model.Weights, levels []model.Weights, out []RowChange) {
	segments := h.g.segments(h.position)
	for first := 0; first < len(rows); {
		from := rows[first]
		words := min(tileCols, m.config.Vocab-from)
		var local []int
		for _, r := range rows[first:] {
			if r >= from+words {
				break
			}
			local = append(local, r-from)
		}
		h.tokenGrads(from, words)
		outer{&h.logitGrads, &h.hidden}.rowSegments(m, &m.back.inputs, segments, local, first, base, levels, out)
		first += len(local)
	}
}

// rowChanges adds the changes through the head, if it is tied, and those through the embedded
// tokens.
func (e *embeddingBackward) rowChanges(m *Model, rows []int, base model.Weights, levels []model.Weights, out []RowChange) {
	if e.head != nil {
		e.head.rowChanges(m, rows, base, levels, out)
	}
	cols := e.dx.cols
	of := m.back.segmentOfRows()
	count := len(out[0].Segments) / len(rows)
	m.pool.Run(len(rows), func(r int) {
		uses := e.usesOf(rows[r], rows[r]+1)
		if len(uses) == 0 {
			return
		}
		old, change := make([]float32, cols), make([]float32, cols)
		base.DecodeRows(r, 1, old)
		for i, w := range levels {
			w.DecodeRows(r, 1, change)
			kernel.AddScaled(change, old, -1)
			square := float64(e.scale*e.scale) * float64(kernel.Dot(change, change))
			for _, u := range uses {
				out[i].Segments[r*count+of[u.row]] += kernel.Dot(e.dx.row(int(u.row)), change)
				out[i].Errors[r] += square
			}
		}
	})
}
