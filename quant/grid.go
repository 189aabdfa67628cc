package quant

import (
	"fmt"

	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/packed"
)

// grid is the set of values of the weights in a group: scale · (code - zero).
type grid struct {
	scale    float32 // positive, a binary16 number
	zero     float32 // an integer from 0 to the largest code
	low, top float32 // the range of code - zero
}

// minScale is the smallest positive binary16 number. It replaces scales that round to 0; the
// weights are then stored as 0.
const minScale = 0x1p-24

// newGrid returns the grid for weights from low <= 0 to high >= 0, and the bits of its scale. If
// both are 0 the grid reaches from -1 to 1. ok is false if the scale does not fit in binary16.
func newGrid(l packed.Layout, low, high float32) (g grid, scale uint16, ok bool) {
	if l.Symmetric {
		high = max(high, -low)
		low = -high
	}
	if low == high {
		low, high = -1, 1
	}
	top := float32(l.MaxCode())
	// Dividing first keeps the range of finite weights finite.
	scale = float16.EncodeF16(high/top - low/top)
	if scale == 0 {
		scale = float16.EncodeF16(minScale)
	}
	if scale >= 0x7c00 {
		return grid{}, 0, false
	}
	g.scale = float16.DecodeF16(scale)
	if l.Symmetric {
		g.zero = float32(int(1) << (l.Bits - 1))
	} else {
		g.zero = min(round(min(-low/g.scale, top)), top)
	}
	g.low, g.top = -g.zero, top-g.zero
	return g, scale, true
}

// scaleTooLarge returns the error for n weights of a row, from column first on, that have no grid.
func scaleTooLarge(row, first, n int) error {
	return fmt.Errorf("row %d: the scale of columns %d to %d does not fit in 16 bits", row, first, first+n-1)
}

// code returns the integer for w, minus the zero point.
func (g *grid) code(w float32) float32 {
	return round(min(max(w/g.scale, g.low), g.top))
}

// round rounds x to the nearest integer, ties to even, for |x| below 2^22: the sum has no bits
// below the unit.
func round(x float32) float32 {
	const shift = 3 << 22
	return (x + shift) - shift
}
