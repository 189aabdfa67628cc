package packed

import (
	"encoding/binary"
	"fmt"
	"math/bits"

	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/kernel"
)

// Bitmask is a sparse matrix: a mask with one bit for each weight, and the weights whose bit is set
// as 16-bit numbers.
//
// Each row of the mask starts at a byte; the weight in column j has bit j&7 of byte j>>3. Values
// follow in the order of rows and, within a row, columns.
type Bitmask struct {
	rows, cols int
	stride     int // bytes of a row of the mask
	bf16       bool
	mask       []byte
	values     []byte
	starts     []int // index of the first value of each row, and the number of values
}

// BitmaskBytes returns the size of a rows x cols matrix with nnz stored weights.
func BitmaskBytes(rows, cols int, nnz int64) int64 {
	return MaskBytes(rows, cols) + 2*nnz
}

// PackBitmask stores the weights of w (rows x cols, row-major) whose keep is true: as binary16
// numbers, or as bfloat16 if bf16 is true. It returns an error if a stored weight is not finite
// after rounding.
func PackBitmask(rows, cols int, w []float32, keep []bool, bf16 bool) (*Bitmask, error) {
	stride := (cols + 7) / 8
	mask := make([]byte, rows*stride)
	for i := range rows {
		packBools(mask[i*stride:(i+1)*stride], keep[i*cols:(i+1)*cols])
	}
	values := make([]byte, 2*kernel.CountBits(mask))
	rest := values
	for i := range rows {
		row := w[i*cols:]
		for j, m := range mask[i*stride : (i+1)*stride] {
			for ; m != 0; m &= m - 1 {
				v := row[8*j+bits.TrailingZeros8(m)]
				h := float16.EncodeF16(v)
				if bf16 {
					h = float16.EncodeBF16(v)
				}
				binary.LittleEndian.PutUint16(rest, h)
				rest = rest[2:]
			}
		}
	}
	return NewBitmask(rows, cols, bf16, mask, values)
}

// packBools sets bit i&7 of dst[i>>3] where src[i] is true. dst must be zero.
func packBools(dst []byte, src []bool) {
	bit := func(set bool) byte { // without an unpredictable branch
		if set {
			return 1
		}
		return 0
	}
	for ; len(src) >= 8; src, dst = src[8:], dst[1:] {
		b := (*[8]bool)(src)
		dst[0] = bit(b[0]) | bit(b[1])<<1 | bit(b[2])<<2 | bit(b[3])<<3 | bit(b[4])<<4 | bit(b[5])<<5 | bit(b[6])<<6 | bit(b[7])<<7
	}
	for i, set := range src {
		dst[0] |= bit(set) << i
	}
}

// NewBitmask returns a matrix with the given stored parts, which it keeps. It returns an error
// unless their lengths match the shape and the mask, every value is finite, and the bits after the
// end of a row are 0.
func NewBitmask(rows, cols int, bf16 bool, mask, values []byte) (*Bitmask, error) {
	if err := checkShape(rows, cols); err != nil {
		return nil, err
	}
	stride := (cols + 7) / 8
	if len(mask) != rows*stride {
		return nil, fmt.Errorf("packed: bitmask of %d x %d weights has %d bytes, want %d", rows, cols, len(mask), rows*stride)
	}
	b := &Bitmask{rows: rows, cols: cols, stride: stride, bf16: bf16, mask: mask, values: values, starts: make([]int, rows+1)}
	nnz := 0
	for i := range rows {
		b.starts[i] = nnz
		row := mask[i*stride : (i+1)*stride]
		if row[stride-1]>>(uint(cols-1)&7)>>1 != 0 {
			return nil, fmt.Errorf("packed: bitmask has a bit set after the %d columns of row %d", cols, i)
		}
		nnz += kernel.CountBits(row)
	}
	b.starts[rows] = nnz
	if len(values) != 2*nnz {
		return nil, fmt.Errorf("packed: bitmask with %d bits set has %d bytes of values, want %d", nnz, len(values), 2*nnz)
	}
	if at := notFinite16(values, bf16); at >= 0 {
		return nil, fmt.Errorf("packed: value %d of a bitmask is NaN or infinite", at)
	}
	return b, nil
}

// Shape returns the numbers of rows and columns.
func (b *Bitmask) Shape() (rows, cols int) { return b.rows, b.cols }

// Bytes returns the number of bytes of mask and values.
func (b *Bitmask) Bytes() int64 { return int64(len(b.mask)) + int64(len(b.values)) }

// NNZ returns the number of weights whose bit is set.
func (b *Bitmask) NNZ() int64 { return int64(b.starts[b.rows]) }

// Format returns "bitmask-f16" or "bitmask-bf16".
func (b *Bitmask) Format() string {
	if b.bf16 {
		return "bitmask-bf16"
	}
	return "bitmask-f16"
}

// Parts returns the mask, a byte for 8 columns, and the values.
func (b *Bitmask) Parts() []Part {
	return []Part{
		{Name: "bitmask", Type: "U8", Shape: []int{b.rows, b.stride}, Data: b.mask},
		{Name: "values", Type: valueType(b.bf16), Shape: []int{len(b.values) / 2}, Data: b.values},
	}
}

// valueType returns the type of the values of a [Bitmask].
func valueType(bf16 bool) string {
	if bf16 {
		return "BF16"
	}
	return "F16"
}

// Kept calls f with the flat row-major index of each weight that is stored, in ascending order. Its
// value may be zero.
func (b *Bitmask) Kept(f func(i int)) {
	for row := range b.rows {
		for at, m := range b.mask[row*b.stride : (row+1)*b.stride] {
			for ; m != 0; m &= m - 1 {
				f(row*b.cols + 8*at + bits.TrailingZeros8(m))
			}
		}
	}
}

// Mask returns the mask, a byte for 8 columns, with each row beginning at a byte.
func (b *Bitmask) Mask() []byte { return b.mask }

// BF16 reports whether the values are bfloat16 numbers rather than binary16.
func (b *Bitmask) BF16() bool { return b.bf16 }

// DecodeRows writes the n rows from row first on to dst, row-major.
func (b *Bitmask) DecodeRows(first, n int, dst []float32) {
	mask, starts := b.mask[first*b.stride:(first+n)*b.stride], b.starts[first:first+n+1]
	if b.bf16 {
		kernel.ScatterBF16(dst, b.cols, mask, b.values, starts)
	} else {
		kernel.ScatterF16(dst, b.cols, mask, b.values, starts)
	}
}
