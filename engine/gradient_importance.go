package engine

import (
	"slices"

	"github.com/paretopress/paretopress/model"
)

// Importance estimates how much the loss depends on the columns of a matrix, or on the elements of
// a vector. It divides them into n equal runs, such as the heads of attention. For each run it
// returns the squared inner product of the gradient with w, summed over the windows: the empirical
// Fisher information of a gate that multiplies the run. For embeddings and stacks of experts, the
// whole batch counts as one window.
//
// n must divide the number of columns. It fails if w has another shape or is not finite.
//
// Molchanov et al., Importance Estimation for Neural Network Pruning, arXiv 1906.10771.
func (p *Product) Importance(w model.Weights, n int) ([]float32, error) {
	if err := p.fits([]model.Weights{w}); err != nil {
		return nil, err
	}
	effects, err := p.columnEffects(w)
	if err != nil {
		return nil, err
	}
	squares, width := make([]float32, n), p.cols/n
	for ofWindow := range slices.Chunk(effects, p.cols) {
		for run := range squares {
			var sum float32
			for _, x := range ofWindow[run*width:][:width] {
				sum += x
			}
			squares[run] += float32(sum * sum)
		}
	}
	return squares, nil
}

// columnEffects returns the inner product of each window's gradient with each column of w, as
// [windows x columns].
func (p *Product) columnEffects(w model.Weights) ([]float32, error) {
	m, g := p.m, p.m.back
	if of, ok := p.of.(outer); ok && p.N == g.b.rows {
		weights, err := g.decode(&g.gated, choice{name: p.Name, weights: w}, false, true)
		if err != nil {
			return nil, err
		}
		g.gatedGrad.reset(p.N, p.cols)
		err = m.each(g.ctx, g.b, func(r rowBlock, s *scratch) {
			g.gatedGrad.product(r.row, r.n, weights.t, of.dy.read(m, r.row, r.n, &s.in), false)
		})
		return p.windowSums(g.gatedGrad.row, of.x.row), err
	}
	row := make([]float32, p.cols)
	if of, ok := p.of.(sumsOf); ok && p.N == g.b.rows && of.parts.cols == p.cols {
		w.DecodeRows(0, 1, row)
		return p.windowSums(of.parts.row, func(int) []float32 { return row }), nil
	}
	effects := make([]float32, p.cols)
	p.stream(func(gradient []float32, first, n int) {
		for i := range n {
			w.DecodeRows(first+i, 1, row)
			addProducts(effects, gradient[i*p.cols:], row)
		}
	})
	return effects, nil
}

// windowSums adds up the elementwise products of two rows over the positions of each window.
func (p *Product) windowSums(x, y func(row int) []float32) []float32 {
	b := p.m.back.b
	sums := make([]float32, len(b.windows)*p.cols)
	p.m.pool.Run(len(b.windows), func(i int) {
		for row := b.start[i]; row < b.start[i]+len(b.windows[i]); row++ {
			addProducts(sums[i*p.cols:][:p.cols], x(row), y(row))
		}
	})
	return sums
}
