package packed

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/paretopress/paretopress/internal/float16"
)

// The largest finite numbers of the FP8 formats.
const (
	MaxE4M3 = 448
	MaxE5M2 = 57344
)

// EncodeE4M3 rounds x to the nearest FP8 number with 4 exponent and 3 fraction bits, ties to even.
// Numbers that are too large become ±MaxE4M3, because the format has no infinities; a NaN stays a
// NaN.
//
// Micikevicius et al., FP8 Formats for Deep Learning, arXiv 2209.05433.
func EncodeE4M3(x float32) uint8 {
	b := math.Float32bits(x)
	sign, abs := uint8(b>>24&0x80), b&0x7fffffff
	switch {
	case abs > 0x7f800000: // NaN
		return sign | 0x7f
	case abs >= 0x43e00000: // 448
		return sign | 0x7e
	case abs < 0x3c800000: // below the smallest normal number, 2^-6
		// In a sum with 2^14, the last bit is worth 2^-9: the unit of subnormal numbers.
		return sign | uint8(math.Float32bits(math.Float32frombits(abs)+0x1p14)-0x46800000)
	}
	abs += 0x7ffff + abs>>20&1 // rounds off 20 bits, ties to even
	return sign | uint8((abs-0x3c000000)>>20)
}

// DecodeE4M3 returns the value of an FP8 E4M3 number.
func DecodeE4M3(c uint8) float32 {
	sign, abs := uint32(c&0x80)<<24, uint32(c&0x7f)
	switch {
	case abs < 8: // zero or subnormal
		return math.Float32frombits(sign | math.Float32bits(float32(abs)*0x1p-9))
	case abs == 0x7f:
		return math.Float32frombits(0x7fc00000)
	}
	return math.Float32frombits(sign | abs<<20 + 0x3c000000)
}

// ScaleE4M3 returns the scale with which the largest of some magnitudes becomes MaxE4M3; 1 if all
// are 0.
func ScaleE4M3(magnitudes []float32) float32 {
	top := float32(0)
	for _, x := range magnitudes {
		top = max(top, x)
	}
	if top == 0 {
		return 1
	}
	return top / MaxE4M3
}

// valuesE4M3 holds the values of all codes.
var valuesE4M3 = func() (v [256]float32) {
	for c := range v {
		v[c] = DecodeE4M3(uint8(c))
	}
	return v
}()

// FP8 is a matrix of FP8 E4M3 numbers with a bfloat16 scale for each row; a weight is
// scale · value, which is exact in float32.
type FP8 struct {
	whole
	codes, scales []byte
}

// FP8Bytes returns the size of a rows x cols matrix.
func FP8Bytes(rows, cols int) int64 { return int64(rows)*int64(cols) + 2*int64(rows) }

// NewFP8 returns a matrix with the given stored parts, which it keeps: codes, row-major, and
// little-endian scales. It returns an error unless their lengths match the shape and all numbers
// are finite.
func NewFP8(rows, cols int, codes, scales []byte) (*FP8, error) {
	if err := checkShape(rows, cols); err != nil {
		return nil, err
	}
	if len(codes) != rows*cols || len(scales) != 2*rows {
		return nil, fmt.Errorf("packed: %d bytes of codes and %d of scales for %d x %d weights in fp8, want %d and %d",
			len(codes), len(scales), rows, cols, rows*cols, 2*rows)
	}
	for i, c := range codes {
		if c&0x7f == 0x7f {
			return nil, fmt.Errorf("packed: weight in row %d, column %d of a matrix in fp8 is NaN", i/cols, i%cols)
		}
	}
	if at := notFinite16(scales, true); at >= 0 {
		return nil, fmt.Errorf("packed: scale %d of a matrix in fp8 is NaN or infinite", at)
	}
	return &FP8{whole: whole{rows, cols}, codes: codes, scales: scales}, nil
}

// Bytes returns the number of bytes of codes and scales.
func (f *FP8) Bytes() int64 { return FP8Bytes(f.rows, f.cols) }

// formatFP8 is the format of an FP8 matrix.
const formatFP8 = "fp8-e4m3"

// Format returns "fp8-e4m3".
func (f *FP8) Format() string { return formatFP8 }

// Parts returns codes and scales.
func (f *FP8) Parts() []Part {
	return []Part{
		{Name: "codes", Type: "U8", Shape: []int{f.rows, f.cols}, Data: f.codes},
		{Name: "scales", Type: "BF16", Shape: []int{f.rows, 1}, Data: f.scales},
	}
}

// DecodeRows writes the n rows from row first on to dst, row-major.
func (f *FP8) DecodeRows(first, n int, dst []float32) {
	for i := first; i < first+n; i++ {
		scale := float16.DecodeBF16(binary.LittleEndian.Uint16(f.scales[2*i:]))
		DecodeE4M3s(dst[(i-first)*f.cols:][:f.cols], f.codes[i*f.cols:], scale)
	}
}

// DecodeE4M3s writes scale times the values of FP8 E4M3 numbers; src has at least as many as dst.
func DecodeE4M3s(dst []float32, src []byte, scale float32) {
	for j, c := range src[:len(dst)] {
		dst[j] = scale * valuesE4M3[c]
	}
}
