package engine

import "github.com/paretopress/paretopress/internal/kernel"

// attentionBackward holds the matrices of the backward pass of attention, [rows x heads*HeadDim]
// each. Queries are rotated and scaled, keys are rotated.
type attentionBackward struct {
	q, k, v        operand
	plainQ, plainK operand // before norm and rotation; only if there is a norm
	plainV         operand // likewise
	ctx, dctx      operand // output of the heads, and its gradient
	dq, dk, dv     operand // gradients of q, k and v, the latter two summed over the heads of a group
	headK, headV   operand // gradients for each query head separately
	qkv            operand // queries, keys and values in one matrix, or queries and gates; later their gradients
	gates          operand // later their sigmoids, and then their gradients
}

func (a *attention) backward(g *backward, step int, x []float32) error {
	m, n, t := g.m, g.b.rows, &g.attention
	d, w := a.dim, g.plan.steps[step].width
	group := w.Heads / w.KVHeads
	width, kvWidth := w.Heads*d, w.KVHeads*d
	g.in.reset(n, m.config.Hidden)
	g.din.reset(n, m.config.Hidden)
	for _, o := range []*operand{&t.ctx, &t.dctx, &t.dq, &t.headK, &t.headV} {
		o.reset(n, width)
	}
	for _, o := range []*operand{&t.dk, &t.dv} {
		o.reset(n, kvWidth)
	}
	kept := g.activations[step]
	for i, o := range []*operand{&t.q, &t.k, &t.v} {
		if kept != nil {
			o.swap(&kept[i])
		} else {
			o.reset(n, [...]int{width, kvWidth, kvWidth}[i])
		}
	}
	if a.qNorm != nil {
		t.plainQ.reset(n, width)
		t.plainK.reset(n, kvWidth)
	}
	if a.valueNorm != nil {
		t.plainV.reset(n, kvWidth)
	}
	if a.fused {
		t.qkv.reset(n, width+2*kvWidth)
	}
	if a.gates == gatesInQueries {
		t.qkv.reset(n, 2*width)
	}
	if a.gates != noGates {
		t.gates.reset(n, width)
	}
	g.next.changed()
	if err := m.each(g.ctx, g.b, func(r rowBlock, s *scratch) { a.again(g, step, x, r, s) }); err != nil {
		return err
	}
	err := m.runUntil(g.ctx, w.Heads*len(g.b.windows), func(i int, s *scratch) {
		t.head(g, a, i/w.Heads, i%w.Heads, i%w.Heads/group, &s.back)
	})
	if err != nil {
		return err
	}
	if err := m.each(g.ctx, g.b, func(r rowBlock, s *scratch) { a.projectGrad(g, step, x, group, r, s) }); err != nil {
		return err
	}
	return a.emit(g, step)
}

// again recomputes the queries, keys and values of a row block unless they were kept, and computes
// the gradient of the heads' output.
func (a *attention) again(g *backward, step int, x []float32, r rowBlock, s *scratch) {
	m, t, choices := g.m, &g.attention, g.plan.steps[step].choices
	g.normed(x, &m.branches[step].norm, r)
	if g.activations[step] == nil {
		in := input{m: m, s: s, rows: g.in.read(m, r.row, r.n, &s.in), n: r.n}
		parts := []*operand{&t.q, &t.k, &t.v, &t.gates}[:a.reading]
		if a.fused {
			parts = []*operand{&t.qkv}
		} else if a.gates == gatesInQueries {
			parts[moduleQ] = &t.qkv
		}
		for i, o := range parts {
			w := g.weights[i].w
			m.apply(o.data[r.row*o.ld:], o.ld, o.cols, choices[i].bias, w, in.of(w), r.n)
		}
		if a.fused {
			t.split(r)
		}
	}
	t.dctx.product(r.row, r.n, g.weights[len(choices)-1].t, g.out.read(m, r.row, r.n, &s.in), false)
	for i := range r.n {
		q, k := t.q.row(r.row+i), t.k.row(r.row+i)
		if a.gates == gatesInQueries {
			splitGates(q, t.gates.row(r.row+i), t.qkv.row(r.row+i), a.dim)
		}
		if a.gates != noGates {
			applyGates(t.dctx.row(r.row+i), t.gates.row(r.row+i))
		}
		if a.qNorm != nil {
			copy(t.plainQ.row(r.row+i), q)
			copy(t.plainK.row(r.row+i), k)
		}
		turn := a.rotary.at(g.b, r, i)
		turn.rotate(q, a.qNorm)
		a.finishKeys(k, t.v.row(r.row+i), a.shared.in(m.carried(g.b, r.row+i, 1)), turn, t.plainV.optionalRow(r.row+i, a.valueNorm))
		kernel.Scale(q, turn.scale)
	}
}

// split copies the rows of a row block to queries, keys and values.
func (t *attentionBackward) split(r rowBlock) {
	for i := r.row; i < r.row+r.n; i++ {
		row := t.qkv.row(i)
		for _, o := range []*operand{&t.q, &t.k, &t.v} {
			copy(o.row(i), row)
			row = row[o.cols:]
		}
	}
}

// projectGrad propagates the gradients of queries, keys and values of a row block back to the
// residual stream.
func (a *attention) projectGrad(g *backward, step int, x []float32, group int, r rowBlock, s *scratch) {
	m, t, d := g.m, &g.attention, a.dim
	for i := range r.n {
		at := r.row + i
		dk, dv := t.dk.row(at), t.dv.row(at)
		clear(dk)
		clear(dv)
		for head, j := 0, 0; j < t.headK.cols; head, j = head+1, j+d {
			kv := head / group * d
			kernel.Add(dk[kv:][:d], t.headK.row(at)[j:][:d])
			kernel.Add(dv[kv:][:d], t.headV.row(at)[j:][:d])
		}
		dq, turn := t.dq.row(at), a.rotary.at(g.b, r, i)
		kernel.Scale(dq, turn.scale)
		turn.grad(dq, t.plainQ.optionalRow(at, a.qNorm), a.qNorm, &s.back)
		a.keysGrad(t, at, a.shared.in(g.carried.row(at)), turn, &s.back)
		if a.gates != noGates {
			t.gateGrad(at)
		}
		if a.gates == gatesInQueries { // Such queries have a norm.
			joinGates(t.qkv.row(at), t.plainQ.row(at), t.gates.row(at), d)
		}
	}
	for i, o := range a.gradients(t, r) {
		g.din.product(r.row, r.n, g.weights[i].t, o.read(m, r.row, r.n, &s.in), i > 0)
	}
	g.normGrad(x, &m.branches[step].norm, r, s)
}

// keysGrad is the backward pass of finishKeys for a row. carried is the gradient of the keys and
// values that the row carries.
func (a *attention) keysGrad(t *attentionBackward, row int, carried []float32, turn rotation, s *backwardScratch) {
	dk, dv := t.dk.row(row), t.dv.row(row)
	if a.reuses {
		kernel.Add(carried[:len(dk)], dk)
		kernel.Add(carried[len(dk):], dv)
		return
	}
	if len(carried) > 0 {
		kernel.Add(dk, carried[:len(dk)])
		kernel.Add(dv, carried[len(dk):])
	}
	turn.grad(dk, t.plainK.optionalRow(row, a.kNorm), a.kNorm, s)
	for at := 0; at < len(dv) && a.valueNorm != nil; at += a.dim {
		s.head = append(s.head[:0], dv[at:][:a.dim]...)
		clear(dv[at:][:a.dim])
		a.valueNorm.grad(dv[at:][:a.dim], s.head, t.plainV.row(row)[at:][:a.dim], s)
	}
	if a.reading == moduleV { // such keys have a norm
		kernel.Add(t.plainK.row(row), dv)
	}
}

// gradients returns the gradients of the outputs of the modules that read the residual stream. It
// joins them for a row block if one module computes them.
func (a *attention) gradients(t *attentionBackward, r rowBlock) []*operand {
	switch {
	case a.fused:
		for i := r.row; i < r.row+r.n; i++ {
			row := t.qkv.row(i)
			for _, o := range []*operand{&t.dq, &t.dk, &t.dv} {
				copy(row, o.row(i))
				row = row[o.cols:]
			}
		}
		return []*operand{&t.qkv}
	case a.gates == gatesInQueries:
		return []*operand{&t.qkv, &t.plainK, &t.dv}
	case a.qNorm != nil:
		return []*operand{&t.plainQ, &t.plainK, &t.dv, &t.gates}[:a.reading]
	}
	return []*operand{&t.dq, &t.dk, &t.dv}
}

// emit passes the gradients of the branch to the sink.
func (a *attention) emit(g *backward, step int) error {
	br, t := g.m.branches[step], &g.attention
	last := len(br.modules) - 1
	if err := g.emitLinear(br.modules[last], g.weights[last].t == nil, g.out, &t.ctx); err != nil {
		return err
	}
	outputs := a.gradients(t, rowBlock{})
	for i := last - 1; i >= 0; i-- {
		if err := g.emitLinear(br.modules[i], g.weights[i].t == nil, outputs[i], &g.in); err != nil {
			return err
		}
	}
	if a.kNorm.learned() {
		if err := g.emitNorm(a.kNorm, &t.dk, nil); err != nil {
			return err
		}
	}
	if a.qNorm.learned() {
		if err := g.emitNorm(a.qNorm, &t.dq, nil); err != nil {
			return err
		}
	}
	return g.emitNorm(&br.norm, &g.din, &g.bias)
}
