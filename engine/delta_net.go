package engine

import (
	"context"
	"math"
	"slices"

	"github.com/paretopress/paretopress/internal/exact"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/model"
)

// deltaNet is the recurrent mixer of positions. Queries, keys and values pass a causal convolution
// and SiLU; queries and keys get length 1. Each value head has a state S [HeadDim x HeadDim]:
//
//	S ← decay·S;  S ← S + strength·(v - S·k)·kᵀ;  output = S·q / √HeadDim
//
// The output passes an RMSNorm and a gate. Each row of S depends only on itself, so both passes
// take a row at a time, and the backward pass keeps the history of one row and not of a whole
// state.
//
// Yang, Kautz and Hatamizadeh, Gated Delta Networks, arXiv 2412.06464.
type deltaNet struct {
	basic
	model.DeltaNet
	modules     int
	convolution [][]float32 // [Kernel][Channels]
	rate, bias  []float32   // for each value head: decay = exp(rate·softplus(step + bias))
	qNorm       norm        // the three of a head
	kNorm       norm
	outNorm     norm
	ones        []float32 // as many as there are channels
}

// loadDeltaNet reads the small tensors of a delta net.
func (m *Model) loadDeltaNet(ck *model.Checkpoint, of model.Branch) (*deltaNet, error) {
	numbers, err := small(ck, of.Tensors)
	if err != nil {
		return nil, err
	}
	n := &deltaNet{DeltaNet: m.config.DeltaNet, modules: len(of.Modules), rate: numbers[model.NetDecay], bias: numbers[model.NetStepBias]}
	for k := range n.Kernel {
		n.convolution = append(n.convolution, make([]float32, n.Channels()))
		for c := range n.Channels() {
			n.convolution[k][c] = numbers[model.NetConvolution][c*n.Kernel+k]
		}
	}
	// A vector of length 1 is one of mean square 1, divided by the root of its size.
	d, eps := float32(n.HeadDim), float32(m.config.NormEps)
	n.kNorm = norm{weight: slices.Repeat([]float32{float32(1 / math.Sqrt(float64(d)))}, n.HeadDim), eps: eps / d}
	n.qNorm = norm{weight: slices.Repeat([]float32{1 / d}, n.HeadDim), eps: eps / d}
	n.outNorm, n.ones = norm{weight: numbers[model.NetNorm], eps: eps}, ones(nil, n.Channels())
	return n, nil
}

func (n *deltaNet) inputs() [][]int {
	return [][]int{[]int{0, 1, 2, 3}[:n.modules-1], {n.modules - 1}}
}

// stateSize returns the numbers that a text keeps between two positions: the last inputs of the
// convolution, then the states.
func (n *deltaNet) stateSize() int {
	return (n.Kernel-1)*n.Channels() + n.ValueHeads*n.HeadDim*n.HeadDim
}

// netRows holds the activations of a delta net, with a row for each position.
type netRows struct {
	projected operand // outputs of the modules that read the residual stream
	convolved operand // channels before SiLU
	mixed     operand // queries and keys after their norm, and values
	out       operand // outputs of the heads, before their norm
}

func (n *deltaNet) reset(t *netRows, rows int) {
	values := n.ValueHeads * n.HeadDim
	t.projected.reset(rows, n.Channels()+values+2*n.ValueHeads)
	t.convolved.reset(rows, n.Channels())
	t.mixed.reset(rows, n.Channels())
	t.out.reset(rows, values)
}

// parts splits a row of netRows.projected.
func (n *deltaNet) parts(row []float32) (channels, gates, strengths, steps []float32) {
	rest, values := row[n.Channels():], n.ValueHeads*n.HeadDim
	return row[:n.Channels()], rest[:values], rest[values:][:n.ValueHeads], rest[values+n.ValueHeads:]
}

// head returns what a value head reads of a row of channels.
func (n *deltaNet) head(row []float32, h int) (q, k, v []float32) {
	d, key := n.HeadDim, h%n.KeyHeads
	return row[key*d:][:d], row[(n.KeyHeads+key)*d:][:d], row[(2*n.KeyHeads+h)*d:][:d]
}

// factors returns the decay and the strength of a value head, given a row of netRows.projected.
func (n *deltaNet) factors(row []float32, h int) (decay, strength float32) {
	_, _, strengths, steps := n.parts(row)
	x := float64(steps[h] + n.bias[h])
	softplus := max(x, 0) + exact.Log(1+exact.Exp(-math.Abs(x)))
	return float32(exact.Exp(float64(n.rate[h]) * softplus)), sigmoid(strengths[h])
}

func sigmoid(x float32) float32 { return float32(1 / (1 + exact.Exp(-float64(x)))) }

// addProducts adds x·y to dst, element by element.
func addProducts(dst, x, y []float32) {
	x, y = x[:len(dst)], y[:len(dst)]
	for i := range dst {
		dst[i] += float32(x[i] * y[i]) // never fused
	}
}

// convolve computes the queries, keys and values of a row block. Generation reads the earlier
// positions of a text from its state, and moves them on.
func (n *deltaNet) convolve(b *batch, t *netRows, r rowBlock) {
	channels := n.Channels()
	for i := range r.n {
		row := r.row + i
		sum, mixed := t.convolved.row(row), t.mixed.row(row)
		clear(sum)
		for k, weights := range n.convolution {
			switch back := n.Kernel - 1 - k; {
			case r.across && back > 0:
				addProducts(sum, weights, b.state[row*n.stateSize()+k*channels:])
			case back <= r.position(i):
				addProducts(sum, weights, t.projected.row(row-back))
			}
		}
		if r.across && n.Kernel > 1 {
			history := b.state[row*n.stateSize():][:(n.Kernel-1)*channels]
			copy(history[copy(history, history[channels:]):], t.projected.row(row))
		}
		kernel.SiLUMul(mixed, sum, n.ones)
		for h := range n.KeyHeads {
			q, k, _ := n.head(mixed, h)
			n.qNorm.apply(q, q)
			n.kNorm.apply(k, k)
		}
	}
}

// update moves a row of a state on by one position, and returns the part of v that it lacked.
func update(row, k []float32, v, decay, strength float32) (residual float32) {
	kernel.Scale(row, decay)
	residual = v - kernel.Dot(row, k)
	kernel.AddScaled(row, k, strength*residual)
	return residual
}

// eachHead runs f on all threads for every value head of every window, with the window's rows.
func (n *deltaNet) eachHead(ctx context.Context, m *Model, b *batch, f func(h, first, rows int, s *scratch)) error {
	return m.runUntil(ctx, len(b.windows)*n.ValueHeads, func(i int, s *scratch) {
		if window := i / n.ValueHeads; b.state != nil {
			f(i%n.ValueHeads, window, 1, s)
		} else {
			f(i%n.ValueHeads, b.start[window], len(b.windows[window]), s)
		}
	})
}

// scan computes t.out from t.projected.
func (n *deltaNet) scan(ctx context.Context, m *Model, b *batch, t *netRows) error {
	if err := m.each(ctx, b, func(r rowBlock, _ *scratch) { n.convolve(b, t, r) }); err != nil {
		return err
	}
	d := n.HeadDim
	return n.eachHead(ctx, m, b, func(h, first, rows int, s *scratch) {
		s.tile = grow(s.tile, d*d)
		state := s.tile
		if clear(state); b.state != nil {
			state = b.state[first*n.stateSize()+(n.Kernel-1)*n.Channels()+h*d*d:]
		}
		for row := first; row < first+rows; row++ {
			q, k, v := n.head(t.mixed.row(row), h)
			decay, strength := n.factors(t.projected.row(row), h)
			out := t.out.row(row)[h*d:]
			for j, x := range v {
				update(state[j*d:][:d], k, x, decay, strength)
				out[j] = kernel.Dot(state[j*d:][:d], q)
			}
		}
	})
}

// normHeads writes the outputs of all heads of a position after their norm.
func (n *deltaNet) normHeads(dst, out []float32) {
	for at := 0; at < len(out); at += n.HeadDim {
		n.outNorm.apply(dst[at:][:n.HeadDim], out[at:][:n.HeadDim])
	}
}

func (n *deltaNet) forward(ctx context.Context, p *pass) error {
	m, t := p.m, &p.m.work.net
	n.reset(t, p.b.rows)
	err := p.each(ctx, func(r rowBlock, s *scratch) {
		in, at := p.normed(r, s), r.row*t.projected.ld
		for i, l := range p.modules[:n.modules-1] {
			p.apply(i, t.projected.data[at:], t.projected.ld, l.rows, &in, r.n)
			at += l.rows
		}
	})
	if err == nil {
		err = n.scan(ctx, m, p.b, t)
	}
	if err != nil {
		return err
	}
	return p.each(ctx, func(r rowBlock, s *scratch) {
		for i := range r.n {
			out := t.out.row(r.row + i)
			_, gates, _, _ := n.parts(t.projected.row(r.row + i))
			n.normHeads(out, out)
			s.gate = grow(s.gate, len(out))
			kernel.SiLUMul(s.gate, gates, out)
			copy(out, s.gate)
			p.tap.record(1, r, i, 0, out)
		}
		p.add(r, s, t.out.read(m, r.row, r.n, &s.act))
	})
}
