package quant

import (
	"math"
	"math/bits"

	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/packed"
)

// octet is the number of weights whose signs are stored together.
const octet = 8

// digits is the number of parts of a point: single coordinates, or pairs if it has 8.
const digits = 4

// neighbours is the number of points that are compared for weights.
const neighbours = len(kernel.Points{})

// codebookIndex finds the points of a codebook that are near to weights.
//
// Weights fall in the cell of the coordinates' values that are nearest to each. For each cell there
// is a list of the points next to it, of which the best one by the importances is taken.
type codebookIndex struct {
	book        *packed.GGMLCodebook
	values      []float64       // of a coordinate
	per         float64         // number of values in a unit
	coordinates []float64       // of all points
	near        []kernel.Points // by cell, with each point's code in its upper 16 bits
	table       [8]float64      // the values, padded with zeros
}

// chosen holds the codes of 8 weights, and sums over them that a fit of their scale needs.
type chosen struct {
	first, second uint16 // Only points with 4 coordinates need the second code.
	signs         uint8
	rounding
}

// nearest returns points near to 8 weights x with importances v: a small Σ v·(x - scale·k)². The
// scale is positive. If the type has an offset, k is the value of a point plus the given offset.
func (p *codebookIndex) nearest(x, v *[octet]float64, scale, offset float64) (c chosen) {
	inverse := 1 / scale
	var size [octet]float64 // what the points are to be near to: in units of the scale, without signs or offset
	var cells [octet]int
	if offset != 0 {
		for j, w := range x {
			size[j] = float64(w*inverse) - offset
		}
	} else {
		var signs uint8
		for j, w := range x {
			var negative uint8 // This form compiles without a branch, which would be unpredictable.
			if w < 0 {
				negative = 1
			}
			signs |= negative << j
			size[j] = float64(math.Abs(w) * inverse)
		}
		c.signs = signs
	}
	for j := range size {
		cells[j] = p.cell(size[j])
	}
	if p.book.EvenSigns && bits.OnesCount8(c.signs)%2 == 1 {
		j := p.cheapestSign(&size, v, &cells)
		c.signs ^= 1 << j
		size[j], cells[j] = -size[j], 0
	}
	var point [octet]float64
	if p.book.Dim == 4 {
		c.first = p.search4((*[4]float64)(size[:]), (*[4]float64)(v[:]), (*[4]int)(cells[:]))
		c.second = p.search4((*[4]float64)(size[4:]), (*[4]float64)(v[4:]), (*[4]int)(cells[4:]))
		*(*[4]float64)(point[:]) = [4]float64(p.coordinates[4*int(c.first):])
		*(*[4]float64)(point[4:]) = [4]float64(p.coordinates[4*int(c.second):])
	} else {
		c.first = p.search8(&size, v, &cells)
		point = [octet]float64(p.coordinates[octet*int(c.first):])
	}
	var vxk, vkk float64
	for j := range point {
		k := point[j] + offset
		vk := float64(v[j] * k)
		vxk += float64(vk * (size[j] + offset))
		vkk += float64(vk * k)
	}
	c.rounding = rounding{float64(vxk * scale), vkk}
	return c
}

// cell returns the index of the value that is nearest to a coordinate. The result is 0 for NaN.
func (p *codebookIndex) cell(x float64) int {
	last := len(p.values) - 1
	// These branches are predictable, and limiting an integer needs none.
	const far = 1 << 30
	if at := float64((x-p.table[0])*p.per) + 0.5; at >= far {
		return last
	} else if at > -far {
		return min(max(int(at), 0), last)
	}
	return 0
}

// cheapestSign returns the weight whose sign costs least to change if all points were in the
// codebook.
func (p *codebookIndex) cheapestSign(size, v *[octet]float64, cells *[octet]int) (best int) {
	least := math.Float64bits(math.Inf(1)) // No cost is negative, so the bits have the same order.
	for j, x := range size {
		right, wrong := x-p.table[cells[j]&7], x+p.table[0]
		if e := math.Float64bits(v[j] * (float64(wrong*wrong) - float64(right*right))); e < least {
			best, least = j, e
		}
	}
	return best
}

// search4 returns the code of the best neighbour for 4 weights in the given cells.
func (p *codebookIndex) search4(x, v *[4]float64, cells *[4]int) uint16 {
	n := len(p.values)
	return uint16(p.near[cells[0]+n*(cells[1]+n*(cells[2]+n*cells[3]))].Nearest4(&p.table, x, v) >> 16)
}

// search8 is search4 for 8 weights.
func (p *codebookIndex) search8(x, v *[8]float64, cells *[8]int) uint16 {
	cell := 0
	for i := octet - 1; i >= 0; i-- {
		cell = 3*cell + cells[i]
	}
	return uint16(p.near[cell].Nearest8(&p.table, x, v) >> 16)
}
