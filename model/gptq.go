package model

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
)

// gptqMatrix is a matrix as GPTQ or AWQ's GEMM layout stores it. A weight is scale · (code - zero).
// All parts are transposed, and integers are packed into 32-bit words from the lowest bit.
//
// https://github.com/AutoGPTQ/AutoGPTQ, https://github.com/casper-hansen/AutoAWQ
type gptqMatrix struct {
	rows, cols, bits int
	codes            Tensor // [cols·bits/32, rows] in GPTQ, [cols, rows·bits/32] in AWQ
	zeros            Tensor // [groups, rows·bits/32]; if it is absent, every zero is 2^(bits-1)
	scales           Tensor // [groups, rows]
	order            Tensor // [cols], the group of each column; if it is absent, span decides
	span             int    // the number of columns in a group
	awq              bool
	zeroOffset       int // GPTQ's first format stores each zero less 1
}

func (w *gptqMatrix) bytes() int64 {
	return int64(len(w.codes.data) + len(w.zeros.data) + len(w.scales.data) + len(w.order.data))
}

func (w *gptqMatrix) scheme() scheme {
	s := rowScheme(fmt.Sprint("INT", w.bits), w.span, w.cols, false)
	s.packing = "GPTQ"
	if w.awq {
		s.packing = "AWQ"
	}
	return s
}

func (w *gptqMatrix) check(string) error { return w.scales.Check() }

// integer returns integer i of a sequence whose words are stride words apart.
func (w *gptqMatrix) integer(data []byte, stride, i int) int {
	if w.awq { // A word has four even positions and then the four odd ones.
		i = i&^7 | i&1<<2 | i&7>>1
	}
	word, shift := i*w.bits/32, i*w.bits%32
	x := binary.LittleEndian.Uint32(data[4*word*stride:]) >> shift
	if shift+w.bits > 32 {
		x |= binary.LittleEndian.Uint32(data[4*(word+1)*stride:]) << (32 - shift)
	}
	return int(x & (1<<w.bits - 1))
}

func (w *gptqMatrix) group(col int) int {
	if w.order.Name == "" {
		return col / w.span
	}
	return int(binary.LittleEndian.Uint32(w.order.data[4*col:]))
}

// code returns the stored integer of a weight.
func (w *gptqMatrix) code(row, col int) int {
	if w.awq {
		return w.integer(w.codes.data[4*col*words(w.rows, w.bits):], 1, row)
	}
	return w.integer(w.codes.data[4*row:], w.rows, col)
}

// zero returns the zero point of a group of a row.
func (w *gptqMatrix) zero(row, group int) int {
	if w.zeros.Name == "" {
		return 1 << (w.bits - 1)
	}
	stored := w.integer(w.zeros.data[4*group*words(w.rows, w.bits):], 1, row)
	return (stored + w.zeroOffset) & (1<<w.bits - 1)
}

func (w *gptqMatrix) decodeRows(first, n int, dst []float32) {
	const tile = 16 // Neighbouring rows share cache lines, so they are decoded together.
	for r := 0; r < n; r += tile {
		w.decodeTile(first+r, min(tile, n-r), dst[r*w.cols:])
	}
}

func (w *gptqMatrix) decodeTile(first, n int, dst []float32) {
	groups, size := w.scales.Rows(), w.scales.kind.BlockBytes()
	scales, zeros := make([]float32, groups*n), make([]int, groups*n)
	for g := range groups {
		w.scales.kind.Decode(scales[g*n:][:n], w.scales.data[(g*w.rows+first)*size:][:n*size])
		for r := range n {
			zeros[g*n+r] = w.zero(first+r, g)
		}
	}
	for col := range w.cols {
		at := w.group(col) * n
		for r := range n {
			dst[r*w.cols+col] = scales[at+r] * float32(w.code(first+r, col)-zeros[at+r])
		}
	}
}

// inferSizes sets the packing and the sizes from the shapes, since a module may override the
// settings, and since they may be wrong. It reports whether the parts fit together.
func (w *gptqMatrix) inferSizes(declared []scheme) bool {
	if len(w.codes.Shape) != 2 || len(w.scales.Shape) != 2 || !w.scales.kind.Known() || len(w.scales.data) == 0 {
		return false
	}
	groups := w.scales.Rows()
	w.rows = w.scales.Cols()
	w.awq = w.codes.Cols() != w.rows
	if n := elements(w.order.Shape); len(w.order.Shape) == 1 && n > 0 && words(n, w.bits) != w.codes.Rows() && !w.awq {
		w.bits = 32 * w.codes.Rows() / n
	}
	if len(w.zeros.Shape) == 2 && w.zeros.Cols() != words(w.rows, w.bits) {
		w.bits = 32 * w.zeros.Cols() / w.rows
	}
	if !slices.Contains([]int{2, 3, 4, 8}, w.bits) || w.awq && w.bits != 4 {
		return false
	}
	fits := func(t Tensor, shape ...int) bool {
		return t.Name == "" || t.Type == "I32" && slices.Equal(t.Shape, shape)
	}
	line := words(w.rows, w.bits)
	w.cols = 32 * w.codes.Rows() / w.bits
	codes := []int{words(w.cols, w.bits), w.rows}
	if w.awq {
		w.cols = w.codes.Rows()
		codes = []int{w.cols, line}
	}
	if w.cols < groups || !fits(w.codes, codes...) || !fits(w.zeros, groups, line) || !fits(w.order, w.cols) {
		return false
	}
	w.span = groupSize(w.cols, groups, declared)
	if groups > 1 && allZero(w.order.data) { // Some tools save g_idx without filling it in.
		w.order = Tensor{}
	}
	for col := range w.cols {
		if w.group(col) >= groups {
			return false
		}
	}
	return true
}

// groupSize returns the number of columns in a group. The last group may be shorter, so the shapes
// alone do not always show it.
func groupSize(cols, groups int, declared []scheme) int {
	for _, s := range declared {
		if s.width > 0 && blocksIn(cols, s.width) == groups {
			return s.width
		}
	}
	for size := 128; size >= 16; size /= 2 {
		if blocksIn(cols, size) == groups {
			return size
		}
	}
	return cols / groups
}

// decompressGPTQ replaces the parts of each GPTQ or AWQ module by one tensor.
func (c *Checkpoint) decompressGPTQ(q *quantizationJSON) error {
	var inGPTQ []*gptqMatrix
	declared := q.schemes()
	for _, name := range slices.Sorted(maps.Keys(c.tensors)) {
		module, ok := strings.CutSuffix(name, ".qweight")
		if !ok {
			continue
		}
		w := &gptqMatrix{
			codes: c.remove(name), zeros: c.remove(module + ".qzeros"), scales: c.remove(module + ".scales"),
			order: c.remove(module + ".g_idx"), bits: cmp.Or(q.Bits, 4),
		}
		if !w.inferSizes(declared) {
			return fault.Unsupported("tensor %s (%s %v) with scales %v, qzeros %v and g_idx %v is not in the layout of "+
				"GPTQ or AWQ", name, w.codes.Type, w.codes.Shape, w.scales.Shape, w.zeros.Shape, w.order.Shape)
		}
		if !w.awq {
			w.zeroOffset, inGPTQ = q.zeroOffset(), append(inGPTQ, w)
		}
		weight := module + weightSuffix
		c.tensors[weight] = Tensor{
			Name: weight, Shape: []int{w.rows, w.cols}, Type: w.scheme().numbers, kind: notDecoded, compressed: w,
		}
	}
	c.checkZeros(q, inGPTQ)
	c.checkOrder(q, inGPTQ)
	return nil
}

// emptyGPTQBias reports whether a tensor is one of the biases of zeros that AutoGPTQ adds to
// modules which have no bias.
func (c *Checkpoint) emptyGPTQBias(name string) bool {
	module, bias := strings.CutSuffix(name, ".bias")
	_, quantized := c.tensors[module+weightSuffix].compressed.(*gptqMatrix)
	return bias && quantized && allZero(c.tensors[name].data)
}
