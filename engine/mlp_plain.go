package engine

import (
	"context"

	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/model"
)

// plainMLP is the mixer down(act(up(x))), whose modules may have biases.
type plainMLP struct{ basic }

func (plainMLP) inputs() [][]int { return [][]int{{0}, {1}} }

func (f plainMLP) forward(ctx context.Context, p *pass) error {
	return p.each(ctx, func(r rowBlock, s *scratch) { f.rows(p, r, s) })
}

func (plainMLP) rows(p *pass, r rowBlock, s *scratch) {
	m, channels, ups, bias := p.m, p.extent.channels, p.ws[0], p.choices[0].bias
	in := p.normed(r, s)
	x := in.of(ups)
	s.gate, s.up = grow(s.gate, blockRows*ffnCols), ones(s.up, ffnCols)
	act := m.rows(&s.act, blockRows, channels)
	for at := 0; at < channels; at += ffnCols {
		n := min(ffnCols, channels-at)
		up, ld := s.gate, ffnCols
		if p.keep != nil {
			ld = p.keep[0].ld
			up = p.keep[0].data[r.row*ld+at:]
		}
		if ups != nil {
			ups.times(up, ld, x, r.n, at/panelRows, ceil(at+n, panelRows)/panelRows)
		}
		for i := range r.n {
			row, out := up[i*ld:][:n], s.gate[i*ffnCols:][:n]
			if ups == nil {
				clear(row)
			}
			if bias != nil {
				kernel.Add(row, bias[at:][:n])
			}
			m.activate(out, row, s.up[:n])
			p.tap.record(1, r, i, at, out)
			act.write(i, at, out)
		}
	}
	for i := range r.n {
		act.pad(i, channels)
	}
	p.add(r, s, act)
}

// ones returns n ones in the memory of a slice.
func ones(x []float32, n int) []float32 {
	x = grow(x, n)
	for i := range x {
		x[i] = 1
	}
	return x
}

func (plainMLP) kept(_ *Model, w model.Width) []int { return []int{w.FFN} }

func (plainMLP) backward(g *backward, step int, x []float32) error {
	return g.twoModuleMLP(step, x, func(grad, up []float32, s *scratch) {
		s.up = ones(s.up, len(up))
		g.m.activateGrad(grad, up, s.up)
	})
}

// activationGrad is the backward pass of the function between two modules, for one row. It replaces
// grad, the gradient of the function's result, by that result, and its input by the input's gradient.
type activationGrad func(grad, input []float32, s *scratch)

// twoModuleMLP is the backward pass of an MLP that has two modules.
func (g *backward) twoModuleMLP(step int, x []float32, between activationGrad) error {
	t, br := &g.mlp, g.m.branches[step]
	t.begin(g, step, &t.up)
	if err := g.m.each(g.ctx, g.b, func(r rowBlock, s *scratch) { g.twoModuleRows(step, x, between, r, s) }); err != nil {
		return err
	}
	if err := g.emitLinear(br.modules[1], g.weights[1].t == nil, g.out, &t.act); err != nil {
		return err
	}
	if err := g.emitLinear(br.modules[0], g.weights[0].t == nil, &t.up, &g.in); err != nil {
		return err
	}
	return g.emitNorm(&br.norm, &g.din, &g.bias)
}

// twoModuleRows is the part of twoModuleMLP that belongs to a row block.
func (g *backward) twoModuleRows(step int, x []float32, between activationGrad, r rowBlock, s *scratch) {
	m, t, up := g.m, &g.mlp, &g.weights[0]
	g.normed(x, &m.branches[step].norm, r)
	if g.activations[step] == nil {
		in := input{m: m, s: s, rows: g.in.read(m, r.row, r.n, &s.in), n: r.n}
		m.apply(t.up.data[r.row*t.up.ld:], t.up.ld, t.up.cols, g.plan.steps[step].choices[0].bias, up.w, in.of(up.w), r.n)
	}
	t.act.product(r.row, r.n, g.weights[1].t, g.out.read(m, r.row, r.n, &s.in), false)
	for i := r.row; i < r.row+r.n; i++ {
		between(t.act.row(i), t.up.row(i), s)
	}
	g.din.product(r.row, r.n, up.t, t.up.read(m, r.row, r.n, &s.act), false)
	g.normGrad(x, &m.branches[step].norm, r, s)
}
