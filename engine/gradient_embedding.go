package engine

import (
	"cmp"
	"slices"

	"github.com/paretopress/paretopress/internal/kernel"
)

// embeddingBackward computes the gradient of the embeddings. The row of a token is the sum of the
// gradients of the residual stream at its positions, in order, added to the head's gradient if the
// two are tied.
type embeddingBackward struct {
	head  *headBackward // nil unless tied
	dx    *operand
	scale float32 // of the embeddings: the input that a token is
	order []tokenUse
}

// tokenUse is a position of the batch and its token.
type tokenUse struct{ id, row int32 }

// emit passes the gradient to the sink. g.dy is then the gradient of the embedded tokens.
func (e *embeddingBackward) emit(g *backward) error {
	c := g.m.config
	if e.head = nil; c.TieEmbeddings {
		e.head = &g.head
	}
	if token := g.m.carries.token; token.n > 0 {
		for i := range g.dy.n {
			kernel.Add(g.dy.row(i), token.in(g.carried.row(i)))
		}
	}
	e.take(g.b, &g.dy, float32(cmp.Or(c.EmbeddingScale, 1)))
	if g.m.tokenNorm != nil {
		e.beforeNorm(g.m.tokenNorm, g.plan.embedding)
	}
	if p := g.m.positions; p != nil && g.want(p.name) {
		if err := g.emit(p.name, g.b.rows, c.MaxPositions, c.Hidden, positionGrad{e.dx, g.b}); err != nil {
			return err
		}
	}
	if !g.want(g.m.embedding.name) {
		return nil
	}
	return g.emit(g.m.embedding.name, g.b.rows, c.Vocab, c.Hidden, e)
}

// take takes dx, the gradient of the rows that were looked up for a batch and multiplied by scale.
func (e *embeddingBackward) take(b *batch, dx *operand, scale float32) {
	e.dx, e.scale = dx, scale
	for i := range dx.n {
		kernel.Scale(dx.row(i), scale)
	}
	dx.changed()
	e.order = e.order[:0]
	for _, w := range b.windows {
		for _, id := range w {
			e.order = append(e.order, tokenUse{id, int32(len(e.order))})
		}
	}
	slices.SortStableFunc(e.order, func(a, b tokenUse) int { return cmp.Compare(a.id, b.id) })
}

// beforeNorm propagates the gradient back through the RMSNorm of the rows that were looked up.
func (e *embeddingBackward) beforeNorm(n *norm, embedding choice) {
	x, grad := make([]float32, e.dx.cols), make([]float32, e.dx.cols)
	for _, u := range e.order {
		row := e.dx.row(int(u.row))
		embedding.weights.DecodeRows(int(u.id), 1, x)
		copy(grad, row)
		clear(row)
		n.grad(row, grad, x, nil)
	}
}

// positionGrad is the gradient of the embeddings of positions: the sum of the gradients of the
// residual stream over the windows that have the position.
type positionGrad struct {
	dx *operand
	b  *batch
}

func (p positionGrad) dense(_ *Model, dst []float32, from, to int) {
	clear(dst)
	for i, w := range p.b.windows {
		for at := from; at < min(to, len(w)); at++ {
			kernel.Add(dst[(at-from)*p.dx.cols:][:p.dx.cols], p.dx.row(p.b.start[i]+at))
		}
	}
}

func (p positionGrad) sampled(_ *Model, dst []float32, indices []int32) {
	clear(dst)
	for j, index := range indices {
		at, column := int(index)/p.dx.cols, int(index)%p.dx.cols
		for i, w := range p.b.windows {
			if at < len(w) {
				dst[j] += p.dx.row(p.b.start[i] + at)[column]
			}
		}
	}
}

// usesOf returns the uses of tokens from … to-1.
func (e *embeddingBackward) usesOf(from, to int) []tokenUse {
	first := func(id int) int {
		i, _ := slices.BinarySearchFunc(e.order, int32(id), func(u tokenUse, id int32) int { return cmp.Compare(u.id, id) })
		return i
	}
	return e.order[first(from):first(to)]
}

func (e *embeddingBackward) dense(m *Model, dst []float32, from, to int) {
	if e.head != nil {
		e.head.dense(m, dst, from, to)
	} else {
		clear(dst)
	}
	for _, u := range e.usesOf(from, to) {
		kernel.Add(dst[(int(u.id)-from)*e.dx.cols:][:e.dx.cols], e.dx.row(int(u.row)))
	}
}

func (e *embeddingBackward) sampled(m *Model, dst []float32, indices []int32) {
	if e.head != nil {
		e.head.sampled(m, dst, indices)
	} else {
		clear(dst)
	}
	cols := int32(e.dx.cols)
	for j := 0; j < len(indices); {
		id := indices[j] / cols
		uses := e.usesOf(int(id), int(id)+1)
		for ; j < len(indices) && indices[j]/cols == id; j++ {
			for _, u := range uses {
				dst[j] += e.dx.row(int(u.row))[indices[j]%cols]
			}
		}
	}
}
