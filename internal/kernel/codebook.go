package kernel

import (
	"math"
	"math/bits"
	"slices"
	"unsafe"
)

// Points holds 16 points of a codebook. A point's lower 16 bits are the indices of its coordinates
// among the codebook's values, with the first coordinate lowest. The upper 16 bits are its code.
type Points [16]uint32

// Codebook finds points that are near to weights. It is safe for concurrent use.
//
// Weights fall into the cell of the values that are nearest to each of them, as if the values were
// evenly spaced. Each cell has a list of points, and the best one by the importances is taken.
type Codebook struct {
	dim         int
	count       int        // number of values
	values      [8]float64 // padded with zeros
	single      [8]float32 // the values, repeated in the upper half if dim is 8
	per         float64    // number of values in a unit
	evenSigns   bool
	coordinates []float64
	near        []Points
}

// NewCodebook returns the search for points of dim coordinates, where dim is 4 or 8.
//
// The values that a coordinate can have are small ascending integers: at most 8 if dim is 4, and at
// most 3 if dim is 8. If the first value is positive, weights have separate signs, and evenSigns
// says that an even number of 8 weights must be negative. coordinates holds the points in the order
// of their codes. near holds the list of each cell, at the index whose digits in base len(values)
// are the indices of the cell's values, with the first coordinate lowest. The codebook keeps near.
//
// It panics if the sizes do not fit, or if a list has a code without coordinates.
func NewCodebook(dim int, values, coordinates []float32, near []Points, evenSigns bool) *Codebook {
	count, cells := len(values), 1
	for range dim {
		cells *= count
	}
	fits := dim == 4 && count <= 8 || dim == 8 && count <= 3
	if !fits || count < 2 || len(near) != cells {
		panic("kernel: the sizes of a codebook do not fit")
	}
	c := &Codebook{dim: dim, count: count, evenSigns: evenSigns, near: near}
	for i, v := range values {
		c.values[i], c.single[i] = float64(v), v
	}
	if dim == 8 {
		copy(c.single[4:], values)
	}
	c.per = float64(count-1) / (c.values[count-1] - c.values[0])
	for _, x := range coordinates {
		c.coordinates = append(c.coordinates, float64(x))
	}
	for i := range near {
		for _, point := range near[i] {
			_ = c.coordinates[int(point>>16)*dim+dim-1] // The assembly does not check.
		}
	}
	return c
}

// Octet is the search for the points of 8 weights. The assembly depends on the order of its fields.
type Octet struct {
	X, V   *[8]float64 // the weights, and their importances, which must not be negative
	Scale  float64     // A weight stands for Scale·k, where k is a signed coordinate plus Offset.
	Offset float64     // It must be 0 if weights have separate signs.

	// The results of [Codebook.Round] follow.

	Rounding
	Codes  [2]uint16 // Only points with 4 coordinates need the second code.
	Signs  uint8     // Bit j is set if weight j has a separate sign, and that is negative.
	unsure bool      // The assembly has left this octet to Go.
}

// octetBatch is the largest number of octets that the assembly takes in one call.
const octetBatch = 32

// Round sets the results of each octet for points with a small Σ v·(x - Scale·k)². All variants
// give the same bits. It is fastest with many octets in one call.
//
// The assembly compares the points in float32, where twice as many fit into a register. It decides
// only if the best point leads by more than the rounding errors can explain, so that the comparison
// in float64 would choose the same one. It leaves the others, a few in a thousand, to Go.
func (c *Codebook) Round(octets []Octet) {
	for batch := range slices.Chunk(octets, octetBatch) {
		c.guess(current(), batch)
		for i := range batch {
			if batch[i].unsure {
				c.round(&batch[i])
			}
		}
	}
}

// guess runs the assembly for 1 to octetBatch octets.
func (c *Codebook) guess(v variant, batch []Octet) {
	signs := 0 // the mask of the signs that are separate
	if c.values[0] > 0 {
		signs = 0xff
	}
	first, near := (*byte)(unsafe.Pointer(&batch[0])), &c.near[0][0]
	if c.dim == 4 {
		v.nearest4(first, len(batch), &c.single, c.count, c.per, signs, c.evenSigns, near, &c.coordinates[0])
	} else {
		v.nearest8(first, len(batch), &c.single, c.count, c.per, signs, c.evenSigns, near, &c.coordinates[0])
	}
}

// Without assembly, every octet is left to [Codebook.round].

func nearest4Go(octets *byte, n int, _ *[8]float32, _ int, _ float64, _ int, _ bool, _ *uint32, _ *float64) {
	all := unsafe.Slice((*Octet)(unsafe.Pointer(octets)), n)
	for i := range all {
		all[i].unsure = true
	}
}

func nearest8Go(octets *byte, n int, _ *[8]float32, _ int, _ float64, _ int, _ bool, _ *uint32, _ *float64) {
	nearest4Go(octets, n, nil, 0, 0, 0, false, nil, nil)
}

// round is the definition of [Codebook.Round].
func (c *Codebook) round(o *Octet) {
	inverse, offset, v := 1/o.Scale, o.Offset, o.V
	var size [8]float64 // what the points should be near to, in units of the scale
	var signs uint8
	if c.values[0] > 0 {
		for j, w := range o.X {
			var negative uint8 // This form compiles without a branch, which would be unpredictable.
			if w < 0 {
				negative = 1
			}
			signs |= negative << j
			size[j] = float64(math.Abs(w) * inverse)
		}
	} else {
		for j, w := range o.X {
			size[j] = float64(w*inverse) - offset
		}
	}
	var cells [8]int
	for j := range size {
		cells[j] = c.cell(size[j])
	}
	if c.evenSigns && bits.OnesCount8(signs)%2 == 1 {
		j := c.cheapestSign(&size, v, &cells)
		signs ^= 1 << j
		size[j], cells[j] = -size[j], 0
	}
	var codes [2]uint16
	var point [8]float64
	if c.dim == 4 {
		for i := range codes {
			codes[i] = c.search4((*[4]float64)(size[4*i:]), (*[4]float64)(v[4*i:]), (*[4]int)(cells[4*i:]))
			*(*[4]float64)(point[4*i:]) = [4]float64(c.coordinates[4*int(codes[i]):])
		}
	} else {
		codes[0] = c.search8(&size, v, &cells)
		point = [8]float64(c.coordinates[8*int(codes[0]):])
	}
	var vxk, vkk float64
	for j := range point {
		k := point[j] + offset
		vk := float64(v[j] * k)
		vxk += float64(vk * (size[j] + offset))
		vkk += float64(vk * k)
	}
	o.Rounding, o.Codes, o.Signs, o.unsure = Rounding{vxk * o.Scale, vkk}, codes, signs, false
}

// cell returns the index of the value that is nearest to a coordinate. The result is 0 for NaN.
func (c *Codebook) cell(x float64) int {
	// These branches are predictable, and limiting an integer needs none.
	const far = 1 << 30
	at := float64((x-c.values[0])*c.per) + 0.5
	if at >= far {
		return c.count - 1
	}
	if at > -far {
		return min(max(int(at), 0), c.count-1)
	}
	return 0
}

// cheapestSign returns the weight whose sign costs least to change if all points were in the
// codebook.
func (c *Codebook) cheapestSign(size, v *[8]float64, cells *[8]int) (best int) {
	least := math.Float64bits(math.Inf(1)) // No cost is negative, so the bits have the same order.
	for j, x := range size {
		right, wrong := x-c.values[cells[j]&7], x+c.values[0]
		if e := math.Float64bits(v[j] * (float64(wrong*wrong) - float64(right*right))); e < least {
			best, least = j, e
		}
	}
	return best
}

// search4 returns the code of the best point in the list of a cell, for 4 weights.
func (c *Codebook) search4(x, v *[4]float64, cells *[4]int) uint16 {
	var errors [4][16]float64
	for k, value := range &c.values {
		errors[0][k], errors[1][k] = weightedSquare(x[0]-value, v[0]), weightedSquare(x[1]-value, v[1])
		errors[2][k], errors[3][k] = weightedSquare(x[2]-value, v[2]), weightedSquare(x[3]-value, v[3])
	}
	n := c.count
	return c.near[cells[0]+n*(cells[1]+n*(cells[2]+n*cells[3]))].smallestSum(&errors)
}

// search8 is search4 for 8 weights. It adds up the errors of pairs of coordinates.
func (c *Codebook) search8(x, importance *[8]float64, cells *[8]int) uint16 {
	var errors [4][16]float64
	values := &c.values
	for i := range errors {
		w, v := x[2*i], importance[2*i]
		e0, e1, e2 := weightedSquare(w-values[0], v), weightedSquare(w-values[1], v), weightedSquare(w-values[2], v)
		for k := range 3 {
			second := weightedSquare(x[2*i+1]-values[k], importance[2*i+1])
			errors[i][4*k], errors[i][4*k+1], errors[i][4*k+2] = e0+second, e1+second, e2+second
		}
	}
	cell := 0
	for i := 7; i >= 0; i-- {
		cell = c.count*cell + cells[i]
	}
	return c.near[cell].smallestSum(&errors)
}

// weightedSquare rounds both products, so that no compiler fuses them with a following addition.
func weightedSquare(d, importance float64) float64 { return float64(float64(d*d) * importance) }

// smallestSum returns the code of the first point whose four groups of 4 bits select the smallest
// sum. If no sum is finite, it takes the first point.
func (p *Points) smallestSum(errors *[4][16]float64) uint16 {
	// Positive numbers are ordered like their bits, and comparing those needs no branch.
	least, best := math.Float64bits(math.Inf(1)), p[0]
	for _, c := range p {
		e := math.Float64bits(errors[0][c&15] + errors[1][c>>4&15] + errors[2][c>>8&15] + errors[3][c>>12&15])
		if e < least {
			least, best = e, c
		}
	}
	return uint16(best >> 16)
}
