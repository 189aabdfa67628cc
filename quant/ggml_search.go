package quant

import (
	"math"

	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/packed"
)

// ggmlBlock holds the parameters of a block, without its codes.
type ggmlBlock struct {
	scale, offset uint16          // binary16 bits of d, and of m or dmin; for MXFP4 scale is the exponent
	scales, mins  [16]int         // of the sub-blocks of a super-block
	affine        [16]affineScale // of the sub-blocks, or of the block
}

// maxFits is the maximum number of repetitions of rounding and fit. Each lowers the error; few are
// needed.
const maxFits = 8

// minMax returns the range of weights.
func minMax(x []float64) (low, high float64) {
	low, high = x[0], x[0]
	for ; len(x) >= 4; x = x[4:] { // Only one comparison in four has to wait for the previous one.
		low = min(low, min(min(x[0], x[1]), min(x[2], x[3])))
		high = max(high, max(max(x[0], x[1]), max(x[2], x[3])))
	}
	for _, w := range x {
		low, high = min(low, w), max(high, w)
	}
	return low, high
}

// linear searches for the scale with the least error. It tries a grid of scales, replaces each by
// the best scale for the same rounding, and repeats that for the best one. The grid maps the
// largest weight to quarters of a step around the last integer, and then beyond it to where many
// weights are clipped. The scale can be negative, because the range of integers is not symmetric.
func (f *form) linear(x, v []float64) float64 {
	low, high := minMax(x)
	size := max(-low, high)
	if size == 0 {
		return 0
	}
	best, scale := 0.0, 0.0
	consider := func(s *fit) bool {
		a, gain := s.linear()
		if !(gain > best) {
			return false
		}
		best, scale = gain, a
		return true
	}
	last := max(-f.low, f.top)
	tries := f.fitBatch(x, v, func(s *fit) { consider(s) })
	both := func(place float64) {
		tries.add(place/size, 0)
		if f.low != -f.top {
			tries.add(-place/size, 0)
		}
	}
	for i := range 8 {
		both(last + float64(float64(i-3)*0.25))
	}
	clips := 22
	if f.brief && f.top >= 7 { // with so many codes, the best scale hardly ever clips more
		clips = 4
	}
	for i := range clips {
		both(last + 1 + float64(float64(i+1)*0.05)*last)
	}
	tries.flush()
	s := newFit(x, v)
	for range maxFits {
		if scale == 0 {
			break
		}
		if s.round(f, x, v, 1/scale, 0); !consider(&s) {
			break
		}
	}
	return scale
}

// cuts is the number of positions that affineRange tries for each end of the range, and quickCuts
// the number in a coarser search. After coordinate descent that search leaves the same errors
// within 0.3 %. Fewer scales without an offset do not: there they cost q5_0 and q6_K 1 to 3 %.
const (
	cuts      = 7
	quickCuts = 5
)

// affineRange searches for the scale and the offset with the least error, as linear does, by a grid
// of ranges that extend beyond the weights or clip them at either end.
func (f *form) affineRange(x, v []float64) (scale, offset float64) {
	low, high := minMax(x)
	if f.super() {
		low = min(low, 0)
	}
	size := high - low
	if size == 0 {
		return 0, low
	}
	best := math.Inf(-1)
	consider := func(s *fit) bool {
		a, b, gain := s.affine(f.super())
		if !(gain > best) {
			return false
		}
		best, scale, offset = gain, a, b
		return true
	}
	tries := f.fitBatch(x, v, func(s *fit) { consider(s) })
	tries.add((f.top-1)/size, low) // exact for weights on a grid of half as many steps
	cut, cuts := size/(2*f.top+4), cuts
	if f.quick || f.brief {
		cut, cuts = 1.5*cut, quickCuts
	}
	for i := range cuts {
		from := low + float64(float64(i-1)*cut)
		for j := range cuts {
			to := high - float64(float64(j-1)*cut)
			if to > from {
				tries.add(f.top/(to-from), from)
			}
		}
	}
	tries.flush()
	s := newFit(x, v)
	for range maxFits {
		if scale == 0 {
			break
		}
		if s.round(f, x, v, 1/scale, offset); !consider(&s) {
			break
		}
	}
	return scale, offset
}

// halves calls f with the binary16 numbers next to x, nearest first. The best number for a given
// rounding may not be the nearest one.
func halves(x float64, f func(bits uint16, value float32)) {
	bits := float16.EncodeF16(float32(x))
	for _, d := range [3]int{0, -1, 1} {
		if size := int(bits&0x7fff) + d; size >= 0 && size < 0x7c00 {
			b := bits&0x8000 | uint16(size)
			f(b, float16.DecodeF16(b))
		}
	}
}

// choose sets the parameters of a block for weights x with importances v, which are positive; both
// have the length of the block. ok is false if no binary16 number is large enough.
//
// The search tries a grid of scales, or of scales and offsets, that clip more and more of the
// largest weights. It replaces each by the least-squares fit to its own rounding, and repeats that
// with the best one while the error falls. For super-blocks it then tries several units for the
// scales of the sub-blocks, and alternates between moving integers to neighbours with smaller
// errors and fitting the units to the codes. So its error is at most about the error of a quantizer
// that takes the scale from the largest weight, or the best of fewer scales.
func (f *form) choose(b *ggmlBlock, x, v []float64) (ok bool) {
	switch {
	case f.typ == packed.MXFP4:
		return f.chooseExponent(b, x, v)
	case f.typ == packed.NVFP4:
		for s := range len(x) / f.sub {
			f.chooseFloat(b, s, f.part(x, s), f.part(v, s))
		}
		return true
	case f.super() && f.brief:
		return f.chooseBriefly(b, x, v)
	case f.super():
		return f.chooseSuper(b, x, v)
	case f.affine:
		return f.chooseAffine(b, x, v)
	}
	search := f.linear
	if f.top == 1 {
		search = ternary
	}
	t := f.errorBatch()
	var found [3]uint16
	halves(search(x, v), func(bits uint16, scale float32) {
		found[t.n] = bits
		t.addScale(newAffineScale(scale, 0))
	})
	best := math.Inf(1)
	for i, e := range t.errors(x, v) {
		if e < best {
			best, b.scale, b.affine[0] = e, found[i], newAffineScale(float16.DecodeF16(found[i]), 0)
		}
	}
	return !math.IsInf(best, 1)
}

func (f *form) chooseAffine(b *ggmlBlock, x, v []float64) bool {
	s := newFit(x, v)
	best := math.Inf(1)
	scale, offset := f.affineRange(x, v)
	halves(scale, func(sb uint16, scale float32) {
		// The offset compensates for the rounding of the scale.
		from := offset
		if scale != 0 {
			s.round(f, x, v, 1/float64(scale), offset)
			from = (s.vx - float64(float64(scale)*s.vk)) / s.v
		}
		t := f.errorBatch()
		var found [3]uint16
		halves(from, func(ob uint16, offset float32) {
			found[t.n] = ob
			t.addScale(newAffineScale(scale, offset))
		})
		for i, e := range t.errors(x, v) {
			if e < best {
				best, b.scale, b.offset, b.affine[0] = e, sb, found[i], newAffineScale(scale, float16.DecodeF16(found[i]))
			}
		}
	})
	return !math.IsInf(best, 1)
}

// maxExponent is the largest exponent of MXFP4 for which no weight is infinite.
const maxExponent = 252

// chooseExponent tries the powers of two that put the largest weight between the second and the
// last number of E2M1, or beyond.
func (f *form) chooseExponent(b *ggmlBlock, x, v []float64) bool {
	low, high := minMax(x)
	_, exponent := math.Frexp(max(-low, high) / f.top) // in (-1022, 1024]
	t := f.errorBatch()
	var found [maxErrors]uint8
	for e := exponent + 128 + 1; e >= exponent+128-3; e-- {
		if e <= maxExponent {
			found[t.n] = uint8(max(e, 0))
			t.addScale(newAffineScale(packed.HalfE8M0(found[t.n]), 0))
		}
	}
	best := math.Inf(1)
	for i, e := range t.errors(x, v) {
		if e < best {
			best, b.scale, b.affine[0] = e, uint16(found[i]), newAffineScale(packed.HalfE8M0(found[i]), 0)
		}
	}
	return !math.IsInf(best, 1)
}
