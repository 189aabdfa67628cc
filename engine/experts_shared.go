package engine

import "github.com/paretopress/paretopress/internal/kernel"

// sharedExpert is a gated MLP that every position passes beside its routed experts, weighted by
// sigmoid(gate·x). Its modules follow theirs.
type sharedExpert struct {
	gate  []float32 // [Hidden]
	first int       // index of its first module in the branch
}

// sharedRows holds the activations of a shared expert, with a row for each position.
type sharedRows struct{ gate, up, act operand }

func (t *sharedRows) reset(rows, width int) {
	for _, o := range []*operand{&t.gate, &t.up, &t.act} {
		o.reset(rows, width)
	}
}

// gateAndUp computes the first two modules for a row block.
func (t *sharedRows) gateAndUp(m *Model, x *operand, gate, up *panels, r rowBlock, s *scratch) {
	in := input{m: m, s: s, rows: x.read(m, r.row, r.n, &s.in), n: r.n}
	t.gate.product(r.row, r.n, gate, in.of(gate), false)
	t.up.product(r.row, r.n, up, in.of(up), false)
}

// rows writes the output for a row block to s.out.
func (e *sharedExpert) rows(p *pass, routed *routes, r rowBlock, s *scratch) {
	m, t := p.m, &routed.shared
	t.gateAndUp(m, &routed.in, p.ws[e.first+moduleGate], p.ws[e.first+moduleUp], r, s)
	for i := range r.n {
		x, act := routed.in.row(r.row+i), t.act.row(r.row+i)
		m.activate(act, t.gate.row(r.row+i), t.up.row(r.row+i))
		p.tap.record(2, r, i, 0, x)
		p.tap.record(3, r, i, 0, act)
		kernel.Scale(act, sigmoid(kernel.Dot(x, e.gate)))
	}
	in := input{m: m, s: s, rows: t.act.read(m, r.row, r.n, &s.act), n: r.n}
	p.apply(e.first+moduleDown, s.out, m.config.Hidden, m.config.Hidden, &in, r.n)
}

// rowsGrad is the backward pass for a row block. It adds to g.din.
func (e *sharedExpert) rowsGrad(g *backward, routed *routes, r rowBlock, s *scratch) {
	m, t, weights := g.m, &routed.shared, g.weights[e.first:]
	t.gateAndUp(m, &routed.in, weights[moduleGate].w, weights[moduleUp].w, r, s)
	t.act.product(r.row, r.n, weights[moduleDown].t, g.out.read(m, r.row, r.n, &s.in), false)
	for row := r.row; row < r.row+r.n; row++ {
		weight := sigmoid(kernel.Dot(routed.in.row(row), e.gate))
		dWeight := m.weightedGrad(t.act.row(row), t.gate.row(row), t.up.row(row), weight, s)
		kernel.AddScaled(g.din.row(row), e.gate, dWeight*weight*(1-weight))
	}
	g.din.product(r.row, r.n, weights[moduleGate].t, t.gate.read(m, r.row, r.n, &s.act), true)
	g.din.product(r.row, r.n, weights[moduleUp].t, t.up.read(m, r.row, r.n, &s.act), true)
}

// emit passes the gradients of the modules to the sink.
func (e *sharedExpert) emit(g *backward, br *branch, routed *routes) error {
	t, modules := &routed.shared, br.modules[e.first:]
	if err := g.emitLinear(modules[moduleDown], false, g.out, &t.act); err != nil {
		return err
	}
	if err := g.emitLinear(modules[moduleUp], false, &t.up, &routed.in); err != nil {
		return err
	}
	return g.emitLinear(modules[moduleGate], false, &t.gate, &routed.in)
}
