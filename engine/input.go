package engine

import (
	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/model"
)

// input is what some modules of a layer read: n rows of activations, which each module may round in
// its own way. Modules that round them alike share the result.
type input struct {
	m    *Model
	s    *scratch
	rows rows
	n    int
	used int // elements of s.rounded that belong to this input
}

// rounded is an input in the form that some modules read.
type rounded struct {
	by     model.Rounding
	rows   rows
	memory buffer
}

// of returns the rows as a module with the given weights reads them; they are valid until another
// input is rounded.
func (in *input) of(w *panels) rows {
	if w == nil || w.inputs == nil {
		return in.rows
	}
	for _, r := range in.s.rounded[:in.used] {
		if r.by == w.inputs {
			return r.rows
		}
	}
	if in.used == len(in.s.rounded) {
		in.s.rounded = append(in.s.rounded, rounded{})
	}
	r := &in.s.rounded[in.used]
	in.used++
	r.by, r.rows = w.inputs, in.m.roundRows(in.rows, in.n, w.shape()[1], w.inputs, &r.memory)
	return r.rows
}

// roundRows returns n rows of x as a module reads them that rounds its inputs, in the memory of a
// buffer.
func (m *Model) roundRows(x rows, n, cols int, by model.Rounding, memory *buffer) rows {
	out := m.rows(memory, max(n, blockRows), cols)
	for i := range n {
		out.set(i, cols, memory, func(row []float32) {
			x.read(i, row)
			by.Round(row)
		})
	}
	return out
}

// read copies row i to dst as float32.
func (r rows) read(i int, dst []float32) {
	if r.f32 != nil {
		copy(dst, r.f32[i*r.ld:])
		return
	}
	for j := range dst {
		dst[j] = float16.DecodeBF16(r.bf16[i*r.ld+j])
	}
}
