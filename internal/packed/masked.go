package packed

import (
	"errors"
	"fmt"
	"math/bits"

	"github.com/paretopress/paretopress/internal/kernel"
)

// Masked is a pruned matrix that keeps the same number of weights in every row. The kept weights
// form a matrix of their own, in another stored form, beside a mask as in a [Bitmask].
type Masked struct {
	kept         Matrix
	cols, stride int // columns of the whole matrix, and bytes of a row of the mask
	mask         []byte
}

// MaskBytes is the size of the mask of a rows x cols matrix.
func MaskBytes(rows, cols int) int64 { return int64(rows) * int64((cols+7)/8) }

// formatMasked is the prefix of a Masked matrix's form. The form of the kept weights follows it.
const formatMasked = "masked-"

// NewMasked returns a matrix of cols columns with the given mask, which it keeps, and kept weights.
// It returns an error unless each row of the mask has a bit for each column of kept, and none after
// the end.
func NewMasked(cols int, mask []byte, kept Matrix) (*Masked, error) {
	if _, twice := kept.(*Masked); twice {
		return nil, errors.New("packed: a matrix is pruned once, not twice")
	}
	rows, n := kept.Shape()
	if err := checkShape(rows, cols); err != nil {
		return nil, err
	}
	m := &Masked{kept: kept, cols: cols, stride: (cols + 7) / 8, mask: mask}
	if len(mask) != rows*m.stride {
		return nil, fmt.Errorf("packed: the mask of %d x %d weights has %d bytes, want %d", rows, cols, len(mask), rows*m.stride)
	}
	for i := range rows {
		row := mask[i*m.stride:][:m.stride]
		if row[m.stride-1]>>(uint(cols-1)&7)>>1 != 0 {
			return nil, fmt.Errorf("packed: the mask has a bit set after the %d columns of row %d", cols, i)
		}
		if set := kernel.CountBits(row); set != n {
			return nil, fmt.Errorf("packed: row %d of the mask keeps %d weights, %d are stored", i, set, n)
		}
	}
	return m, nil
}

// unpackMasked makes a matrix of its parts, in any order; form says how the kept weights are
// stored.
func unpackMasked(form string, rows, cols int, parts []Part) (Matrix, error) {
	mask, rest, err := take(formatMasked+form, parts, "bitmask", "U8")
	if err != nil {
		return nil, err
	}
	if err := checkShape(rows, cols); err != nil {
		return nil, err
	}
	stride := (cols + 7) / 8
	if len(mask) < stride {
		return nil, fmt.Errorf("packed: a mask of %d columns has %d bytes", cols, len(mask))
	}
	kept, err := Unpack(form, rows, kernel.CountBits(mask[:stride]), rest)
	if err != nil {
		return nil, err
	}
	return packed(NewMasked(cols, mask, kept))
}

// Shape returns the numbers of rows and columns.
func (m *Masked) Shape() (rows, cols int) {
	rows, _ = m.kept.Shape()
	return rows, m.cols
}

// Bytes is the number of bytes of the mask and the kept weights.
func (m *Masked) Bytes() int64 { return int64(len(m.mask)) + m.kept.Bytes() }

// NNZ is the number of kept weights.
func (m *Masked) NNZ() int64 { return m.kept.NNZ() }

// Format returns "masked-" and the form of the kept weights.
func (m *Masked) Format() string { return formatMasked + m.kept.Format() }

// Parts returns the mask, a byte for 8 columns, and the parts of the kept weights.
func (m *Masked) Parts() []Part {
	return append([]Part{{Name: "bitmask", Type: "U8", Shape: []int{len(m.mask) / m.stride, m.stride}, Data: m.mask}}, m.kept.Parts()...)
}

// DecodeRows writes the n rows from row first on to dst, row-major.
func (m *Masked) DecodeRows(first, n int, dst []float32) {
	_, kept := m.kept.Shape()
	values := make([]float32, n*kept)
	m.kept.DecodeRows(first, n, values)
	clear(dst[:n*m.cols])
	for i := range n {
		for at, b := range m.mask[(first+i)*m.stride:][:m.stride] {
			for ; b != 0; b &= b - 1 {
				dst[i*m.cols+8*at+bits.TrailingZeros8(b)] = values[0]
				values = values[1:]
			}
		}
	}
}
