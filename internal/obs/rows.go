package obs

import (
	"cmp"
	"slices"

	"github.com/paretopress/paretopress/internal/kernel"
)

// outputShare takes the place of ownShare for the Gram matrix of gradients, whose correlations hold
// less well on other texts than those of inputs.
const outputShare = 1

// SweepRows lets the later rows of a matrix absorb the errors of the earlier ones, as a sweep does
// for the columns. That lowers tr(G·E·H·Eᵀ) for the errors E, where G is the Gram matrix of the
// gradients at the outputs: Σ g·gᵀ over so many tokens, with both triangles. It is overwritten.
//
// w has rows of cols weights. They are visited in the order of what their errors cost, step at a
// time. round gets the indices of some rows and the weights that they should have, and replaces
// these by what it stores. Its error ends the sweep and is returned.
//
// A. Tseng, Z. Sun and C. De Sa, Model-Preserving Adaptive Rounding, arXiv 2505.22988.
func SweepRows(each Each, w []float32, cols int, gram []float32, tokens, step int, round func(rows []int, w []float32) error) error {
	n := len(w) / cols
	shrink(gram, n, 1/(1+outputShare+tokenShare*float64(n)/float64(tokens)))
	f, err := SecondEdition.New(each, gram, n, tokens)
	if err != nil {
		return err
	}
	order, costs := make([]int, n), make([]float64, n)
	for i := range order {
		row := w[i*cols:][:cols]
		order[i], costs[i] = i, f.squares[i]*float64(kernel.Dot(row, row))
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(costs[b], costs[a]) })
	t := f.solve(order)
	errs := kernel.NewPanels(cols, n) // of the rows that are done, transposed
	targets := make([]float32, step*cols)
	for first := 0; first < n; first += step {
		rows := order[first:min(first+step, n)]
		x := targets[:len(rows)*cols]
		each.run(errs.Panels(), func(p int) { t.absorb(x[p*width:], cols, first, len(rows), errs.View(p, p+1)) })
		for i, row := range rows {
			kernel.Add(x[i*cols:][:cols], w[row*cols:][:cols])
		}
		if err := round(rows, x); err != nil {
			return err
		}
		for i, row := range rows {
			for j, q := range x[i*cols:][:cols] {
				x[i*cols+j] = w[row*cols+j] - q
			}
		}
		errs.PackTransposed(first, x, cols, len(rows))
	}
	return nil
}

// absorb writes what n rows from row first on take up of the errors of all rows before them, for
// one panel of columns. It expects each of these rows to be stored as it then is, and uses their
// part of errs as memory. The rows of dst have stride ld.
func (t *triangle) absorb(dst []float32, ld, first, n int, errs kernel.Panels) {
	own := errs.Data[first*width:][:n*width] // minus the result: the errors that the rows begin with
	clear(own)
	for j := first; j < first+n; {
		s, last := t.stripes[j/stripe], min(first+n, j-j%stripe+stripe)
		subtractProduct(errs.Data[j*width:], s.data[j%stripe*s.ld:], s.ld, last-j, errs.Data, j)
		for k := j + 1; k < last; k++ {
			subtractProduct(errs.Data[k*width:], s.data[k%stripe*s.ld+j:], s.ld, 1, errs.Data[j*width:], k-j)
		}
		j = last
	}
	for i := range n {
		for j, e := range own[i*width:][:errs.Rows] {
			dst[i*ld+j] = -e
		}
	}
}
