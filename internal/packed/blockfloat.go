package packed

import (
	"fmt"
	"math"

	"github.com/paretopress/paretopress/internal/kernel"
)

// BlockFloat is a matrix in block floating point: groups of consecutive columns of a row share an
// exponent, and each weight has a signed mantissa. A weight is 2^(e-127) · (code - 2^(b-1)), with e
// the byte of its group and b the bits of a code. Codes are packed as in [Grouped].
type BlockFloat struct {
	codes
	layout    Layout // symmetric
	exponents []byte // [rows][groups]
}

// formatBlockFloat is the first word in the form of a BlockFloat matrix.
const formatBlockFloat = "blockfloat"

// MaxExponent is the largest exponent of a [BlockFloat] matrix, with which weights stay finite.
func (l Layout) MaxExponent() int { return 255 - l.Bits }

// BlockFloatBytes is the size of a rows x cols [BlockFloat] matrix.
func (l Layout) BlockFloatBytes(rows, cols int) int64 {
	return int64(codesBytes(rows, cols, l.Bits)) + int64(rows*l.Groups(cols))
}

// PackBlockFloat stores codes (rows x cols, row-major) and exponents (rows x groups). It returns an
// error if an exponent is larger than [Layout.MaxExponent].
func PackBlockFloat(rows, cols int, l Layout, codes, exponents []uint8) (*BlockFloat, error) {
	return newBlockFloat(rows, cols, l, packCodes(rows, cols, l.Bits, codes), exponents)
}

// newBlockFloat returns a matrix with the given stored parts, which it keeps.
func newBlockFloat(rows, cols int, l Layout, data, exponents []byte) (*BlockFloat, error) {
	c, err := l.newCodes(rows, cols, data)
	if err != nil {
		return nil, err
	}
	if want := rows * l.Groups(cols); len(exponents) != want {
		return nil, fmt.Errorf("packed: %d exponents for %d x %d weights in layout %v, want %d", len(exponents), rows, cols, l, want)
	}
	for i, e := range exponents {
		if int(e) > l.MaxExponent() {
			return nil, fmt.Errorf("packed: exponent %d of a matrix in block floating point is %d, above %d", i, e, l.MaxExponent())
		}
	}
	return &BlockFloat{codes: c, layout: Layout{Bits: l.Bits, Group: l.Group, Symmetric: true}, exponents: exponents}, nil
}

// Bytes returns the number of bytes of codes and exponents.
func (b *BlockFloat) Bytes() int64 { return b.layout.BlockFloatBytes(b.rows, b.cols) }

// Format returns "blockfloat-" and the layout.
func (b *BlockFloat) Format() string { return formatBlockFloat + "-" + b.layout.String() }

// Parts returns codes and exponents.
func (b *BlockFloat) Parts() []Part {
	return []Part{b.part(), {Name: "exponents", Type: "U8", Shape: []int{b.rows, b.layout.Groups(b.cols)}, Data: b.exponents}}
}

// DecodeRows writes the n rows from row first on to dst, row-major.
func (b *BlockFloat) DecodeRows(first, n int, dst []float32) {
	b.decodeGroups(dst, first, n, b.layout.Span(b.cols), func(grids []kernel.Grid, at int) {
		for k := range grids {
			grids[k] = kernel.Grid{Scale: float32(math.Ldexp(1, int(b.exponents[at+k])-127)), Zero: 1 << (b.bits - 1)}
		}
	})
}
