package engine

import (
	"slices"

	"github.com/paretopress/paretopress/internal/kernel"
)

// backward holds the choice of experts fixed. The gradient does pass through their weights.
func (f experts) backward(g *backward, step int, x []float32) error {
	m, br, choices := g.m, g.m.branches[step], g.plan.steps[step].choices
	t, err := f.route(g.ctx, m, g.b, br, x, nil)
	if err != nil {
		return err
	}
	hidden := m.config.Hidden
	g.slots.reset(t.x.n, hidden)
	g.din.reset(g.b.rows, hidden)
	g.next.changed()
	dWeight := make([]float32, len(t.weight))
	err = t.eachExpert(g.ctx, m, func(e int, s *scratch) error {
		if err := f.gateAndUp(m, t, e, choices, s); err != nil {
			return err
		}
		if err := m.expertBack(t.of(e, &t.act), t.gather(e, &g.slots, g.out), choices[f.down], e, false, s); err != nil {
			return err
		}
		for slot := t.first[e]; slot < t.first[e+1]; slot++ {
			at := t.choice[slot]
			dWeight[at] = f.scale(e) * m.weightedGrad(t.act.row(slot), t.gate.row(slot), t.up.row(slot), f.scale(e)*t.weight[at], s)
		}
		for i, dy := range f.firsts(t) {
			if err := m.expertBack(t.of(e, &t.out), t.of(e, dy), choices[i], e, i > 0, s); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	err = m.each(g.ctx, g.b, func(r rowBlock, s *scratch) {
		for row := r.row; row < r.row+r.n; row++ {
			clear(g.din.row(row))
			f.addSlots(g.din.row(row), t, row)
			if f.routerNorm == nil {
				f.routerGrad(g.din.row(row), t, row, dWeight)
			}
		}
		if f.shared != nil {
			f.shared.rowsGrad(g, t, r, s)
		}
		g.normGrad(x, &br.norm, r, s)
		for row := r.row; row < r.row+r.n && f.routerNorm != nil; row++ {
			s.out = grow(s.out, hidden)
			clear(s.out)
			f.routerGrad(s.out, t, row, dWeight)
			f.routerNorm.grad(g.next.row(row), s.out, x[row*hidden:][:hidden], &s.back)
		}
	})
	if err == nil && f.shared != nil {
		err = f.shared.emit(g, br, t)
	}
	if err != nil {
		return err
	}
	for i, dy := range slices.Backward(append(f.firsts(t), &g.slots)) {
		of := stacked{t, dy, &t.x}
		if i == f.down {
			of.x = &t.act
		}
		if l := br.modules[i]; g.want(l.name) {
			if err := g.emit(l.name, g.b.rows, l.rows, l.cols, of); err != nil {
				return err
			}
		}
	}
	return g.emitNorm(&br.norm, &g.din, nil)
}

// routerGrad adds the gradient of the router's input at a row to dst, given the gradients of the
// weights of all choices.
func (f experts) routerGrad(dst []float32, t *routes, row int, dWeight []float32) {
	weights, grads := t.weight[row*f.used:][:f.used], dWeight[row*f.used:][:f.used]
	mean := kernel.Dot(weights, grads)
	for j, e := range t.expert[row*f.used:][:f.used] {
		kernel.AddScaled(dst, f.router[e*len(dst):][:len(dst)], weights[j]*(grads[j]-mean))
	}
}

// weightedGrad is like [Model.activateGrad] for weight·act(gate)·up, and returns the gradient of
// the weight.
func (m *Model) weightedGrad(grad, gate, up []float32, weight float32, s *scratch) float32 {
	s.gate = grow(s.gate, len(grad))
	m.activate(s.gate, gate, up)
	dWeight := kernel.Dot(grad, s.gate)
	kernel.Scale(grad, weight)
	m.activateGrad(grad, gate, up)
	kernel.Scale(grad, weight)
	return dWeight
}
