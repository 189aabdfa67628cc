package training

import (
	"slices"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/sparseft"
)

// cut is the part of a module that a narrower sub-block keeps. The zero cut keeps everything.
type cut struct {
	index   []int // rows or columns that stay, in ascending order; nil: all
	columns bool  // they are columns
}

// apply returns the part of a matrix. It follows the changes of the matrix.
func (c cut) apply(w model.Weights) model.Weights {
	switch {
	case c.index == nil:
		return w
	case c.columns:
		return model.ColsAt(w, c.index)
	}
	return model.RowsAt(w, c.index)
}

// widen returns the gradient of the whole module, rows x cols, given the part's gradient: it is
// zero outside.
func (c cut) widen(g evaluator.Gradient, rows, cols int) sparseft.Factored {
	if c.index == nil {
		return g
	}
	w := widened{cut: c, part: g, rows: rows, cols: cols, at: make([]int32, cols)}
	if !c.columns {
		w.at = make([]int32, rows)
	}
	for i := range w.at {
		w.at[i] = -1
	}
	for i, at := range c.index {
		w.at[at] = int32(i)
	}
	return w
}

// widened is the gradient of a module of which only a part was used.
type widened struct {
	cut
	part       evaluator.Gradient
	rows, cols int
	at         []int32 // place of each row or column in the part; -1: none
}

// Rows implements [sparseft.Gradient].
func (w widened) Rows(dst []float32, from, to int) {
	if w.columns {
		part := make([]float32, (to-from)*len(w.index))
		w.part.Rows(part, from, to)
		w.spread(dst, part, to-from, w.cols)
		return
	}
	clear(dst[:(to-from)*w.cols])
	first, _ := slices.BinarySearch(w.index, from)
	last, _ := slices.BinarySearch(w.index, to)
	if first == last {
		return
	}
	part := make([]float32, (last-first)*w.cols)
	w.part.Rows(part, first, last)
	for i, row := range w.index[first:last] {
		copy(dst[(row-from)*w.cols:], part[i*w.cols:][:w.cols])
	}
}

// At implements [sparseft.Gradient].
func (w widened) At(dst []float32, indices []int32) {
	var inside []int32 // flat in the part, ascending like indices
	var to []int
	for i, at := range indices {
		row, col, n := at/int32(w.cols), at%int32(w.cols), int32(w.cols)
		if w.columns {
			col, n = w.at[col], int32(len(w.index))
		} else {
			row = w.at[row]
		}
		dst[i] = 0
		if row >= 0 && col >= 0 {
			inside, to = append(inside, row*n+col), append(to, i)
		}
	}
	part := make([]float32, len(inside))
	w.part.At(part, inside)
	for i, x := range part {
		dst[to[i]] = x
	}
}

// Left implements [sparseft.Factored].
func (w widened) Left(dst, u []float32, k int) {
	if !w.columns {
		w.part.Left(dst, w.narrow(u, k, w.rows), k)
		return
	}
	part := make([]float32, k*len(w.index))
	w.part.Left(part, u, k)
	w.spread(dst, part, k, w.cols)
}

// Right implements [sparseft.Factored].
func (w widened) Right(dst, v []float32, k int) {
	if w.columns {
		w.part.Right(dst, w.narrow(v, k, w.cols), k)
		return
	}
	part := make([]float32, k*len(w.index))
	w.part.Right(part, v, k)
	w.spread(dst, part, k, w.rows)
}

// narrow returns the columns of a k x n matrix that belong to the part.
func (w widened) narrow(whole []float32, k, n int) []float32 {
	out := make([]float32, k*len(w.index))
	for i := range k {
		for j, at := range w.index {
			out[i*len(w.index)+j] = whole[i*n+at]
		}
	}
	return out
}

// spread puts the columns of part in their places in a k x n matrix, whose other columns are zero.
func (w widened) spread(dst, part []float32, k, n int) {
	clear(dst[:k*n])
	for i := range k {
		for j, at := range w.index {
			dst[i*n+at] = part[i*len(w.index)+j]
		}
	}
}

// zeros is the gradient of a module that was not used.
type zeros struct{ rows, cols int }

func (zeros) At(dst []float32, indices []int32) { clear(dst[:len(indices)]) }

func (z zeros) Rows(dst []float32, from, to int) { clear(dst[:(to-from)*z.cols]) }

func (z zeros) Left(dst, _ []float32, k int) { clear(dst[:k*z.cols]) }

func (z zeros) Right(dst, _ []float32, k int) { clear(dst[:k*z.rows]) }
