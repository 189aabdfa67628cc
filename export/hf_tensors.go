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
)

// chunk is the number of weights to decode at a time.
const chunk = 1 << 18

// arrays lists the tensors of the folder in forward order.
func (e *hfExport) arrays() []array {
	if !e.config.LikeLlama() {
		return e.wholeArrays()
	}
	c := e.folder
	parts, modules := map[string]*hfPart{}, map[string]*hfModule{} // by their names in the folder
	for _, m := range e.modules() {
		modules[m.Name] = m
	}
	for i, br := range c.Branches() {
		l := e.layers[br.Block]
		p := l.parts[i%len(l.parts)]
		parts[br.Norm], parts[br.QNorm], parts[br.KNorm] = p, p, p
		for _, m := range br.Modules {
			parts[m.Name] = p
		}
	}
	var list []array
	for _, t := range c.Tensors() {
		name, bias := strings.CutSuffix(t.Name, ".bias")
		name = strings.TrimSuffix(name, ".weight")
		m, p := modules[name], parts[name]
		switch {
		case name == c.EmbeddingUnit() || name == c.OwnHeadUnit():
			list = append(list, e.unit(name, t.Shape))
			e.addModule(HFModule{Unit: name, Name: name, Level: e.cand[name].Name, Type: e.options.Dtype}, list[len(list)-1])
		case m != nil && bias:
			list = append(list, e.bias(m, p.dropped))
		case m != nil:
			list = append(list, e.stored(m, p.dropped)...)
		default:
			list = append(list, e.norm(t, p))
		}
	}
	return append(list, e.cacheArrays()...)
}

// stored returns the tensors of a linear module except its bias, and adds it to the result.
func (e *hfExport) stored(m *hfModule, dropped bool) []array {
	arrays := e.module(m)
	about := HFModule{Unit: m.unit, Name: m.Name, Level: m.level, Type: e.options.Dtype, Activations: m.scheme.activations}
	if m.scheme != uncompressed {
		about.Type = m.scheme.String()
	}
	if dropped {
		about.Unit = ""
	}
	e.addModule(about, arrays...)
	return arrays
}

// addModule adds a module to the modules of the result, with the size of its tensors.
func (e *hfExport) addModule(m HFModule, arrays ...array) {
	for _, a := range arrays {
		m.Bytes += a.bytes()
	}
	e.result.Modules = append(e.result.Modules, m)
}

// unit returns the tensor of the embedding or the head.
func (e *hfExport) unit(unit string, shape []int) array {
	if level, ok := e.cand[unit]; ok {
		return e.dense(unit+".weight", shape, level.Weights.DecodeRows)
	}
	return e.copyTensor(unit+".weight", unit+".weight", shape, false)
}

// bias returns the bias of a linear module: zeros if its sub-block is dropped.
func (e *hfExport) bias(m *hfModule, dropped bool) array {
	name, shape := m.Name+".bias", []int{m.Rows}
	switch own := e.cand[m.unit].Bias; {
	case dropped:
		return e.zeros(name, shape)
	case own != nil:
		return e.dense(name, shape, func(_, _ int, dst []float32) { copy(dst, own) })
	}
	return e.copyTensor(m.unit+".bias", name, shape, false)
}

// module returns the tensors of a linear module except its bias.
func (e *hfExport) module(m *hfModule) []array {
	shape := []int{m.Rows, m.Cols}
	switch {
	case m.levels == nil:
		return []array{e.zeros(m.Name+".weight", shape)}
	case m.scheme != uncompressed:
		return compressedArrays(m.Name, m.levels, m.scheme)
	case m.level != "":
		return []array{e.dense(m.Name+".weight", shape, m.levels.DecodeRows)}
	}
	return []array{e.copyTensor(m.unit+".weight", m.Name+".weight", shape, false)}
}

// copyTensor returns a tensor of the checkpoint under a new name. If the checkpoint lacks it and
// absent is true, the tensor is zeros.
func (e *hfExport) copyTensor(from, to string, shape []int, absent bool) array {
	t, err := e.ck.Tensor(from)
	switch {
	case err != nil && absent:
		return e.zeros(to, shape)
	case err != nil: // cannot happen: Open checks that all tensors exist
		return array{name: to, dtype: e.options.Dtype, shape: shape, write: func(io.Writer) error { return err }}
	}
	return e.dense(to, shape, t.DecodeRows)
}

// zeros returns a tensor of zeros.
func (e *hfExport) zeros(name string, shape []int) array {
	return e.dense(name, shape, func(_, n int, dst []float32) { clear(dst[:n*shape[len(shape)-1]]) })
}

// dense returns a tensor in the type options.Dtype.
func (e *hfExport) dense(name string, shape []int, decode func(first, n int, dst []float32)) array {
	rows, cols := 1, shape[len(shape)-1]
	if len(shape) == 2 {
		rows = shape[0]
	}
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
