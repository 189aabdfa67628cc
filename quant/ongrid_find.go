package quant

import (
	"math"
	"slices"

	"github.com/paretopress/paretopress/internal/float16"
)

// precision is a format of floating-point numbers that the values of a grid were rounded to.
type precision struct {
	half  float64 // half the distance between numbers from 1 to 2
	least float64 // the same for subnormal numbers, where weights can be that small
	round func(float32) float32
}

var (
	binary32 = &precision{half: 0x1p-24, round: func(x float32) float32 { return x }}
	binary16 = &precision{half: 0x1p-11, least: 0x1p-25, round: func(x float32) float32 { return float16.DecodeF16(float16.EncodeF16(x)) }}
	bfloat16 = &precision{half: 0x1p-8, round: func(x float32) float32 { return float16.DecodeBF16(float16.EncodeBF16(x)) }}
)

// slack returns how far from x a number can be that was rounded to x, by way of float32.
func (p *precision) slack(x float32) float64 {
	power := math.Float32frombits(math.Float32bits(x) & 0x7f800000)
	return max(float64(float64(power)*(p.half+0x1p-24)), p.least)
}

// holds reports whether all of x are numbers of the format.
func (p *precision) holds(x []float32) bool {
	return !slices.ContainsFunc(x, func(v float32) bool { return p.round(v) != v })
}

// gridFinder finds the grid that a block of weights lies on: scale·k, or scale·k + offset, for
// integers k from low to top.
type gridFinder struct {
	span     int // weights in a block
	low, top int
	affine   bool // there is an offset
	signed   bool // the scale may be negative, so that k = low stands for a positive weight too
	ownZero  bool // each block has a zero point, and its k differ by at most top

	// The block that was found last.
	scale, offset uint16  // binary16 bits
	zero          int     // the code of k = 0; constant without ownZero
	codes         []uint8 // k + zero

	steps []int       // k of the grid that is being tried
	fits  [][2]uint16 // scales and offsets that give the weights
}

// find reports whether the finite weights x lie on a grid, and sets the block to it. The weights do
// not say which format they came in, so the formats that hold them are tried, the finest first.
func (f *gridFinder) find(x []float32) bool {
	near := 0.0
	for _, p := range [...]*precision{binary32, binary16, bfloat16} {
		switch {
		case !p.holds(x):
		case f.affine:
			if f.findAffine(x, p) {
				return true
			}
		case f.findMultiples(x, p, &near):
			return true
		}
	}
	if near == 0 {
		return false
	}
	// The grid's own scale has more bits than can be stored.
	return f.divide(x, near) && f.store(x, float16.EncodeF16(float32(near)))
}

// peakOf returns the weight with the largest magnitude, the first of equal ones.
func peakOf(x []float32) (peak float32) {
	size := 0.0
	for _, v := range x {
		if a := math.Abs(float64(v)); a > size {
			peak, size = v, a
		}
	}
	return peak
}

// findMultiples looks for a binary16 scale whose multiples round to x. The largest weight is some
// number of steps from 0, which bounds the scale; every such number is tried, since training need
// not leave a weight at the end of the range. If only a scale with more bits fits and *near is 0,
// it sets *near to that scale.
func (f *gridFinder) findMultiples(x []float32, p *precision, near *float64) bool {
	peak := peakOf(x)
	if peak == 0 {
		clear(f.steps)
		return f.store(x, 0)
	}
	size, slack := math.Abs(float64(peak)), p.slack(peak)
	for n := max(-f.low, f.top); n > 0; n-- {
		low, high, ok := narrow(x, p, (size-slack)/float64(n), (size+slack)/float64(n))
		if !ok || high > float16.MaxF16 {
			continue
		}
		middle := (low + high) / 2
		first, mid, last := halfBits(low), halfBits(middle), halfBits(high)
		try := func(scale int) bool {
			return scale >= max(first, 1) && scale <= last && f.reproduces(x, p, uint16(scale))
		}
		// A model that was trained in bfloat16 is likely to have scales in it, with 3 bits less.
		if try((mid + 4) &^ 7) {
			return true
		}
		for off := 0; mid+off <= last || mid-off >= first; off++ {
			if try(mid+off) || off > 0 && try(mid-off) {
				return true
			}
		}
		stored := float64(float16.DecodeF16(uint16(mid)))
		if *near == 0 && math.Abs(stored-middle) <= middle/1024 && f.divide(x, middle) && f.store(x, uint16(mid)) {
			*near = middle
		}
	}
	return false
}

// halfBits returns the bits of the binary16 number nearest to x ≥ 0, which count these numbers.
func halfBits(x float64) int { return int(float16.EncodeF16(float32(x))) }

// narrow returns the part of a range of positive scales that has a multiple within the rounding
// error of every weight. ok is false if there is none, which two or three weights off the grid
// show. The second pass takes the weights for which the first still had several multiples.
func narrow(x []float32, p *precision, low, high float64) (_, _ float64, ok bool) {
	for range 2 {
		open := false
		for _, v := range x {
			size, slack := math.Abs(float64(v)), p.slack(v)
			if size <= slack {
				continue
			}
			switch least, most := math.Ceil((size-slack)/high), math.Floor((size+slack)/low); {
			case least > most:
				return 0, 0, false
			case least < most:
				open = true
			default:
				low, high = max(low, (size-slack)/least), min(high, (size+slack)/least)
			}
		}
		if !open {
			break
		}
	}
	return low, high, true
}

// reproduces reports whether multiples of a positive scale round to x, and sets the block to them.
func (f *gridFinder) reproduces(x []float32, p *precision, scale uint16) bool {
	d := float16.DecodeF16(scale)
	if !f.divide(x, float64(d)) {
		return false
	}
	for i, v := range x {
		if p.round(d*float32(f.steps[i])) != v {
			return false
		}
	}
	return f.store(x, scale)
}

// divide sets the steps to the nearest multiples of a positive scale. It reports whether none is
// too large for any code.
func (f *gridFinder) divide(x []float32, scale float64) bool {
	most := float64(max(-f.low, f.top))
	for i, v := range x {
		k := math.RoundToEven(float64(v) / scale)
		if math.Abs(k) > most {
			return false
		}
		f.steps[i] = int(k)
	}
	return true
}

// store sets the block to the steps with a scale, if there are codes for them. Where both signs of
// the scale serve, the largest weight gets a negative k, as in ggml's quantizer.
func (f *gridFinder) store(x []float32, scale uint16) bool {
	steps := f.steps[:len(x)]
	least, most, sign := min(slices.Min(steps), 0), max(slices.Max(steps), 0), 1
	switch {
	case f.ownZero:
		if most-least > f.top {
			return false
		}
		f.zero = -least
	case f.signed && (most > f.top || peakOf(x) > 0) && -least <= f.top:
		sign, scale = -1, scale|0x8000
	case most > f.top:
		return false
	}
	f.scale, f.offset = scale, 0
	for i, k := range steps {
		f.codes[i] = uint8(sign*k + f.zero)
	}
	return true
}

// maxScales bounds the scales that are tried for an affine grid. More fit only if the weights are
// so close together that their rounding errors are about as large as a step.
const maxScales = 256

// findAffine looks for a binary16 scale and offset whose grid rounds to x. The smallest and the
// largest weight are some number of steps apart, and every such number is tried. Of several scales
// that fit it takes the middle one.
func (f *gridFinder) findAffine(x []float32, p *precision) bool {
	least, most := slices.Min(x), slices.Max(x)
	if least == most { // one step makes up for the bits that the offset lacks
		offset := float16.EncodeF16(least)
		scale := float16.EncodeF16(least - float16.DecodeF16(offset))
		for i := range x {
			f.steps[i] = 1
		}
		return f.reproducesAffine(x, p, scale, offset, 0)
	}
	width, slack := float64(most)-float64(least), max(p.slack(least), p.slack(most))
	for n := f.top; n > 0; n-- {
		if !f.evenlySpaced(x, p, float64(least), width/float64(n), slack) {
			continue
		}
		first, last := halfBits(max(width-slack-slack, 0)/float64(n)), halfBits((width+slack+slack)/float64(n))
		if last-first > maxScales {
			continue
		}
		// The smallest weight need not have code 0.
		for below := 0; below <= f.top-n; below++ {
			f.fits = f.fits[:0]
			for scale := first; scale <= last; scale++ {
				if offset, ok := f.offsetFor(x, p, uint16(scale), below); ok && f.reproducesAffine(x, p, uint16(scale), offset, below) {
					f.fits = append(f.fits, [2]uint16{uint16(scale), offset})
				}
			}
			if len(f.fits) > 0 {
				fit := f.fits[len(f.fits)/2]
				return f.reproducesAffine(x, p, fit[0], fit[1], below)
			}
		}
	}
	return false
}

// evenlySpaced reports whether all weights are whole steps above the least, within their rounding
// errors and the slack of the grid's ends, and sets the steps.
func (f *gridFinder) evenlySpaced(x []float32, p *precision, least, step, slack float64) bool {
	for i, v := range x {
		k := math.RoundToEven((float64(v) - least) / step)
		if math.Abs(float64(v)-least-float64(k*step)) > p.slack(v)+slack {
			return false
		}
		f.steps[i] = int(k)
	}
	return true
}

// offsetFor returns the binary16 number nearest to the middle of the offsets that fit a scale, if
// the codes are the steps plus below.
func (f *gridFinder) offsetFor(x []float32, p *precision, scale uint16, below int) (offset uint16, ok bool) {
	d, low, high := float64(float16.DecodeF16(scale)), math.Inf(-1), math.Inf(1)
	for i, v := range x {
		rest, slack := float64(v)-float64(d*float64(f.steps[i]+below)), p.slack(v)
		if low, high = max(low, rest-slack), min(high, rest+slack); !(low <= high) {
			return 0, false
		}
	}
	return float16.EncodeF16(float32((low + high) / 2)), true
}

// reproducesAffine reports whether a scale and an offset give x with the steps plus below as codes,
// and sets the block to them.
func (f *gridFinder) reproducesAffine(x []float32, p *precision, scale, offset uint16, below int) bool {
	d, m := float16.DecodeF16(scale), float16.DecodeF16(offset)
	for i, v := range x {
		code := f.steps[i] + below
		if p.round(float32(d*float32(code))+m) != v {
			return false
		}
		f.codes[i] = uint8(code)
	}
	f.scale, f.offset = scale, offset
	return true
}
