package packed

import (
	"encoding/binary"
	"fmt"

	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/kernel"
)

// SharedCodebook is a matrix whose codes stand for the numbers of one codebook, times the scale of a
// group of consecutive columns of a row. All numbers are binary16. Codes are packed as in [Grouped].
type SharedCodebook struct {
	codes
	layout       Layout // not symmetric
	scales, book []byte // [rows][groups], [2^bits]
	numbers      []float32
}

// formatShared is the first word in the form of a SharedCodebook matrix.
const formatShared = "shared"

// SharedCodebookBytes is the size of a rows x cols [SharedCodebook] matrix.
func (l Layout) SharedCodebookBytes(rows, cols int) int64 {
	return int64(codesBytes(rows, cols, l.Bits)) + 2*int64(rows*l.Groups(cols)) + 2<<l.Bits
}

// PackSharedCodebook stores codes (rows x cols, row-major), scales (rows x groups) and the codebook
// (2^bits), the latter two as binary16 bits.
func PackSharedCodebook(rows, cols int, l Layout, codes []uint8, scales, book []uint16) (*SharedCodebook, error) {
	return newSharedCodebook(rows, cols, l, packCodes(rows, cols, l.Bits, codes), halves(scales), halves(book))
}

// newSharedCodebook returns a matrix with the given stored parts, which it keeps.
func newSharedCodebook(rows, cols int, l Layout, data, scales, book []byte) (*SharedCodebook, error) {
	c, err := l.newCodes(rows, cols, data)
	if err != nil {
		return nil, err
	}
	if want := 2 * rows * l.Groups(cols); len(scales) != want || len(book) != 2<<l.Bits {
		return nil, fmt.Errorf("packed: %d bytes of scales and a codebook of %d for %d x %d weights in layout %v, want %d and %d", len(scales), len(book), rows, cols, l, want, 2<<l.Bits)
	}
	if at := notFinite(scales); at >= 0 {
		return nil, fmt.Errorf("packed: scale %d of a matrix with a codebook is NaN or infinite", at)
	}
	if at := notFinite(book); at >= 0 {
		return nil, fmt.Errorf("packed: number %d of a codebook is NaN or infinite", at)
	}
	return &SharedCodebook{codes: c, layout: Layout{Bits: l.Bits, Group: l.Group}, scales: scales, book: book, numbers: decodeScales(book)}, nil
}

// Bytes returns the number of bytes of codes, scales and the codebook.
func (s *SharedCodebook) Bytes() int64 { return s.layout.SharedCodebookBytes(s.rows, s.cols) }

// Format returns "shared-" and the layout.
func (s *SharedCodebook) Format() string { return formatShared + "-" + s.layout.String() }

// Parts returns codes, scales and the codebook.
func (s *SharedCodebook) Parts() []Part {
	return []Part{
		s.part(),
		{Name: "scales", Type: "F16", Shape: []int{s.rows, s.layout.Groups(s.cols)}, Data: s.scales},
		{Name: "codebook", Type: "F16", Shape: []int{len(s.numbers)}, Data: s.book},
	}
}

// DecodeRows writes the n rows from row first on to dst, row-major.
func (s *SharedCodebook) DecodeRows(first, n int, dst []float32) {
	groups, span := s.layout.Groups(s.cols), s.layout.Span(s.cols)
	for i := first; i < first+n; i++ {
		row := dst[(i-first)*s.cols:][:s.cols]
		s.lookup(row, i, s.numbers)
		for g := range groups {
			scale := float16.DecodeF16(binary.LittleEndian.Uint16(s.scales[2*(i*groups+g):]))
			kernel.Scale(row[g*span:min((g+1)*span, s.cols)], scale)
		}
	}
}

// Scales returns the scale of each group.
func (s *SharedCodebook) Scales() (scales []float32, group int) {
	return decodeScales(s.scales), s.layout.Span(s.cols)
}

// Rescale implements [Rescalable]. It keeps the codebook.
func (s *SharedCodebook) Rescale(scales []float32) Rescalable {
	out := *s
	out.scales = encodeScales(scales)
	return &out
}
