package packed

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/internal/float16"
)

// GGML is a matrix in blocks of a ggml type, row after row as in a GGUF file.
type GGML struct {
	whole
	t      GGMLType
	stride int // bytes of a row
	data   []byte
}

// NewGGML returns a matrix with the given blocks, which it keeps. It returns an error unless cols
// is a multiple of the block size, the length of data matches the shape, and every scale is finite.
func NewGGML(t GGMLType, rows, cols int, data []byte) (*GGML, error) {
	if !t.Quantized() {
		return nil, fmt.Errorf("packed: no matrix has %v", t)
	}
	if err := checkShape(rows, cols); err != nil {
		return nil, err
	}
	if cols%t.Block() != 0 {
		return nil, fmt.Errorf("packed: rows of %d weights are not whole blocks of %v, which have %d", cols, t, t.Block())
	}
	if want := t.Bytes(rows, cols); int64(len(data)) != want {
		return nil, fmt.Errorf("packed: blocks of %d x %d weights in %v have %d bytes, want %d", rows, cols, t, len(data), want)
	}
	size := t.BlockBytes()
	for at := 0; at < len(data); at += size {
		if !t.Finite(data[at : at+size]) {
			return nil, fmt.Errorf("packed: block %d of a matrix in %v has a NaN or an infinity", at/size, t)
		}
	}
	return &GGML{whole: whole{rows, cols}, t: t, stride: cols / t.Block() * size, data: data}, nil
}

// Type returns the type of the blocks.
func (g *GGML) Type() GGMLType { return g.t }

// Data returns the blocks, row after row. It must not be changed.
func (g *GGML) Data() []byte { return g.data }

// Bytes returns the number of bytes of the blocks.
func (g *GGML) Bytes() int64 { return int64(len(g.data)) }

// Format returns "ggml-" and the name of the type.
func (g *GGML) Format() string { return "ggml-" + g.t.String() }

// Parts returns the blocks.
func (g *GGML) Parts() []Part {
	return []Part{{Name: "blocks", Type: "U8", Shape: []int{g.rows, g.stride}, Data: g.data}}
}

// DecodeRows writes the n rows from row first on to dst, row-major.
func (g *GGML) DecodeRows(first, n int, dst []float32) {
	g.t.Decode(dst[:n*g.cols], g.data[first*g.stride:(first+n)*g.stride])
}

// Scales returns the scale of each block and, in types that have one, its minimum. In K-quants these
// are the numbers that the small scales and minima of the sub-blocks are multiplied by.
func (g *GGML) Scales() (scales []float32, group int) {
	f := g.t.form()
	for block := range slices.Chunk(g.data, f.bytes) {
		for _, at := range f.halves {
			scales = append(scales, half(block[at:]))
		}
		if g.t == IQ1M { // whose scale is in pieces
			scales = append(scales, float16.DecodeF16(unpackIQ1M(block).Scale))
		}
	}
	return scales, f.block
}

// Rescale implements [Rescalable].
func (g *GGML) Rescale(scales []float32) Rescalable {
	out := *g
	out.data = bytes.Clone(g.data)
	f := g.t.form()
	next := 0
	for block := range slices.Chunk(out.data, f.bytes) {
		for _, at := range f.halves {
			binary.LittleEndian.PutUint16(block[at:], encodeScale(scales[next]))
			next++
		}
		if g.t == IQ1M {
			b := unpackIQ1M(block)
			b.Scale = encodeScale(scales[next])
			packIQ1M(block, &b)
			next++
		}
	}
	return &out
}
