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

// The values of quant_method whose modules have the tensors qweight, qzeros and scales.
const (
	methodGPTQ = "gptq"
	methodAWQ  = "awq"
)

// checkGPTQ refuses the variants of GPTQ and AWQ that arrange their integers for another kernel.
func (q *quantizationJSON) checkGPTQ() error {
	known := []string{"", "gptq", "gptq_v2"}
	if q.Method == methodAWQ {
		known = []string{"", "gemm"}
	}
	if !slices.Contains(known, q.layout()) {
		return fault.Unsupported("quantization_config of method %q in the layout %q (want %s)",
			q.Method, q.layout(), strings.Join(known[1:], " or "))
	}
	return nil
}

// layout returns the variant of GPTQ or AWQ, which each tool names under another key.
func (q *quantizationJSON) layout() string {
	version, _ := q.Version.(string)
	format, _ := q.Format.(string)
	switch {
	case q.Marlin:
		return "marlin"
	case q.Method == methodGPTQ:
		version = ""
	case q.Backend == "llm-awq":
		return "llm-awq"
	}
	return strings.ToLower(cmp.Or(version, q.CheckpointFormat, format))
}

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

func (w *gptqMatrix) decodeRows(first, n int, dst []float32) {
	const tile = 16 // Neighbouring rows share cache lines, so they are decoded together.
	for r := 0; r < n; r += tile {
		w.decodeTile(first+r, min(tile, n-r), dst[r*w.cols:])
	}
}

func (w *gptqMatrix) decodeTile(first, n int, dst []float32) {
	groups, size, line := w.scales.Rows(), w.scales.kind.BlockBytes(), 4*words(w.rows, w.bits)
	scales, zeros := make([]float32, groups*n), slices.Repeat([]int{1 << (w.bits - 1)}, groups*n)
	for g := range groups {
		w.scales.kind.Decode(scales[g*n:][:n], w.scales.data[(g*w.rows+first)*size:][:n*size])
		if w.zeros.Name == "" {
			continue
		}
		for r := range n {
			zeros[g*n+r] = (w.integer(w.zeros.data[g*line:], 1, first+r) + w.zeroOffset) & (1<<w.bits - 1)
		}
	}
	for col := range w.cols {
		at := w.group(col) * n
		for r := range n {
			var code int
			if w.awq {
				code = w.integer(w.codes.data[col*line:], 1, first+r)
			} else {
				code = w.integer(w.codes.data[4*(first+r):], w.rows, col)
			}
			dst[r*w.cols+col] = scales[at+r] * float32(code-zeros[at+r])
		}
	}
}

// inferSizes sets the sizes from the shapes, since a module may override those of config.json.
// It reports whether the parts fit together.
func (w *gptqMatrix) inferSizes() bool {
	if len(w.codes.Shape) != 2 || len(w.scales.Shape) != 2 || !w.scales.kind.Known() || len(w.scales.data) == 0 {
		return false
	}
	groups := w.scales.Rows()
	w.rows = w.scales.Cols()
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
	if w.span < 1 || (w.cols-1)/w.span+1 != groups {
		w.span = w.cols / groups
	}
	for col := range w.cols {
		if w.group(col) >= groups {
			return false
		}
	}
	return true
}

// decompressGPTQ replaces the parts of each GPTQ or AWQ module by one tensor.
func (c *Checkpoint) decompressGPTQ(q *quantizationJSON) error {
	for _, name := range slices.Sorted(maps.Keys(c.tensors)) {
		module, ok := strings.CutSuffix(name, ".qweight")
		if !ok {
			continue
		}
		w := &gptqMatrix{
			codes: c.remove(name), zeros: c.remove(module + ".qzeros"), scales: c.remove(module + ".scales"),
			order: c.remove(module + ".g_idx"), bits: cmp.Or(q.Bits, 4), span: q.GroupSize, awq: q.Method == methodAWQ,
		}
		if !w.awq && q.layout() != "gptq_v2" {
			w.zeroOffset = 1
		}
		if !w.inferSizes() {
			return fault.Unsupported("tensor %s (%s %v) with scales %v, qzeros %v and g_idx %v is not in the layout of %s",
				name, w.codes.Type, w.codes.Shape, w.scales.Shape, w.zeros.Shape, w.order.Shape, strings.ToUpper(q.Method))
		}
		weight := module + weightSuffix
		c.tensors[weight] = Tensor{
			Name: weight, Shape: []int{w.rows, w.cols}, Type: fmt.Sprintf("INT%d", w.bits), kind: notDecoded, compressed: w,
		}
	}
	return nil
}

// emptyGPTQBias reports whether a tensor is one of the biases of zeros that AutoGPTQ adds to
// modules which have no bias.
func (c *Checkpoint) emptyGPTQBias(name string) bool {
	module, bias := strings.CutSuffix(name, ".bias")
	_, quantized := c.tensors[module+weightSuffix].compressed.(*gptqMatrix)
	return bias && quantized && !slices.ContainsFunc(c.tensors[name].data, func(b byte) bool { return b != 0 })
}
