package model

import (
	"fmt"
)

// Weights is the matrix of one linear module in its stored form: dense from a checkpoint, or a
// level from a bank. A linear module computes y = W·x.
//
// Implementations must be safe for concurrent use, because rows are decoded in parallel.
type Weights interface {
	// Shape returns the numbers of output features (rows) and input features
	// (columns).
	Shape() (rows, cols int)
	// DecodeRows writes the n rows from row first on to dst as row-major
	// float32; dst has at least n*cols elements.
	DecodeRows(first, n int, dst []float32)
}

// Dense returns the weights of a linear module in the checkpoint, by its name. A stack of matrices has
// their rows one after the other.
func Dense(ck *Checkpoint, module string) (Weights, error) {
	t, err := ck.Tensor(module)
	if err != nil {
		return nil, err
	}
	if len(t.Shape) < 2 {
		return nil, fmt.Errorf("model: tensor %s has %d dimensions; a linear module's has at least 2", t.Name, len(t.Shape))
	}
	return t.Weights(), nil
}

// Weights returns a tensor with two dimensions or more as the weights of a module.
func (t Tensor) Weights() Weights { return denseWeights{t} }

type denseWeights struct{ tensor Tensor }

func (w denseWeights) Shape() (rows, cols int) { return w.tensor.Rows(), w.tensor.Cols() }

func (w denseWeights) DecodeRows(first, n int, dst []float32) { w.tensor.DecodeRows(first, n, dst) }

// Matrix is a matrix in memory, row-major. Its numbers may change between evaluations.
type Matrix struct {
	Rows, Cols int
	Data       []float32
}

// Shape implements [Weights].
func (m *Matrix) Shape() (rows, cols int) { return m.Rows, m.Cols }

// DecodeRows implements [Weights].
func (m *Matrix) DecodeRows(first, n int, dst []float32) {
	copy(dst, m.Data[first*m.Cols:(first+n)*m.Cols])
}

// Decode returns a copy of a matrix in memory.
func Decode(w Weights) *Matrix {
	rows, cols := w.Shape()
	m := &Matrix{Rows: rows, Cols: cols, Data: make([]float32, rows*cols)}
	w.DecodeRows(0, rows, m.Data)
	return m
}

// RowsAt returns a matrix with the rows of w at the given indices, in their order.
func RowsAt(w Weights, index []int) Weights { return rowsAt{w, index} }

type rowsAt struct {
	Weights
	index []int
}

func (w rowsAt) Shape() (rows, cols int) {
	_, cols = w.Weights.Shape()
	return len(w.index), cols
}

func (w rowsAt) DecodeRows(first, n int, dst []float32) {
	_, cols := w.Weights.Shape()
	for i := range n {
		w.Weights.DecodeRows(w.index[first+i], 1, dst[i*cols:])
	}
}

// ColsAt returns a matrix with the columns of w at the given indices, in their order.
func ColsAt(w Weights, index []int) Weights { return colsAt{w, index} }

type colsAt struct {
	Weights
	index []int
}

// Uncut returns the whole matrix and the columns, so that a writer can copy quantized blocks.
func (w colsAt) Uncut() (Weights, []int) { return w.Weights, w.index }

func (w colsAt) Shape() (rows, cols int) {
	rows, _ = w.Weights.Shape()
	return rows, len(w.index)
}

func (w colsAt) DecodeRows(first, n int, dst []float32) {
	_, cols := w.Weights.Shape()
	row := make([]float32, cols)
	for i := range n {
		w.Weights.DecodeRows(first+i, 1, row)
		for j, at := range w.index {
			dst[i*len(w.index)+j] = row[at]
		}
	}
}
