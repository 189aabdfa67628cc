package packed

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/kernel"
)

// The widths of integers and the sizes of groups that MLX has kernels for.
var (
	AffineBits   = []int{8, 6, 5, 4, 3, 2}
	AffineGroups = []int{32, 64, 128}
)

// AffineLayout is the layout of an [Affine] matrix.
type AffineLayout struct {
	Bits  int  // of an integer, one of AffineBits
	Group int  // consecutive columns of a row that share a scale and a bias, one of AffineGroups
	BF16  bool // scales and biases are bfloat16 numbers, and not binary16
}

// ParseAffineLayout parses a layout as [AffineLayout.String] writes it. It does not check it.
func ParseAffineLayout(s string) (l AffineLayout, ok bool) {
	integers, _ := parseLayout(s[:max(0, strings.LastIndexByte(s, '-'))])
	l = AffineLayout{Bits: integers.Bits, Group: integers.Group, BF16: strings.HasSuffix(s, "-bf16")}
	return l, l.String() == s
}

// String returns the layout as in level names: "4b-g64-bf16".
func (l AffineLayout) String() string {
	return fmt.Sprintf("%db-g%d-%s", l.Bits, l.Group, strings.ToLower(l.Type()))
}

// Type returns safetensors' name for the type of scales and biases.
func (l AffineLayout) Type() string { return valueType(l.BF16) }

// Check returns an error unless MLX has the layout for rows of cols weights.
func (l AffineLayout) Check(cols int) error {
	switch {
	case !slices.Contains(AffineBits, l.Bits) || !slices.Contains(AffineGroups, l.Group):
		return fmt.Errorf("packed: %d bits in groups of %d; MLX has 2 to 6 and 8 bits, in groups of 32, 64 and 128", l.Bits, l.Group)
	case cols%l.Group != 0:
		return fmt.Errorf("packed: groups of %d do not divide rows of %d weights", l.Group, cols)
	}
	return nil
}

// Bytes returns the size of a rows x cols matrix.
func (l AffineLayout) Bytes(rows, cols int) int64 {
	return int64(rows) * int64(cols/l.Group) * int64(l.Group*l.Bits/8+4)
}

// Encode rounds a scale or a bias to the layout's type.
func (l AffineLayout) Encode(x float32) uint16 {
	if l.BF16 {
		return float16.EncodeBF16(x)
	}
	return float16.EncodeF16(x)
}

// Decode returns the value of a scale or a bias.
func (l AffineLayout) Decode(bits uint16) float32 {
	if l.BF16 {
		return float16.DecodeBF16(bits)
	}
	return float16.DecodeF16(bits)
}

// Affine is a matrix in the affine mode of Apple's MLX: a weight is scale · code + bias, with a
// scale and a bias for each group. Unlike the zero point of [Grouped], the bias is any number.
//
// Codes are packed as in Grouped, which makes a row the little-endian 32-bit words that MLX
// stores. Scales and biases are [rows][groups].
//
// https://ml-explore.github.io/mlx/build/html/python/_autosummary/mlx.core.quantize.html
type Affine struct {
	codes
	layout         AffineLayout
	scales, biases []byte
}

const formatAffine = "affine"

// NewAffine returns a matrix with the given stored parts, which it keeps. It returns an error
// unless their lengths match the shape and the layout, and every scale and bias is finite.
func NewAffine(rows, cols int, l AffineLayout, codes, scales, biases []byte) (*Affine, error) {
	if err := l.Check(cols); err != nil {
		return nil, err
	}
	c, err := newCodes(rows, cols, l.Bits, codes)
	if err != nil {
		return nil, err
	}
	for _, numbers := range [][]byte{scales, biases} {
		if want := 2 * rows * (cols / l.Group); len(numbers) != want {
			return nil, fmt.Errorf("packed: %d x %d weights in layout %v have %d bytes of scales or biases, want %d", rows, cols, l, len(numbers), want)
		}
		if at := notFinite16(numbers, l.BF16); at >= 0 {
			return nil, fmt.Errorf("packed: the scale or bias of group %d in layout %v is NaN or infinite", at, l)
		}
	}
	return &Affine{codes: c, layout: l, scales: scales, biases: biases}, nil
}

// PackAffine stores codes (rows x cols, row-major) and the bits of scales and biases (rows x
// groups).
func PackAffine(rows, cols int, l AffineLayout, codes []uint8, scales, biases []uint16) (*Affine, error) {
	return NewAffine(rows, cols, l, packCodes(rows, cols, l.Bits, codes), halves(scales), halves(biases))
}

// Layout returns bits, group and the type of scales and biases.
func (a *Affine) Layout() AffineLayout { return a.layout }

// Bytes returns the number of bytes of codes, scales and biases.
func (a *Affine) Bytes() int64 { return a.layout.Bytes(a.rows, a.cols) }

// Format returns "affine-" and the layout.
func (a *Affine) Format() string { return formatAffine + "-" + a.layout.String() }

// Parts returns codes, scales and biases.
func (a *Affine) Parts() []Part {
	shape := []int{a.rows, a.cols / a.layout.Group}
	return []Part{a.part(), {"scales", a.layout.Type(), shape, a.scales}, {"biases", a.layout.Type(), shape, a.biases}}
}

// unitWeights is as long as the largest group.
var unitWeights = slices.Repeat([]float32{1}, slices.Max(AffineGroups))

// DecodeRows writes the n rows from row first on to dst, row-major.
func (a *Affine) DecodeRows(first, n int, dst []float32) {
	l := a.layout
	a.decodeGroups(dst, first, n, l.Group, func(grids []kernel.Grid, at int) {
		for k := range grids {
			grids[k] = kernel.Grid{Scale: l.Decode(binary.LittleEndian.Uint16(a.scales[2*(at+k):]))}
		}
	})
	biases := a.biases[2*first*(a.cols/l.Group):]
	for k := range n * a.cols / l.Group {
		kernel.AddScaled(dst[k*l.Group:][:l.Group], unitWeights[:l.Group], l.Decode(binary.LittleEndian.Uint16(biases[2*k:])))
	}
}
