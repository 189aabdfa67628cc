package model

import (
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/packed"
)

// transposed is a matrix of single numbers that is stored column after column.
type transposed struct {
	kind       packed.GGMLType
	data       []byte
	rows, cols int
}

func (t transposed) bytes() int64 { return int64(len(t.data)) }

func (t transposed) decodeRows(first, n int, dst []float32) {
	size := t.kind.BlockBytes()
	column := make([]float32, n)
	for j := range t.cols {
		at := (j*t.rows + first) * size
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
