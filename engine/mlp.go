package engine

import (
	"context"

	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/model"
)

// gatedMLP is the mixer down(act(gate(x)) · up(x)).
//
// Shazeer, GLU Variants Improve Transformer, arXiv 2002.05202.
type gatedMLP struct{ basic }

// The modules of a gated MLP.
const (
	moduleGate = iota
	moduleUp
	moduleDown
)

func (gatedMLP) inputs() [][]int { return [][]int{{moduleGate, moduleUp}, {moduleDown}} }

func (f gatedMLP) forward(ctx context.Context, p *pass) error {
	return p.each(ctx, func(r rowBlock, s *scratch) { f.rows(p, r, s) })
}

func (gatedMLP) rows(p *pass, r rowBlock, s *scratch) {
	m, channels, gates, ups := p.m, p.extent.channels, p.ws[moduleGate], p.ws[moduleUp]
	in := p.normed(r, s)
	gateIn, upIn := in.of(gates), in.of(ups)
	s.gate = grow(s.gate, blockRows*ffnCols)
	s.up = grow(s.up, blockRows*ffnCols)
	act := m.rows(&s.act, blockRows, channels)
	for at := 0; at < channels; at += ffnCols {
		n := min(ffnCols, channels-at)
		p0, p1 := at/panelRows, ceil(at+n, panelRows)/panelRows
		gate, up, ld := s.gate, s.up, ffnCols
		if p.keep != nil {
			ld = p.keep[0].ld
			gate, up = p.keep[0].data[r.row*ld+at:], p.keep[1].data[r.row*ld+at:]
		}
		gates.times(gate, ld, gateIn, r.n, p0, p1)
		ups.times(up, ld, upIn, r.n, p0, p1)
		for i := range r.n {
			out := s.gate[i*ffnCols:][:n]
			m.activate(out, gate[i*ld:][:n], up[i*ld:][:n])
			p.tap.record(1, r, i, at, out)
			act.write(i, at, out)
		}
	}
	for i := range r.n {
		act.pad(i, channels)
	}
	p.add(r, s, act)
}

// activate writes act(gate) · up.
func (m *Model) activate(dst, gate, up []float32) {
	if m.config.Activation == model.GELU {
		kernel.GELUMul(dst, gate, up)
	} else {
		kernel.SiLUMul(dst, gate, up)
	}
}

// activateGrad replaces grad, the gradient of the result of activate, by the result itself, and gate
// and up by their gradients.
func (m *Model) activateGrad(grad, gate, up []float32) {
	if m.config.Activation == model.GELU {
		kernel.GELUMulGrad(grad, gate, up)
	} else {
		kernel.SiLUMulGrad(grad, gate, up)
	}
}

// live omits the channels whose output is zero: those with a zero row of gate or up, since
// act(0)·u = s·0 = 0, or a zero column of down. If down rounds its input, it has all of it, since
// the scale depends on every channel.
func (gatedMLP) live(m *Model, w model.Width, choices []choice) (extent, []choice) {
	all := m.all(w)
	if choices[moduleDown].inputs != nil {
		return all, choices
	}
	gate, up, down := m.zerosOf(choices[moduleGate]).rows, m.zerosOf(choices[moduleUp]).rows, m.zerosOf(choices[moduleDown]).cols
	live := make([]int, 0, w.FFN)
	for i := range w.FFN {
		if (gate == nil || !gate[i]) && (up == nil || !up[i]) && (down == nil || !down[i]) {
			live = append(live, i)
		}
	}
	if w.FFN-len(live) < max(1, w.FFN/deadDivisor) || len(live) == 0 {
		return all, choices
	}
	key := narrowKey(choices)
	all.channels = len(live)
	return all, []choice{
		choices[moduleGate].part(key, model.RowsAt(choices[moduleGate].weights, live)),
		choices[moduleUp].part(key, model.RowsAt(choices[moduleUp].weights, live)),
		choices[moduleDown].part(key, model.ColsAt(choices[moduleDown].weights, live)),
	}
}

func (gatedMLP) kept(_ *Model, w model.Width) []int { return []int{w.FFN, w.FFN} }

// mlpBackward holds the matrices of the backward pass of an MLP, [rows x FFN] each.
type mlpBackward struct {
	gate, up operand // later their gradients
	act      operand // gradient of the last module's input, later the input itself
}

// begin gives the matrices their shape; those that were kept from the forward pass are taken over.
func (t *mlpBackward) begin(g *backward, step int, parts ...*operand) {
	n, channels, kept := g.b.rows, g.plan.steps[step].width.FFN, g.activations[step]
	g.in.reset(n, g.m.config.Hidden)
	g.din.reset(n, g.m.config.Hidden)
	t.act.reset(n, channels)
	widths := g.m.branches[step].mixer.kept(g.m, g.plan.steps[step].width)
	for i, o := range parts {
		if kept != nil {
			o.swap(&kept[i])
		} else {
			o.reset(n, widths[i])
		}
	}
	g.next.changed()
}

func (f gatedMLP) backward(g *backward, step int, x []float32) error {
	t, br := &g.mlp, g.m.branches[step]
	t.begin(g, step, &t.gate, &t.up)
	if err := g.m.each(g.ctx, g.b, func(r rowBlock, s *scratch) { f.rowsGrad(g, step, x, r, s) }); err != nil {
		return err
	}
	for _, p := range []struct {
		module int
		dy, x  *operand
	}{{moduleDown, g.out, &t.act}, {moduleUp, &t.up, &g.in}, {moduleGate, &t.gate, &g.in}} {
		if err := g.emitLinear(br.modules[p.module], false, p.dy, p.x); err != nil {
			return err
		}
	}
	return g.emitNorm(&br.norm, &g.din, &g.bias)
}

// rowsGrad is the backward pass for a row block.
func (gatedMLP) rowsGrad(g *backward, step int, x []float32, r rowBlock, s *scratch) {
	m, t, gate, up := g.m, &g.mlp, &g.weights[moduleGate], &g.weights[moduleUp]
	g.normed(x, &m.branches[step].norm, r)
	if g.activations[step] == nil {
		in := input{m: m, s: s, rows: g.in.read(m, r.row, r.n, &s.in), n: r.n}
		t.gate.product(r.row, r.n, gate.w, in.of(gate.w), false)
		t.up.product(r.row, r.n, up.w, in.of(up.w), false)
	}
	t.act.product(r.row, r.n, g.weights[moduleDown].t, g.out.read(m, r.row, r.n, &s.in), false)
	for i := r.row; i < r.row+r.n; i++ {
		m.activateGrad(t.act.row(i), t.gate.row(i), t.up.row(i))
	}
	g.din.product(r.row, r.n, gate.t, t.gate.read(m, r.row, r.n, &s.act), false)
	g.din.product(r.row, r.n, up.t, t.up.read(m, r.row, r.n, &s.act), true)
	g.normGrad(x, &m.branches[step].norm, r, s)
}
