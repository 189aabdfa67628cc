package model

import (
	"slices"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/packed"
)

// transposed is a matrix of single numbers that is stored column after column, or a stack of them.
type transposed struct {
	kind       packed.GGMLType
	data       []byte
	rows, cols int // of one matrix
}

// transpose exchanges the last two dimensions of a tensor that is not quantized.
func (t Tensor) transpose() Tensor {
	n := len(t.Shape)
	t.Shape = slices.Clone(t.Shape)
	slices.Reverse(t.Shape[n-2:])
	t.compressed = transposed{t.kind, t.data, t.Shape[n-2], t.Shape[n-1]}
	t.kind, t.data = notDecoded, nil
	return t
}

func (t transposed) bytes() int64 { return int64(len(t.data)) }

func (t transposed) decodeRows(first, n int, dst []float32) {
	size := t.kind.BlockBytes()
	if left := t.rows - first%t.rows; n > left { // The other rows belong to the next matrix.
		t.decodeRows(first+left, n-left, dst[left*t.cols:])
		n = left
	}
	column := make([]float32, n)
	for j := range t.cols {
		at := ((first/t.rows*t.cols+j)*t.rows + first%t.rows) * size
		t.kind.Decode(column, t.data[at:at+n*size])
		for i, x := range column {
			dst[i*t.cols+j] = x
		}
	}
}

func (t transposed) check(name string) error {
	size := t.kind.BlockBytes()
	for at := finitePrefix(t.kind, t.data); at < len(t.data); at += size {
		if !t.kind.Finite(t.data[at : at+size]) {
			return fault.NotFinite("tensor %s: NaN or infinite weight in row %d, column %d", name, at/size%t.rows, at/size/t.rows)
		}
	}
	return nil
}
