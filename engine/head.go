package engine

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/paretopress/paretopress/internal/exact"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/model"
)

const (
	// tileCols is the width of the vocabulary tiles of the head. It is part of the exact numerics:
	// sums are float32 within a tile and float64 over the tiles, in order. A multiple of panelRows.
	tileCols = 512
	// sliceTiles is the number of tiles of the head's matrix that are decoded at a
	// time.
	sliceTiles = 8
)

// prediction is the result of the head at one position, in nats.
type prediction struct {
	lse    float64 // log of the sum of exp over all logits
	target float64 // logit of the next token
	// gap is Σ p(v)·(t(v)-l(v)) over the vocabulary, t being the teacher's logits,
	// p their softmax and l this model's. The KL divergence is gap + lse - the
	// teacher's lse.
	gap float64
	top int32 // the most probable token, the first of several
}

// nll returns the negative log-likelihood of the next token.
func (p prediction) nll() float64 { return p.lse - p.target }

// output holds the normed hidden states of a batch after the last layer, and the results of the
// head.
type output struct {
	members []int  // candidates that share these results
	head    choice // their head
	err     error  // set if a weight of the head is not finite
	hidden  rows   // [rows x Hidden]
	memory  buffer // buffer of hidden
	sums    []logSum
	out     []prediction // [rows]
	routes  []float32    // [rows x carries.routes]
}

// predicting returns the number of positions of a row block whose next token is in the window: all
// but the last of a window, and all that a text goes on from.
func predicting(b *batch, r rowBlock) int {
	if r.across {
		return r.n
	}
	return min(r.n, len(b.windows[r.window])-1-r.first)
}

// finish fills f with the normed residual stream of the batch.
func (m *Model) finish(ctx context.Context, b *batch, f *output) error {
	hidden := m.config.Hidden
	f.hidden = m.rows(&f.memory, b.rows, hidden)
	f.sums = grow(f.sums, b.rows)
	f.out = grow(f.out, b.rows)
	f.routes = f.routes[:0]
	for row := range b.rows {
		f.routes = append(f.routes, m.carries.routes.in(m.carried(b, row, 1))...)
	}
	return m.each(ctx, b, func(r rowBlock, s *scratch) {
		for i := r.row; i < r.row+predicting(b, r); i++ {
			f.sums[i], f.out[i] = logSum{}, prediction{}
			f.hidden.set(i, hidden, &s.in, func(row []float32) {
				if m.norm.apply(row, b.x[i*hidden:][:hidden]); f.head.inputs != nil {
					f.head.inputs.Round(row)
				}
			})
		}
	})
}

// headKey is the key of the dense head, and the prefix of the keys of tied heads.
const headKey = "head"

// predict runs the heads for several outputs of the same batch. It holds logits for only a tile of
// the vocabulary and a row block at a time. With a teacher, its logits are recomputed for each tile,
// once for all outputs. An output whose head has a weight that is not finite gets its own error.
func (m *Model) predict(ctx context.Context, b *batch, outputs []*output, teacher *teaching) error {
	vocab := m.config.Vocab
	for first := 0; first < vocab; first += sliceTiles * tileCols {
		n := min(sliceTiles*tileCols, vocab-first)
		heads, err := m.headSlices(outputs, teacher, first, n)
		if err != nil {
			return err
		}
		err = m.each(ctx, b, func(r rowBlock, s *scratch) { m.predictBlock(b, heads, first, n, outputs, teacher, r, s) })
		m.release(slices.Collect(maps.Values(heads)))
		if err != nil {
			return err
		}
	}
	return m.each(ctx, b, func(r rowBlock, _ *scratch) {
		for _, f := range outputs {
			for i := r.row; i < r.row+predicting(b, r); i++ {
				f.out[i].lse = f.sums[i].value()
				if teacher != nil {
					f.out[i].gap += f.out[i].lse - teacher.windows[r.window].lse[r.first+i-r.row]
				}
			}
		}
	})
}

// headSlices returns n rows from row first on of the heads of the outputs and of the teacher, if any,
// by the keys of the heads. The caller must release them.
func (m *Model) headSlices(outputs []*output, teacher *teaching, first, n int) (map[string]*panels, error) {
	heads := make(map[string]*panels)
	decode := func(head choice) error {
		if heads[head.key] != nil {
			return nil
		}
		ws, err := m.matrices([]choice{{key: fmt.Sprint(head.key, " ", first), name: head.name, weights: rowsOf{head.weights, first, n}}})
		if err == nil {
			heads[head.key] = ws[0]
		}
		return err
	}
	if teacher != nil {
		if err := decode(teacher.head); err != nil {
			return nil, err
		}
	}
	for _, f := range outputs {
		if f.err != nil {
			continue
		}
		if err := decode(f.head); errors.Is(err, model.ErrNotFinite) {
			f.err = err
		} else if err != nil {
			m.release(slices.Collect(maps.Values(heads)))
			return nil, err
		}
	}
	return heads, nil
}

// predictBlock runs slices of the heads, cols tokens from first on, for a row block.
func (m *Model) predictBlock(b *batch, heads map[string]*panels, first, cols int, outputs []*output, teacher *teaching, r rowBlock, s *scratch) {
	n := predicting(b, r)
	targets := b.windows[r.window][r.first+1:]
	s.tile = grow(s.tile, blockRows*tileCols)
	var states teacherStates
	if teacher != nil {
		s.teacherTile = grow(s.teacherTile, blockRows*tileCols)
		states = teacher.windows[r.window].from(r.first)
	}
	for at := 0; at < cols; at += tileCols {
		width := min(tileCols, cols-at)
		if teacher != nil {
			teacher.head.logits(s.teacherTile, tileCols, heads[teacher.head.key], states.hidden, n, at, width)
			teacher.head.ignore(s.teacherTile, tileCols, n, first+at, width)
		}
		for _, f := range outputs {
			if f.err != nil {
				continue
			}
			f.head.logits(s.tile, tileCols, heads[f.head.key], f.hidden.from(r.row), n, at, width)
			if teacher != nil {
				teacher.head.ignore(s.tile, tileCols, n, first+at, width)
			} else {
				f.head.ignore(s.tile, tileCols, n, first+at, width)
			}
			for i := range n {
				logits := s.tile[i*tileCols:][:width]
				out := &f.out[r.row+i]
				largest, sum := kernel.MaxSumExp(logits)
				if f.sums[r.row+i].add(largest, sum) {
					out.top = int32(first + at + slices.Index(logits, largest))
				}
				if t := int(targets[i]) - first - at; t >= 0 && t < width {
					out.target = float64(logits[t])
				}
				if teacher != nil {
					out.gap += float64(kernel.KLSum(logits, s.teacherTile[i*tileCols:][:width], float32(states.lse[i])))
				}
			}
		}
	}
}

// logits writes the logits of n rows x to dst, with stride ld: those of width tokens from row first
// on of w, a decoded part of the head. first is a multiple of panelRows.
func (c choice) logits(dst []float32, ld int, w *panels, x rows, n, first, width int) {
	w.times(dst, ld, x, n, first/panelRows, ceil(first+width, panelRows)/panelRows)
	if c.cap == 0 {
		return
	}
	for i := range n { // tanh(y) = 1 - 2/(1 + e^2y)
		row := dst[i*ld:][:width]
		kernel.Scale(row, 2/c.cap)
		for j, y := range row {
			row[j] = min(y, 80) // whose exponential is finite
		}
		kernel.Exp(row, row)
		for j, e := range row {
			row[j] = c.cap - 2*c.cap/(1+e)
		}
	}
}

// capGrad multiplies the gradients of capped logits by the slope of the cap at these logits.
func (c choice) capGrad(grads, logits []float32) {
	if c.cap == 0 {
		return
	}
	for j, x := range logits {
		x /= c.cap
		grads[j] *= 1 - float32(x*x)
	}
}

// rowsOf is a run of rows of a matrix.
type rowsOf struct {
	model.Weights
	first, n int
}

func (w rowsOf) Shape() (rows, cols int) {
	_, cols = w.Weights.Shape()
	return w.n, cols
}

func (w rowsOf) DecodeRows(first, n int, dst []float32) { w.Weights.DecodeRows(w.first+first, n, dst) }

// logSum is a sum of exponentials stored as sum·exp(max), with max the greatest exponent.
type logSum struct{ max, sum float64 }

// add adds the sum of a tile, in the same form. It reports whether the tile has the greatest exponent
// so far.
func (l *logSum) add(max, sum float32) bool {
	m, s := float64(max), float64(sum)
	switch {
	case l.sum == 0:
		l.max, l.sum = m, s
	case m > l.max:
		l.max, l.sum = m, float64(l.sum*exact.Exp(l.max-m))+s
	default:
		l.sum += float64(s * exact.Exp(m-l.max))
		return false
	}
	return true
}

// value returns the logarithm of the sum.
func (l logSum) value() float64 { return l.max + exact.Log(l.sum) }
