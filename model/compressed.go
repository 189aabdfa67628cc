package model

import (
	"encoding/binary"
	"fmt"
)

// compressed holds the weights of a module as stored by compressed-tensors: integers with a scale,
// and optionally a zero point, for each group of columns of a row.
//
// Packed integers are unsigned, of 4 or 8 bits, the least significant bits first, and each row
// starts at a 32-bit word. A weight is scale · (code - zero), where zero defaults to 2^(bits-1).
// Zero points are packed in the same way along the columns: the one of row i and group g has bits
// i·b to i·b+b-1 of the words of column g.
type compressed struct {
	rows, cols   int
	bits         int
	groups, span int  // groups in a row, and columns in a group
	stride       int  // bytes of a row of codes
	signed       bool // codes are bytes in two's complement, and so are zero points
	shared       bool // one scale for all rows
	codes        []byte
	scales       Tensor
	zeros        *Tensor
	order        []byte // the group of each column as 32-bit words; if it is nil, span decides
}

func (w *compressed) scheme() scheme {
	return rowScheme(fmt.Sprint("INT", w.bits), w.span, w.cols, w.shared)
}

// rowScheme returns the scheme of a matrix whose rows have groups of span columns, or that has only
// one scale.
func rowScheme(numbers string, span, cols int, shared bool) scheme {
	s := scheme{numbers: numbers, height: 1, width: span}
	if span >= cols {
		s.width = whole
	}
	if shared {
		s.height = whole
	}
	return s
}

func (w *compressed) group(col int) int { return int(binary.LittleEndian.Uint32(w.order[4*col:])) }

// bytes returns the size of all parts.
func (w *compressed) bytes() int64 {
	n := int64(len(w.codes)+len(w.order)) + w.scales.Bytes()
	if w.zeros != nil {
		n += w.zeros.Bytes()
	}
	return n
}

// decodeRows writes n rows from row first on to dst.
func (w *compressed) decodeRows(first, n int, dst []float32) {
	scales := make([]float32, w.groups)
	for i := first; i < first+n; i++ {
		from := i * w.groups
		if w.shared {
			from = 0
		}
		w.scales.kind.Decode(scales, w.scales.data[from*w.scales.kind.BlockBytes():][:w.groups*w.scales.kind.BlockBytes()])
		row := dst[(i-first)*w.cols:][:w.cols]
		codes := w.codes[i*w.stride:][:w.stride]
		if w.order != nil {
			for col := range row {
				g := w.group(col)
				w.decodeGroup(row[col:][:1], codes, col, scales[g], w.zero(i, g))
			}
			continue
		}
		for g, scale := range scales {
			w.decodeGroup(row[g*w.span:][:w.span], codes, g*w.span, scale, w.zero(i, g))
		}
	}
}

// zero returns the zero point of a group of a row.
func (w *compressed) zero(i, g int) int32 {
	switch {
	case w.zeros == nil && w.signed:
		return 0
	case w.zeros == nil:
		return 1 << (w.bits - 1)
	case w.shared:
		return int32(int8(w.zeros.data[0]))
	case w.signed:
		return int32(int8(w.zeros.data[i*w.groups+g]))
	}
	word := binary.LittleEndian.Uint32(w.zeros.data[4*(i*w.bits/32*w.groups+g):])
	return int32(word >> (i * w.bits % 32) & (1<<w.bits - 1))
}

// decodeGroup writes the weights from column first on.
func (w *compressed) decodeGroup(dst []float32, codes []byte, first int, scale float32, zero int32) {
	switch {
	case w.signed:
		for j, c := range codes[first:][:len(dst)] {
			dst[j] = scale * float32(int32(int8(c))-zero)
		}
	case w.bits == 8:
		for j, c := range codes[first:][:len(dst)] {
			dst[j] = scale * float32(int32(c)-zero)
		}
	default:
		for j := range dst {
			at := first + j
			dst[j] = scale * float32(int32(codes[at/2]>>(at%2*4)&15)-zero)
		}
	}
}

func (w *compressed) check(string) error { return w.scales.Check() }
