package engine

import (
	"context"
	"fmt"
	"math"

	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/model"
)

// perLayer is the mixer down(act(gate(x)) · e) of the small models of Gemma 4, which has no norm
// before it. e depends on the token and the block alone:
//
//	e = (norm(projection(embedding) / √Hidden) + table[token]·√width) / √2
//
// https://huggingface.co/docs/transformers/model_doc/gemma4
type perLayer struct {
	basic
	first, width int     // the block's columns of the table
	norm         norm    // with both of its divisors
	scale        float32 // of the table
}

// The modules of the mixer. The first two are the block's part of tensors that all blocks share.
const (
	perLayerTable = iota
	perLayerProjection
	perLayerGate
	perLayerDown
)

// loadPerLayer adds the shared tensors to the modules of a branch.
func (m *Model) loadPerLayer(ck *model.Checkpoint, of model.Branch, br *branch) (perLayer, error) {
	width, hidden := of.Modules[0].Rows, m.config.Hidden
	f := perLayer{first: of.Block * width, width: width, scale: float32(math.Sqrt(float64(width) / 2))}
	table, err := ck.Tensor(of.Tensors[model.PerLayerTable].Name)
	if err != nil {
		return f, err
	}
	projection, err := ck.Tensor(of.Tensors[model.PerLayerProjection].Name)
	if err != nil {
		return f, err
	}
	if f.norm.weight, err = vector(ck, of.Tensors[model.PerLayerNorm].Name, width); err != nil {
		return f, err
	}
	f.norm.eps = float32(m.config.NormEps * float64(hidden))
	kernel.Scale(f.norm.weight, math.Sqrt2/2)
	m.units[table.Name] = true
	br.modules = append([]*linear{
		perLayerTable:      {name: table.Name, rows: table.Rows(), cols: table.Cols(), stack: true, dense: table.Weights()},
		perLayerProjection: {name: fmt.Sprint(projection.Name, " of block ", of.Block), rows: width, cols: hidden, dense: rowsOf{projection.Weights(), f.first, width}},
	}, br.modules...)
	return f, nil
}

func (perLayer) inputs() [][]int { return [][]int{{perLayerGate}, {perLayerDown}} }

// products writes gate(x) to s.gate and the projected embeddings to s.up for a row block, width
// numbers a row. x is the residual stream.
func (f perLayer) products(m *Model, b *batch, x []float32, gate, projection *panels, r rowBlock, s *scratch) {
	hidden := m.config.Hidden
	s.gate, s.up = grow(s.gate, blockRows*f.width), grow(s.up, blockRows*f.width)
	in := m.rows(&s.in, blockRows, hidden)
	for i := range r.n {
		in.round(i, x[(r.row+i)*hidden:][:hidden])
	}
	gate.times(s.gate, f.width, in, r.n, 0, gate.count())
	for i := range r.n {
		in.round(i, m.carries.token.in(m.carried(b, r.row+i, 1)))
	}
	projection.times(s.up, f.width, in, r.n, 0, projection.count())
}

// embedding writes e for row i of a row block, after products.
func (f perLayer) embedding(e []float32, b *batch, table model.Weights, r rowBlock, i int, s *scratch) {
	_, cols := table.Shape()
	s.table = grow(s.table, cols)
	window := r.window
	if r.across {
		window += i
	}
	table.DecodeRows(int(b.windows[window][r.position(i)]), 1, s.table)
	f.norm.apply(e, s.up[i*f.width:][:f.width])
	kernel.AddScaled(e, s.table[f.first:][:f.width], f.scale)
}

func (f perLayer) forward(ctx context.Context, p *pass) error {
	m, hidden := p.m, p.m.config.Hidden
	return p.each(ctx, func(r rowBlock, s *scratch) {
		f.products(m, p.b, p.b.x, p.ws[perLayerGate], p.ws[perLayerProjection], r, s)
		act := m.rows(&s.act, blockRows, f.width)
		for i := range r.n {
			gate, e := s.gate[i*f.width:][:f.width], s.up[i*f.width:][:f.width]
			f.embedding(e, p.b, p.choices[perLayerTable].weights, r, i, s)
			m.activate(gate, gate, e)
			p.tap.record(0, r, i, 0, p.b.x[(r.row+i)*hidden:][:hidden])
			p.tap.record(1, r, i, 0, gate)
			act.round(i, gate)
		}
		p.add(r, s, act)
	})
}

// perLayerBackward collects the gradient of the table over all blocks.
type perLayerBackward struct {
	table *linear // nil: the model has none
	scale float32
	rows  operand // gradient of the row that each position has looked up
	sum   embeddingBackward
}

// begin prepares a call of Gradient.
func (t *perLayerBackward) begin(g *backward) {
	t.table = nil
	for _, br := range g.m.branches {
		if f, ok := br.mixer.(perLayer); ok {
			t.table, t.scale = br.modules[perLayerTable], f.scale
			t.rows.reset(g.b.rows, t.table.cols)
			t.rows.clear()
			return
		}
	}
}

// emit passes the gradient of the table to the sink, after the first block.
func (t *perLayerBackward) emit(g *backward) error {
	if t.table == nil || !g.want(t.table.name) {
		return nil
	}
	t.sum.take(g.b, &t.rows, t.scale)
	return g.emit(t.table.name, g.b.rows, t.table.rows, t.table.cols, &t.sum)
}

func (f perLayer) backward(g *backward, step int, x []float32) error {
	m, t, br, w, hidden := g.m, &g.mlp, g.m.branches[step], &g.weights, g.m.config.Hidden
	for _, o := range []*operand{&t.gate, &t.up, &t.act} {
		o.reset(g.b.rows, f.width)
	}
	g.in.reset(g.b.rows, hidden)
	g.next.changed()
	token := (&operand{activation: g.carried}).columns(m.carries.token.first, hidden)
	err := m.each(g.ctx, g.b, func(r rowBlock, s *scratch) {
		f.products(m, g.b, x, w[perLayerGate].w, w[perLayerProjection].w, r, s)
		t.act.product(r.row, r.n, w[perLayerDown].t, g.out.read(m, r.row, r.n, &s.in), false)
		for i := range r.n {
			row := r.row + i
			copy(g.in.row(row), x[row*hidden:])
			copy(g.next.row(row), g.dy.row(row))
			copy(t.gate.row(row), s.gate[i*f.width:])
			e := t.up.row(row)
			f.embedding(e, g.b, g.plan.steps[step].choices[perLayerTable].weights, r, i, s)
			m.activateGrad(t.act.row(row), t.gate.row(row), e)
			copy(g.perLayer.rows.row(row)[f.first:], e)
			s.back.head = append(s.back.head[:0], e...)
			clear(e)
			f.norm.grad(e, s.back.head, s.up[i*f.width:][:f.width], &s.back)
		}
		g.next.product(r.row, r.n, w[perLayerGate].t, t.gate.read(m, r.row, r.n, &s.act), true)
		token.product(r.row, r.n, w[perLayerProjection].t, t.up.read(m, r.row, r.n, &s.act), true)
	})
	if err == nil {
		err = g.emitLinear(br.modules[perLayerDown], false, g.out, &t.act)
	}
	if err != nil {
		return err
	}
	return g.emitLinear(br.modules[perLayerGate], false, &t.gate, &g.in)
}
