package engine

import (
	"cmp"
	"context"
	"slices"

	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/model"
)

// attention is the mixer of positions, with grouped queries: several heads of queries share one of
// keys and values.
//
// Vaswani et al., Attention Is All You Need, arXiv 1706.03762; Ainslie et al., GQA, arXiv
// 2305.13245.
type attention struct {
	dim          int   // of a head
	window       int   // number of positions visible to a query, itself included; 0: all before it
	qNorm, kNorm *norm // of each head, before rotation; nil: none
	fused        bool  // one module computes queries, keys and values
	gates        gating
	rotary       *rotary
	valueNorm    *norm // of each head; nil: none
	// reading is the number of modules that read the residual stream. Without a module of values,
	// these are the keys before their norm.
	reading int
	shared  carry // where keys and values are carried to later layers; zero: they are not
	reuses  bool  // it reads keys and values from there, and has only queries of its own
}

// loadAttention reads the norms of the heads of a branch.
func (m *Model) loadAttention(ck *model.Checkpoint, of model.Branch) (_ *attention, err error) {
	c := m.config
	a := &attention{
		dim: c.HeadDimOf(of.Block), window: c.Window(of.Block), fused: c.FusedQKV, rotary: m.rotaries[0],
		reading: len(of.Modules) - 1, shared: m.carries.keys[cmp.Or(of.KeysFrom, of.Name)], reuses: of.KeysFrom != "",
	}
	if a.window > 0 {
		a.rotary = m.rotaries[1]
	}
	if !c.Rotates(of.Block) {
		a.rotary = &rotary{scale: a.rotary.scale, head: a.dim}
	}
	if c.GatedAttention {
		a.gates = gatesInQueries
	} else if c.SeparateGate {
		a.gates = gatesInModule
	}
	if c.ValueNorm {
		a.valueNorm = &norm{weight: ones(nil, a.dim), eps: float32(c.NormEps)}
	}
	if scale := float32(c.QueryNormScale); scale != 0 {
		a.qNorm = &norm{weight: slices.Repeat([]float32{scale}, a.dim), eps: float32(c.NormEps)}
		a.kNorm = &norm{weight: ones(nil, a.dim), eps: float32(c.NormEps)}
		return a, nil
	}
	if a.qNorm, err = m.optionalNorm(ck, of.QNorm, a.dim); err == nil {
		a.kNorm, err = m.optionalNorm(ck, of.KNorm, a.dim)
	}
	return a, err
}

// The modules of attention. If one of them computes queries, keys and values, it is the first.
const (
	moduleQ = iota
	moduleK
	moduleV
	moduleGates
)

func (a *attention) inputs() [][]int {
	return [][]int{[]int{moduleQ, moduleK, moduleV, moduleGates}[:a.reading], {a.reading}}
}

func (a *attention) norms() []*norm {
	return slices.DeleteFunc([]*norm{a.kNorm, a.qNorm}, func(n *norm) bool { return !n.learned() })
}

// forward computes all queries, keys and values before the first output: a row block reads the keys
// of those before it.
func (a *attention) forward(ctx context.Context, p *pass) error {
	if p.b.kv.headDim != a.dim {
		p.b.kv.reset(p.m, a.dim, p.b.windows)
	}
	if a.gates != noGates {
		p.b.gates.reset(p.b.rows, len(p.extent.heads)*a.dim)
	}
	if err := p.each(ctx, func(r rowBlock, s *scratch) { a.project(p, r, s) }); err != nil {
		return err
	}
	return p.each(ctx, func(r rowBlock, s *scratch) { a.attend(p, r, s) })
}

// project computes the queries, keys and values of a row block.
func (a *attention) project(p *pass, r rowBlock, s *scratch) {
	m, b, d := p.m, p.b, a.dim
	width, kvWidth := len(p.extent.heads)*d, p.extent.kv*d
	in := p.normed(r, s)

	// Exact queries are not rounded, so they are computed in place.
	q, ld := b.q.from(r.row).f32, b.q.ld
	if m.numerics != Exact {
		s.q = grow(s.q, blockRows*width)
		q, ld = s.q, width
	}
	s.k = grow(s.k, blockRows*kvWidth)
	s.v = grow(s.v, blockRows*kvWidth)
	if a.fused {
		all := width + 2*kvWidth
		s.qkv = grow(s.qkv, blockRows*all)
		p.apply(0, s.qkv, all, all, &in, r.n)
		for i := range r.n {
			row := s.qkv[i*all:][:all]
			copy(q[i*ld:], row[:width])
			copy(s.k[i*kvWidth:], row[width:][:kvWidth])
			copy(s.v[i*kvWidth:], row[width+kvWidth:])
		}
	} else {
		if a.gates == gatesInQueries {
			s.qkv = grow(s.qkv, blockRows*2*width)
			p.apply(moduleQ, s.qkv, 2*width, 2*width, &in, r.n)
			for i := range r.n {
				splitGates(q[i*ld:], b.gates.row(r.row+i), s.qkv[i*2*width:], d)
			}
		} else {
			p.apply(moduleQ, q, ld, width, &in, r.n)
		}
		for i, dst := range [][]float32{s.k, s.v}[:min(a.reading, moduleGates)-1] {
			p.apply(moduleK+i, dst, kvWidth, kvWidth, &in, r.n)
		}
		if a.gates == gatesInModule {
			p.apply(moduleGates, b.gates.data[r.row*b.gates.ld:], b.gates.ld, width, &in, r.n)
		}
	}
	for i := range r.n {
		row := q[i*ld:][:width]
		if p.keep != nil {
			copy(p.keep[0].row(r.row+i), row)
			copy(p.keep[1].row(r.row+i), s.k[i*kvWidth:])
			copy(p.keep[2].row(r.row+i), s.v[i*kvWidth:])
		}
		turn := a.rotary.at(b, r, i)
		turn.rotate(row, a.qNorm)
		k, v, carried := s.k[i*kvWidth:][:kvWidth], s.v[i*kvWidth:][:kvWidth], a.shared.in(m.carried(b, r.row+i, 1))
		if a.finishKeys(k, v, carried, turn, nil); len(carried) > 0 && !a.reuses {
			copy(carried[copy(carried, k):], v)
		}
		if c := p.cache.keys; c != nil {
			c.Round(k)
			if q, ok := c.(queryRounding); ok {
				q.RoundQueries(row)
			}
		}
		if c := p.cache.values; c != nil {
			c.Round(v)
		}
		kernel.Scale(row, turn.scale)
		if m.numerics != Exact {
			for head := range p.extent.heads {
				at := rows{bf16: b.q.bf16[head*m.headStride(d):], ld: b.q.ld}
				at.round(r.row+i, row[head*d:][:d])
			}
		}
	}
	if !r.across {
		for at, part := range r.windows() {
			b.kv.put(part, p.extent.kv, s.k[at*kvWidth:], s.v[at*kvWidth:])
		}
		return
	}
	for i := range r.n {
		b.kv.append(r.window+i, r.first, s.k[i*kvWidth:][:kvWidth], s.v[i*kvWidth:][:kvWidth])
	}
}

// finishKeys makes the keys and values of a position what attention reads: from the outputs of
// their modules, or from those that the position carries. plain, unless it is nil, gets the values
// before their norm.
func (a *attention) finishKeys(k, v, carried []float32, turn rotation, plain []float32) {
	if a.reuses {
		copy(v, carried[copy(k, carried):])
		return
	}
	if a.reading == moduleV {
		copy(v, k)
	}
	turn.rotate(k, a.kNorm)
	if copy(plain, v); a.valueNorm != nil {
		for head := range slices.Chunk(v, a.dim) {
			a.valueNorm.apply(head, head)
		}
	}
}

// attend adds the output of the heads to the residual stream.
func (a *attention) attend(p *pass, r rowBlock, s *scratch) {
	m, d := p.m, a.dim
	width := len(p.extent.heads) * d
	ld := pad(width)
	s.ctx = grow(s.ctx, blockRows*ld)
	for at, part := range r.windows() {
		for i, head := range p.extent.heads {
			m.attention(p.b, a.window, i, head/p.extent.group, part, s, s.ctx[at*ld+i*d:], ld)
		}
	}
	in := rows{f32: s.ctx, ld: ld}
	if m.numerics != Exact {
		in = m.rows(&s.ctxIn, blockRows, width)
	}
	for i := range r.n {
		row := s.ctx[i*ld:][:width]
		if a.gates != noGates {
			applyGates(row, p.b.gates.row(r.row+i))
		}
		p.tap.record(1, r, i, 0, row)
		if m.numerics != Exact {
			in.round(i, row)
		}
	}
	p.add(r, s, in)
}

// live omits the heads whose output is zero: those with zero values or zero columns of the last
// module. Keys and values stay, because other heads may share them. Nothing is omitted if a module
// rounds its input or adds a bias.
func (a *attention) live(m *Model, w model.Width, choices []choice) (extent, []choice) {
	headDim, all := a.dim, m.all(w)
	if a.fused || a.gates != noGates || a.valueNorm != nil {
		return all, choices
	}
	for _, ch := range choices {
		if ch.weights == nil || ch.bias != nil || ch.inputs != nil {
			return all, choices
		}
	}
	values, out := m.zerosOf(choices[moduleV]).rows, m.zerosOf(choices[3]).cols
	live := all
	live.heads = nil
	var columns []int
	for _, h := range all.heads {
		if allOf(out, h*headDim, headDim) || allOf(values, h/all.group*headDim, headDim) {
			continue
		}
		live.heads = append(live.heads, h)
		for d := range headDim {
			columns = append(columns, h*headDim+d)
		}
	}
	if len(live.heads) == w.Heads || len(live.heads) == 0 {
		return all, choices
	}
	key := narrowKey(choices)
	return live, []choice{
		choices[moduleQ].part(key, model.RowsAt(choices[moduleQ].weights, columns)),
		choices[moduleK],
		choices[moduleV],
		choices[3].part(key, model.ColsAt(choices[3].weights, columns)),
	}
}

func (a *attention) kept(_ *Model, w model.Width) []int {
	if a.gates != noGates {
		return nil
	}
	return []int{w.Heads * a.dim, w.KVHeads * a.dim, w.KVHeads * a.dim}
}
