package export

import (
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
)

// chunk is the number of weights to decode at a time.
const chunk = 1 << 18

// arrays lists the tensors of the checkpoint in forward order.
func (e *hfExport) arrays() (list []array) {
	for _, s := range e.stored {
		list = append(list, e.arraysOf(s)...)
	}
	return append(list, e.cacheArrays()...)
}

// arraysOf returns a stored tensor, or the parts that replace it if it is quantized.
func (e *hfExport) arraysOf(s model.StoredTensor) []array {
	if s.Sources == nil {
		return []array{e.dense(s.Name, s.Shape, filled{shape: s.Shape}.DecodeRows)}
	}
	var sources []model.Weights
	for _, name := range s.Sources {
		t := e.tensors[name]
		if t.scheme != uncompressed {
			return compressedArrays(s, t.level.Weights, t.scheme)
		}
		sources = append(sources, t.level.Weights)
	}
	w := s.Weights(sources...)
	switch {
	case s.Transposed:
		return []array{e.dense(s.Name, []int{s.Shape[1], s.Shape[0]}, transposed(w))}
	case s.F32:
		return []array{{name: s.Name, dtype: "F32", shape: s.Shape, write: writeFloats(model.Decode(w).Data)}}
	}
	return []array{e.dense(s.Name, s.Shape, w.DecodeRows)}
}

// listModules describes the matrices of the checkpoint in the result.
func (e *hfExport) listModules() {
	for _, m := range e.out.Matrices() {
		t := e.tensor(m.Name)
		name := strings.Replace(moduleName(t.stored[0]), ".experts.0.", ".experts.*.", 1)
		about := HFModule{Unit: t.unit, Name: name, Level: t.level.Name, Type: e.options.Dtype, Activations: t.scheme.activations}
		if t.scheme != uncompressed {
			about.Type = t.scheme.String()
		}
		for _, s := range t.stored {
			for _, a := range e.arraysOf(s) {
				about.Bytes += a.bytes() / int64(len(s.Sources))
			}
		}
		e.addModule(about)
	}
}

// moduleName returns the name of the module whose weights a stored tensor holds.
func moduleName(s model.StoredTensor) string { return strings.TrimSuffix(s.Name, ".weight") }

// addModule adds a module to the modules of the result, with the size of its tensors.
func (e *hfExport) addModule(m HFModule, arrays ...array) {
	for _, a := range arrays {
		m.Bytes += a.bytes()
	}
	e.result.Modules = append(e.result.Modules, m)
}

// filled is a tensor whose elements all have the same value.
type filled struct {
	shape []int
	value float32
}

func (f filled) Shape() (rows, cols int) { return asMatrix(f.shape) }

func (f filled) DecodeRows(_, n int, dst []float32) {
	_, cols := f.Shape()
	for i := range n * cols {
		dst[i] = f.value
	}
}

// asMatrix returns the number of rows of a tensor, over all its outer dimensions, and their length.
func asMatrix(shape []int) (rows, cols int) {
	rows, cols = 1, 1
	for _, n := range shape {
		rows, cols = rows*cols, n
	}
	return rows, cols
}

// transposed returns a decoder of the columns of a matrix. It holds the whole matrix in memory from
// the first column to the last.
func transposed(w model.Weights) func(first, n int, dst []float32) {
	var m *model.Matrix
	return func(first, n int, dst []float32) {
		if m == nil {
			m = model.Decode(w)
		}
		for j := range n {
			for i := range m.Rows {
				dst[j*m.Rows+i] = m.Data[i*m.Cols+first+j]
			}
		}
		if first+n == m.Cols {
			m = nil
		}
	}
}

// dense returns a tensor in the type options.Dtype.
func (e *hfExport) dense(name string, shape []int, decode func(first, n int, dst []float32)) array {
	rows, cols := asMatrix(shape)
	return array{name: name, dtype: e.options.Dtype, shape: shape, write: func(w io.Writer) error {
		step := min(max(chunk/cols, 1), rows)
		values, raw := make([]float32, step*cols), make([]byte, 0, 4*step*cols)
		kind := map[string]packed.GGMLType{"F32": packed.F32, "F16": packed.F16, "BF16": packed.BF16}[e.options.Dtype]
		var change rounding
		for first := 0; first < rows; first += step {
			n := min(step, rows-first)
			x := values[:n*cols]
			decode(first, n, x)
			raw = kind.AppendFloats(raw[:0], x)
			if at := change.add(x, raw, e.options.Dtype); at >= 0 {
				return fmt.Errorf("tensor %s: the weight in row %d, column %d, %v, is not finite in %s%s", name, first+at/cols, at%cols, x[at], e.options.Dtype, e.rangeAdvice())
			}
			if _, err := w.Write(raw); err != nil {
				return err
			}
		}
		if change.count > 0 {
			e.result.Rounded = append(e.result.Rounded, name)
		}
		e.result.Changed += change.count
		e.result.MaxRelative = max(e.result.MaxRelative, change.relative)
		if change.error > 0 {
			e.result.MaxError = max(e.result.MaxError, change.error/change.top)
		}
		return nil
	}}
}

// rangeAdvice returns the suggestion for a weight that is out of range.
func (e *hfExport) rangeAdvice() string {
	if e.options.Dtype == "F16" {
		return ": use BF16"
	}
	return ""
}

// rounding counts and measures the changes to the values of a tensor.
type rounding struct {
	count    int64
	relative float64 // largest change relative to the value
	error    float64 // largest change
	top      float64 // largest value
}

// add compares values with the bytes written for them. It returns the index of the first one that
// is not finite, or became so when it was written, or -1.
func (r *rounding) add(x []float32, raw []byte, dtype string) int {
	for i, v := range x {
		y := v
		switch dtype {
		case "BF16":
			y = float16.DecodeBF16(binary.LittleEndian.Uint16(raw[2*i:]))
		case "F16":
			y = float16.DecodeF16(binary.LittleEndian.Uint16(raw[2*i:]))
		}
		if d := float64(y) - float64(y); d != 0 { // NaN
			return i
		}
		r.top = max(r.top, math.Abs(float64(v)))
		if y != v {
			d := math.Abs(float64(y) - float64(v))
			r.count++
			r.error, r.relative = max(r.error, d), max(r.relative, d/math.Abs(float64(v)))
		}
	}
	return -1
}

// noteRounding notes how far the folder differs from what was evaluated.
func (e *hfExport) noteRounding() {
	r := &e.result
	if r.Changed > 0 {
		e.note("%d values were rounded to %s, by up to %.2g of the largest value of their tensor", r.Changed, r.Dtype, r.MaxError)
	}
	if r.Dtype == "BF16" && slices.ContainsFunc(e.schemes, func(s scheme) bool { return s.format == formatPacked }) {
		e.note("scales of packed levels are F16 numbers: a runtime that computes in BF16 rounds them to 8 bits")
	}
}
