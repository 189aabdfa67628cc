package model

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
)

// rowPairs is a matrix of ModelOpt's signed 4-bit integers. A byte has a weight of an even row in
// its lower half, and the weight below it in its upper half.
type rowPairs struct {
	codes  Tensor // [rows/2, cols]
	scales Tensor // [rows, groups]
}

func (w rowPairs) bytes() int64       { return w.codes.Bytes() + w.scales.Bytes() }
func (w rowPairs) check(string) error { return w.scales.Check() }
func (w rowPairs) span() int          { return w.codes.Cols() / w.scales.Cols() }
func (w rowPairs) scheme() scheme     { return rowScheme("INT4", w.span(), w.codes.Cols(), false) }

func (w rowPairs) decodeRows(first, n int, dst []float32) {
	cols, span, scales := w.codes.Cols(), w.span(), make([]float32, w.scales.Cols())
	for i := range n {
		row := first + i
		w.scales.DecodeRows(row, 1, scales)
		for col, pair := range w.codes.data[row/2*cols:][:cols] {
			code := int8(pair>>(row%2*4)<<4) >> 4
			dst[i*cols+col] = scales[col/span] * float32(code)
		}
	}
}

// decompressRowPairs joins the integers of ModelOpt's AWQ with their scales.
func (c *Checkpoint) decompressRowPairs(codes Tensor) error {
	scales := c.remove(codes.Name + "_scale")
	if len(codes.Shape) != 2 || len(scales.Shape) != 2 || len(codes.data) == 0 || len(scales.data) == 0 ||
		codes.Cols()%scales.Cols() != 0 {
		return fault.Malformed("tensor %s has shape %v for packed weights of shape %v", scales.Name, scales.Shape, codes.Shape)
	}
	delete(c.tensors, codes.Name+"_scale_2") // W4A8 kernels need it only for their products in FP8.
	c.tensors[codes.Name] = Tensor{
		Name: codes.Name, Shape: []int{scales.Rows(), codes.Cols()}, Type: "INT4", kind: notDecoded,
		compressed: rowPairs{codes, scales},
	}
	return nil
}

// scaledColumns is a matrix with a factor for each column.
type scaledColumns struct{ matrix, factors Tensor }

func (w scaledColumns) bytes() int64       { return w.matrix.Bytes() + w.factors.Bytes() }
func (w scaledColumns) check(string) error { return cmp.Or(w.matrix.Check(), w.factors.Check()) }

func (w scaledColumns) decodeRows(first, n int, dst []float32) {
	factors := make([]float32, w.matrix.Cols())
	w.factors.kind.Decode(factors, w.factors.data)
	w.matrix.DecodeRows(first, n, dst)
	for row := range slices.Chunk(dst[:n*len(factors)], len(factors)) {
		for col, factor := range factors {
			row[col] *= factor
		}
	}
}

// foldInputScales moves ModelOpt's pre_quant_scale into the weights. AWQ and SmoothQuant multiply a
// module's inputs by it, which is the same as multiplying the matrix's columns.
func (c *Checkpoint) foldInputScales() error {
	for _, name := range slices.Sorted(maps.Keys(c.tensors)) {
		module, ok := strings.CutSuffix(name, ".pre_quant_scale")
		t := c.tensors[module+weightSuffix]
		if !ok || t.Name == "" || !t.decodable() {
			continue
		}
		factors := c.remove(name)
		if !factors.kind.Known() || t.Cols() == 0 || elements(factors.Shape) != t.Cols() {
			return fault.Malformed("tensor %s is of type %s and shape %v, want a factor for each of %d columns",
				name, factors.Type, factors.Shape, t.Cols())
		}
		c.tensors[t.Name] = Tensor{
			Name: t.Name, Shape: t.Shape, Type: t.Type, kind: notDecoded, compressed: scaledColumns{t, factors},
		}
	}
	return nil
}
