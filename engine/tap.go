package engine

import (
	"slices"

	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/kernel"
)

// maxInputs is the largest number of inputs of modules in a branch.
const maxInputs = 4

// tap records the inputs of the linear modules of a branch for the positions of a
// batch, packed as panels of the matrix Xᵀ [cols x rows].
//
// In fast numerics the positions of each window begin at a multiple of the depth of bfloat16
// products, and zeros fill the gaps. So the sums do not depend on which windows are in a batch
// together.
type tap struct {
	numerics Numerics
	windows  [][]int32
	start    []int // first position of each window
	rows     int
	grams    []Gram // that the inputs are for
	f32      [maxInputs][]float32
	bf16     [maxInputs][]uint16

	// If plain is not nil, it takes one input row by row, and nothing is packed.
	plain *activation
	only  int
}

// tap returns the model's tap, prepared for a batch and the inputs of grams.
func (m *Model) tap(b *batch, grams []Gram) *tap {
	t := &m.inputs
	t.numerics, t.windows, t.start, t.rows, t.grams = m.numerics, b.windows, t.start[:0], 0, grams
	gaps := false
	for _, w := range b.windows {
		t.start = append(t.start, t.rows)
		n := len(w)
		if t.numerics != Exact {
			n = ceil(n, depthBF16)
		}
		gaps = gaps || n > len(w)
		t.rows += n
	}
	for i, g := range grams {
		if !g.shared() {
			continue
		}
		n := ceil(g.Cols, panelRows) * t.rows
		if t.numerics == Exact {
			t.f32[i] = grow(t.f32[i], n)
			continue
		}
		t.bf16[i] = grow(t.bf16[i], n)
		if gaps {
			clear(t.bf16[i])
		}
	}
	return t
}

// record stores a part of the input of a module at position i of a row block, from column first on,
// which is a multiple of panelRows. A nil tap does nothing.
func (t *tap) record(input int, r rowBlock, i, first int, part []float32) {
	if t == nil {
		return
	}
	if t.plain != nil {
		if input == t.only {
			copy(t.plain.row(r.row + i)[first:], part)
		}
		return
	}
	at := t.start[r.window] + r.first + i
	if t.numerics == Exact {
		for j := 0; j < len(part); j += panelRows {
			copy(t.f32[input][(first+j)*t.rows+at*panelRows:][:panelRows], part[j:])
		}
		return
	}
	var rounded [panelRows]uint16
	for j := 0; j < len(part); j += panelRows {
		n := min(panelRows, len(part)-j)
		kernel.RoundBF16(rounded[:n], part[j:j+n])
		pairs := t.bf16[input][(first+j)*t.rows+at/2*2*panelRows:][:2*panelRows] // pairs of this position and its neighbour
		for c, x := range rounded[:n] {
			pairs[2*c+at%2] = x
		}
	}
}

// recordExpert adds the inputs of an expert to its sums, in float32 in both numerics. One thread at
// a time may do so for an expert. A nil tap does nothing.
func (t *tap) recordExpert(input, expert int, x *operand, s *scratch) {
	if t == nil || t.grams[input].Experts == nil {
		return
	}
	g := &t.grams[input]
	g.Experts[expert] += x.n
	squares := g.ByExpert[expert]
	for i := range x.n {
		for j, v := range x.row(i) {
			squares[j] += float32(v * v)
		}
	}
	if g.Own == nil {
		return
	}
	ld := pad(x.n)
	s.input.f32, s.decode = grow(s.input.f32, g.Cols*ld), grow(s.decode, ceil(g.Cols, panelRows)*x.n)
	kernel.Transpose(s.input.f32, ld, x.data, x.ld, x.n, g.Cols)
	all := kernel.Panels{Rows: g.Cols, Cols: x.n, Data: s.decode}
	all.PackTransposed(0, x.data, x.ld, x.n)
	for first := 0; first < g.Cols; first += gramRows {
		kernel.MatMul(g.Own[expert][first*g.Cols:], g.Cols, s.input.f32[first*ld:], ld, min(gramRows, g.Cols-first), &all, first/panelRows, all.Panels(), true)
	}
}

// peakOf returns the [Gram.Peak] of one input.
func peakOf(x []float32) (peak float32) {
	for block := range slices.Chunk(x, panelRows) {
		var sum float32
		for _, v := range block {
			sum += max(v, -v)
		}
		peak = max(peak, sum)
	}
	return peak
}

// peak returns the [Gram.Peak] of the batch for the features [from, to) of an input. A panel is as
// wide as a block of the peak, and from is a multiple of that width.
func (t *tap) peak(input, from, to int) (peak float32) {
	for first := from; first < to; first += panelRows {
		n := min(panelRows, to-first)
		for i := range t.rows {
			var sum float32
			if t.numerics == Exact {
				for _, x := range t.f32[input][first*t.rows+i*panelRows:][:n] {
					sum += max(x, -x)
				}
			} else {
				pairs := t.bf16[input][first*t.rows+i/2*2*panelRows+i%2:]
				for c := range n {
					sum += float16.DecodeBF16(pairs[2*c] &^ 0x8000)
				}
			}
			peak = max(peak, sum)
		}
	}
	return peak
}

// gramRows is the number of rows of a Gram that a thread adds to at a time.
const gramRows = 2 * panelRows

// product adds the batch's part to rows first … first+gramRows-1 of a Gram, starting at the
// diagonal.
func (t *tap) product(g *Gram, input int, first int, s *scratch) {
	n := min(gramRows, g.Cols-first)
	sum := g.Sum[first*g.Cols+first:]
	if t.numerics == Exact {
		x := t.f32[input]
		ld := pad(t.rows)
		s.input.f32 = grow(s.input.f32, gramRows*ld)
		for j := 0; j < n; j += panelRows {
			kernel.Transpose(s.input.f32[j*ld:], ld, x[(first+j)*t.rows:], panelRows, t.rows, min(panelRows, n-j))
		}
		rest := kernel.Panels{Rows: g.Cols - first, Cols: t.rows, Data: x[first*t.rows:]}
		kernel.MatMul(sum, g.Cols, s.input.f32, ld, n, &rest, 0, rest.Panels(), true)
		return
	}
	x := t.bf16[input]
	ld := padBF16(t.rows)
	s.input.bf16 = grow(s.input.bf16, gramRows*ld)
	for j := range n {
		at := first + j
		column := x[at/panelRows*panelRows*t.rows+at%panelRows*2:]
		row := s.input.bf16[j*ld:][:t.rows]
		for i := 0; i < len(row); i += 2 {
			copy(row[i:i+2], column[i*panelRows:])
		}
	}
	rest := kernel.PanelsBF16{Rows: g.Cols - first, Cols: t.rows, Data: x[first*t.rows:]}
	kernel.MatMulBF16(sum, g.Cols, s.input.bf16, ld, n, &rest, 0, rest.Panels(), true)
}
