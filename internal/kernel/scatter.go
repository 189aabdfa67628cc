package kernel

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/bits"
	"unsafe"

	"github.com/paretopress/paretopress/internal/float16"
)

// ScatterF16 writes len(starts)-1 rows of a sparse matrix with cols columns to dst, row-major: 0
// for columns whose bit is clear, and the next value for columns whose bit is set.
//
// mask has (cols+7)/8 bytes for each row. The bit of column j is bit j&7 of byte j>>3; bits after
// the last column are 0. values are little-endian binary16 numbers, all finite. Row i has the
// values from index starts[i] up to starts[i+1], one for each bit that is set; their number is not
// checked.
//
// The assembly always reads 32 bytes for the values of 16 columns, so it is used only for rows with
// 32 bytes after their last value. To use it for all rows except the last few of a matrix, pass the
// values up to the end of the matrix. ScatterF16 panics if dst, mask or values is too short.
func ScatterF16(dst []float32, cols int, mask, values []byte, starts []int) {
	scatter(dst, cols, mask, values, starts, false)
}

// ScatterBF16 is like [ScatterF16] for bfloat16 values.
func ScatterBF16(dst []float32, cols int, mask, values []byte, starts []int) {
	scatter(dst, cols, mask, values, starts, true)
}

func scatter(dst []float32, cols int, mask, values []byte, starts []int, bf16 bool) {
	rows, stride := len(starts)-1, (cols+7)/8
	if rows < 0 || len(dst) < rows*cols || len(mask) < rows*stride || len(values) < 2*starts[rows] {
		panic(fmt.Sprintf("kernel: %d rows of %d columns with a mask of %d bytes and %d bytes of values into %d numbers", rows, cols, len(mask), len(values), len(dst)))
	}
	v, blocks := current(), cols/lanes
	for i := range rows {
		row, mask := dst[i*cols:][:cols], mask[i*stride:][:stride]
		from, to := starts[i], starts[i+1]
		if blocks > 0 && 2*to+32 <= len(values) {
			if bf16 {
				v.scatterBF16(&row[0], &mask[0], &values[2*from], blocks)
			} else {
				v.scatterF16(&row[0], &mask[0], &values[2*from], blocks)
			}
			if row = row[blocks*lanes:]; len(row) == 0 {
				continue
			}
			from += CountBits(mask[:2*blocks])
			mask = mask[2*blocks:]
		}
		scatterGo(row, mask, values[2*from:2*to], bf16)
	}
}

// CountBits returns the number of bits set.
func CountBits(mask []byte) int {
	n := 0
	for ; len(mask) >= 8; mask = mask[8:] {
		n += bits.OnesCount64(binary.LittleEndian.Uint64(mask))
	}
	for _, m := range mask {
		n += bits.OnesCount8(m)
	}
	return n
}

func scatterF16Go(dst *float32, mask, values *byte, blocks int) {
	m := unsafe.Slice(mask, 2*blocks)
	scatterGo(unsafe.Slice(dst, blocks*lanes), m, unsafe.Slice(values, 2*CountBits(m)), false)
}

func scatterBF16Go(dst *float32, mask, values *byte, blocks int) {
	m := unsafe.Slice(mask, 2*blocks)
	scatterGo(unsafe.Slice(dst, blocks*lanes), m, unsafe.Slice(values, 2*CountBits(m)), true)
}

// scatterGo writes the columns of a row, or some of them, to dst: the next value for each bit set
// in the mask, and 0 otherwise.
func scatterGo(dst []float32, mask, values []byte, bf16 bool) {
	clear(dst)
	for j := 0; len(mask) > 0; j += 64 {
		var m uint64
		if len(mask) >= 8 {
			m, mask = binary.LittleEndian.Uint64(mask), mask[8:]
		} else {
			for k, x := range mask {
				m |= uint64(x) << (8 * k)
			}
			mask = nil
		}
		n := bits.OnesCount64(m)
		if j+64 <= len(dst) && len(values) >= 128 {
			scatter64((*[64]float32)(dst[j:]), m, (*[128]byte)(values), bf16)
		} else {
			var out [64]float32
			var in [128]byte
			copy(in[:], values)
			scatter64(&out, m, &in, bf16)
			copy(dst[j:], out[:])
		}
		values = values[2*n:]
	}
}

// scatter64 writes the next values to the positions of the bits in m. Arrays of fixed size avoid
// bounds checks.
func scatter64(out *[64]float32, m uint64, values *[128]byte, bf16 bool) {
	if bf16 {
		for at := 0; m != 0; at, m = at+2, m&(m-1) {
			out[bits.TrailingZeros64(m)&63] = float16.DecodeBF16(uint16(values[at&126]) | uint16(values[at&126+1])<<8)
		}
		return
	}
	for at := 0; m != 0; at, m = at+2, m&(m-1) {
		h := uint32(values[at&126]) | uint32(values[at&126+1])<<8
		// Same as DecodeF16 for normal numbers; values are never infinite.
		v := h&0x8000<<16 | (h&0x7fff<<13 + 0x38000000)
		if h&0x7c00 == 0 {
			v = math.Float32bits(float16.DecodeF16(uint16(h)))
		}
		out[bits.TrailingZeros64(m)&63] = math.Float32frombits(v)
	}
}
