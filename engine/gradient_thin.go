package engine

import "github.com/paretopress/paretopress/internal/kernel"

// thinProduct is the memory of products with few rows.
type thinProduct struct {
	factor *panels
	states operand // [N x k]
}

// Left writes U·G, for the gradient G and a matrix U of k x rows, to dst: k x columns, both
// row-major. For the weights of a linear module G itself is not computed: the sums over the
// positions, with factors of width k, cost no more than k rows of G.
func (p *Product) Left(dst, u []float32, k int) {
	if o, ok := p.of.(outer); ok {
		projectThin(p.m, dst, u, k, o.dy, o.x)
		return
	}
	clear(dst)
	p.stream(func(rows []float32, first, n int) {
		for i := range n {
			for q := range k {
				kernel.AddScaled(dst[q*p.cols:][:p.cols], rows[i*p.cols:][:p.cols], u[q*p.rows+first+i])
			}
		}
	})
}

// Right writes V·Gᵀ, for the gradient G and a matrix V of k x columns, to dst: k x rows, both
// row-major. It costs as much as Left.
func (p *Product) Right(dst, v []float32, k int) {
	if o, ok := p.of.(outer); ok {
		projectThin(p.m, dst, v, k, o.x, o.dy)
		return
	}
	p.stream(func(rows []float32, first, n int) {
		for i := range n {
			for q := range k {
				dst[q*p.rows+first+i] = kernel.Dot(rows[i*p.cols:][:p.cols], v[q*p.cols:][:p.cols])
			}
		}
	})
}

// ProjectExpert computes [Product.Left] of u and [Product.Right] of v for the matrix of one expert
// in a stack. The shapes are those of that matrix. The results are zero if no position has passed
// the expert.
func (p *Product) ProjectExpert(expert int, left, u, right, v []float32, k int) {
	clear(left)
	clear(right)
	stack, ok := p.of.(stacked)
	if !ok { // The loss does not depend on this stack.
		return
	}
	if o, reached := stack.of(expert); reached {
		projectThin(p.m, left, u, k, o.dy, o.x)
		projectThin(p.m, right, v, k, o.x, o.dy)
	}
}

// projectThin writes (by·Fᵀ)ᵀ·with to dst for a matrix F of k x by.cols.
func projectThin(m *Model, dst, factor []float32, k int, by, with *operand) {
	t := &m.back.thin
	t.factor = m.reshape(t.factor, k, by.cols)
	t.factor.pack(0, factor, k)
	t.states.reset(by.n, k)
	m.run(ceil(by.n, blockRows)/blockRows, func(i int, s *scratch) {
		at := i * blockRows
		n := min(blockRows, by.n-at)
		t.states.product(at, n, t.factor, by.read(m, at, n, &s.act), false)
	})
	outer{&t.states, with}.dense(m, dst, 0, k)
}
