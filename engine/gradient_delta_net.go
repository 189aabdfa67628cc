package engine

import "github.com/paretopress/paretopress/internal/kernel"

// netBackward holds the matrices of the backward pass of a delta net, with a row for each position.
type netBackward struct {
	gated operand // gradient of the last module's input, later the input itself
	dOut  operand // gradient of netRows.out
	heads operand // for each value head, the gradients of its query, its key and its value
}

// columns returns some columns of an operand.
func (o *operand) columns(first, n int) *operand {
	return &operand{activation: activation{data: o.data[first:], n: o.n, cols: n, ld: o.ld}}
}

// backward computes the forward pass again, and then replaces netRows.projected by its gradient,
// part by part.
func (n *deltaNet) backward(g *backward, step int, x []float32) error {
	m, br, t, grads := g.m, g.m.branches[step], &g.m.work.net, &g.net
	rows, last := g.b.rows, n.modules-1
	n.reset(t, rows)
	g.in.reset(rows, m.config.Hidden)
	g.din.reset(rows, m.config.Hidden)
	grads.gated.reset(rows, t.out.cols)
	grads.dOut.reset(rows, t.out.cols)
	grads.heads.reset(rows, 3*t.out.cols)
	g.next.changed()
	var outputs []*operand // of the modules that read the residual stream
	at := 0
	for _, l := range br.modules[:last] {
		outputs, at = append(outputs, t.projected.columns(at, l.rows)), at+l.rows
	}
	each := func(f func(r rowBlock, s *scratch)) { _ = m.each(g.ctx, g.b, f) } // the last call has the error
	each(func(r rowBlock, s *scratch) {
		g.normed(x, &br.norm, r)
		in := input{m: m, s: s, rows: g.in.read(m, r.row, r.n, &s.in), n: r.n}
		for i, o := range outputs {
			o.product(r.row, r.n, g.weights[i].w, in.of(g.weights[i].w), false)
		}
		grads.gated.product(r.row, r.n, g.weights[last].t, g.out.read(m, r.row, r.n, &s.in), false)
	})
	if err := n.scan(g.ctx, m, g.b, t); err != nil {
		return err
	}
	each(func(r rowBlock, s *scratch) { n.gateGrad(t, grads, r, s) })
	if err := n.eachHead(g.ctx, m, g.b, func(h, first, rows int, s *scratch) { n.headGrad(t, grads, h, first, rows, s) }); err != nil {
		return err
	}
	each(func(r rowBlock, s *scratch) { n.channelsGrad(t, grads, r, s) })
	err := m.each(g.ctx, g.b, func(r rowBlock, s *scratch) {
		for i := range r.n {
			channels, _, _, _ := n.parts(t.projected.row(r.row + i))
			clear(channels)
			for ahead := range min(n.Kernel, len(g.b.windows[r.window])-r.first-i) {
				addProducts(channels, n.convolution[n.Kernel-1-ahead], t.convolved.row(r.row+i+ahead))
			}
		}
		for i, o := range outputs {
			g.din.product(r.row, r.n, g.weights[i].t, o.read(m, r.row, r.n, &s.in), i > 0)
		}
		g.normGrad(x, &br.norm, r, s)
	})
	if err == nil {
		err = g.emitLinear(br.modules[last], false, g.out, &grads.gated)
	}
	for i := last - 1; i >= 0 && err == nil; i-- {
		err = g.emitLinear(br.modules[i], false, outputs[i], &g.in)
	}
	if err != nil {
		return err
	}
	return g.emitNorm(&br.norm, &g.din, nil)
}

// gateGrad propagates the gradient of a row block back through the gate and the norm of the heads.
func (n *deltaNet) gateGrad(t *netRows, grads *netBackward, r rowBlock, s *scratch) {
	s.up = grow(s.up, t.out.cols)
	for row := r.row; row < r.row+r.n; row++ {
		_, gates, _, _ := n.parts(t.projected.row(row))
		out, dOut := t.out.row(row), grads.dOut.row(row)
		n.normHeads(s.up, out)
		kernel.SiLUMulGrad(grads.gated.row(row), gates, s.up)
		clear(dOut)
		for at := 0; at < len(out); at += n.HeadDim {
			n.outNorm.grad(dOut[at:][:n.HeadDim], s.up[at:][:n.HeadDim], out[at:][:n.HeadDim], &s.back)
		}
	}
}

// headGrad runs the recurrence of a value head backwards over a window. It fills the head's part of
// grads.heads, and replaces its strengths and steps in t.projected by their gradients.
func (n *deltaNet) headGrad(t *netRows, grads *netBackward, h, first, rows int, s *scratch) {
	d := n.HeadDim
	type position struct{ decay, strength, residual, dDecay, dStrength float32 }
	all := make([]position, rows)
	// For each position q, k, dq and dk lie together, since every row of the state reads them all.
	s.qkv, s.tile = grow(s.qkv, 4*rows*d), grow(s.tile, (rows+2)*d)
	clear(s.qkv)
	vector := func(i, which int) []float32 { return s.qkv[(4*i+which)*d:][:d] }
	state := func(i int) []float32 { return s.tile[(i+1)*d:][:d] } // a row of it, after position i
	for i := range all {
		all[i].decay, all[i].strength = n.factors(t.projected.row(first+i), h)
		q, k, _ := n.head(t.mixed.row(first+i), h)
		copy(vector(i, 0), q)
		copy(vector(i, 1), k)
	}
	for j := range d {
		clear(state(-1))
		for i := range all {
			p := &all[i]
			copy(state(i), state(i-1))
			p.residual = update(state(i), vector(i, 1), t.mixed.row(first + i)[(2*n.KeyHeads+h)*d+j], p.decay, p.strength)
		}
		dState := state(rows)
		clear(dState)
		for i := rows - 1; i >= 0; i-- {
			p, q, k, dq, dk := &all[i], vector(i, 0), vector(i, 1), vector(i, 2), vector(i, 3)
			dOut := grads.dOut.row(first + i)[h*d+j]
			kernel.AddScaled(dq, state(i), dOut)
			kernel.AddScaled(dState, q, dOut)
			dStep := kernel.Dot(dState, k) // of strength·residual
			dv := dStep * p.strength
			p.dStrength += float32(dStep * p.residual)
			grads.heads.row(first + i)[(3*h+2)*d+j] = dv
			kernel.AddScaled(dk, dState, p.strength*p.residual)
			kernel.AddScaled(dk, state(i-1), -dv*p.decay)
			kernel.AddScaled(dState, k, -dv)
			p.dDecay += kernel.Dot(dState, state(i-1))
			kernel.Scale(dState, p.decay)
		}
	}
	for i, p := range all {
		copy(grads.heads.row(first + i)[3*h*d:], s.qkv[(4*i+2)*d:][:2*d])
		_, _, strengths, steps := n.parts(t.projected.row(first + i))
		strengths[h] = p.dStrength * p.strength * (1 - p.strength)
		steps[h] = p.dDecay * p.decay * n.rate[h] * sigmoid(steps[h]+n.bias[h])
	}
}

// channelsGrad adds up the gradients of the value heads that share a key head, and propagates them
// back through the norms and SiLU. It replaces t.convolved by its gradient.
func (n *deltaNet) channelsGrad(t *netRows, grads *netBackward, r rowBlock, s *scratch) {
	d, channels := n.HeadDim, n.Channels()
	s.q, s.k, s.v = grow(s.q, channels), grow(s.k, channels), grow(s.v, channels)
	plain, summed, grad := s.q, s.k, s.v
	for row := r.row; row < r.row+r.n; row++ {
		clear(summed)
		clear(grad)
		for h := range n.ValueHeads {
			from := grads.heads.row(row)[3*h*d:]
			dq, dk, _ := n.head(summed, h)
			_, _, dv := n.head(grad, h)
			kernel.Add(dq, from[:d])
			kernel.Add(dk, from[d:][:d])
			copy(dv, from[2*d:])
		}
		kernel.SiLUMul(plain, t.convolved.row(row), n.ones)
		for h := range 2 * n.KeyHeads {
			of := [...]*norm{&n.qNorm, &n.kNorm}[h/n.KeyHeads]
			of.grad(grad[h*d:][:d], summed[h*d:][:d], plain[h*d:][:d], &s.back)
		}
		copy(plain, n.ones)
		kernel.SiLUMulGrad(grad, t.convolved.row(row), plain)
	}
}
