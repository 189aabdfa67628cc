package engine

import (
	"context"

	"github.com/paretopress/paretopress/model"
)

// fusedMLP is a gated MLP with two modules, as in Phi-3. The first half of the first module's rows
// computes the gate, and the second half computes up.
type fusedMLP struct{ basic }

func (fusedMLP) inputs() [][]int { return [][]int{{0}, {1}} }

func (fusedMLP) kept(_ *Model, w model.Width) []int { return []int{2 * w.FFN} }

func (f fusedMLP) forward(ctx context.Context, p *pass) error {
	return p.each(ctx, func(r rowBlock, s *scratch) { f.rows(p, r, s) })
}

func (fusedMLP) rows(p *pass, r rowBlock, s *scratch) {
	channels := p.extent.channels
	ld := pad(2 * channels)
	s.up, s.gate = grow(s.up, blockRows*ld), grow(s.gate, channels)
	both := s.up
	if p.keep != nil {
		both = p.keep[0].data[r.row*ld:]
	}
	in := p.normed(r, s)
	p.apply(0, both, ld, 2*channels, &in, r.n)
	act := p.m.rows(&s.act, blockRows, channels)
	for i := range r.n {
		row := both[i*ld:][:2*channels]
		p.m.activate(s.gate, row[:channels], row[channels:])
		p.tap.record(1, r, i, 0, s.gate)
		act.write(i, 0, s.gate)
		act.pad(i, channels)
	}
	p.add(r, s, act)
}

func (fusedMLP) backward(g *backward, step int, x []float32) error {
	return g.twoModuleMLP(step, x, func(grad, both []float32, _ *scratch) {
		g.m.activateGrad(grad, both[:len(grad)], both[len(grad):])
	})
}
