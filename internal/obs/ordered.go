package obs

import (
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/internal/kernel"
)

// ordered is the factor for the columns in descending order of the mean squares of their inputs.
type ordered struct {
	factor *Factor
	order  []int // order[i] is the i-th column that is visited
}

// SweepByInput is like [Factor.Sweep], but visits the columns in descending order of the mean
// squares of their inputs: the errors of the columns that matter most are absorbed by the most
// others ("act-order" in GPTQ's implementations). round receives the weights of a column as
// [Strategy] describes; what it rounds to must be chosen before.
//
// The first call does what [Factor.OrderByInput] does.
func (f *Factor) SweepByInput(w *kernel.Panels, round func(q, x []float32, row, col int)) {
	if w.Cols != f.cols {
		panic(fmt.Sprintf("obs: sweep over %d columns by the factor of %d", w.Cols, f.cols))
	}
	f.OrderByInput()
	if f.low != nil {
		var q [width]float32
		f.sweepGroups(&f.sorted, w, func(g *Group) {
			for j, col := range g.Columns {
				clear(q[g.Rows:])
				round(q[:g.Rows], g.Column(j)[:g.Rows], g.Row, col)
				g.Store(j, &q)
			}
		})
		return
	}
	o := f.byInput
	sorted := kernel.NewPanels(w.Rows, w.Cols)
	column := func(p *kernel.Panels, panel, j int) []float32 { return p.Data[(panel*f.cols+j)*width:][:width] }
	for p := range w.Panels() {
		for i, j := range o.order {
			copy(column(sorted, p, i), column(w, p, j))
		}
	}
	o.factor.Sweep(sorted, f.cols, inOrder{o.order, round})
	for p := range w.Panels() {
		for i, j := range o.order {
			copy(column(w, p, j), column(sorted, p, i))
		}
	}
}

// OrderByInput factors the Hessian in the order of [Factor.SweepByInput]. The factor keeps the result,
// so that only the first call does anything.
func (f *Factor) OrderByInput() {
	f.once.Do(func() {
		if f.low != nil {
			f.factorGroups(&f.sorted, f.descending(1))
		} else {
			f.byInput = f.reorder(f.cols > Wide)
		}
	})
}

// reorder factors the Hessian with its columns in descending order of their inputs, without the
// inverse if it is wide.
func (f *Factor) reorder(wide bool) ordered {
	order := f.descending(1)
	if f.edition > FirstEdition {
		sorted := &Factor{cols: f.cols, tokens: f.tokens, edition: f.edition, triangle: f.solve(order)}
		for i, j := range order {
			if _, dead := slices.BinarySearch(f.dead, j); dead {
				sorted.dead = append(sorted.dead, i)
			}
		}
		return ordered{sorted, order}
	}
	gram := f.reordered(order)
	sorted, err := FirstEdition.New(f.each, gram, f.cols, f.tokens)
	if err != nil {
		panic(err) // New has accepted the same numbers before
	}
	if wide {
		sorted.triangle = newHessian(gram, f.cols, f.tokens).wide(f.each)
	}
	sorted.gram = nil
	return ordered{sorted, order}
}

// reordered returns the upper triangle of the Gram matrix with its columns in another order.
func (f *Factor) reordered(order []int) []float32 {
	gram := make([]float32, len(f.gram))
	f.each.run(f.cols, func(i int) {
		a := order[i]
		for j, b := range order[i:] {
			gram[i*f.cols+i+j] = f.gram[min(a, b)*f.cols+max(a, b)]
		}
	})
	return gram
}

// inOrder is a strategy for columns that were sorted.
type inOrder struct {
	order []int
	round func(q, x []float32, row, col int)
}

func (inOrder) Begin(*kernel.Panels, int, int) {}

func (s inOrder) Round(q, x []float32, row, col int) { s.round(q, x, row, s.order[col]) }
