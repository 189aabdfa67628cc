package quant

import (
	"math"

	"github.com/paretopress/paretopress/internal/float16"
)

// This file has the search for super-blocks that [obs.Factor.Brief] asks for. It takes the units
// from the ranges of the weights, and tries the integers of each sub-block as they will be stored,
// in a quarter of the time of [form.chooseSuper]. On the experts of Granite 3.1 1B-A400M its errors
// are 1 to 3 % larger for q2_K to q5_K, and 2 to 7 % smaller for iq4_xs and q6_K.

// chooseBriefly is [form.choose] for super-blocks.
func (f *form) chooseBriefly(b *ggmlBlock, x, v []float64) bool {
	var cover realScales // at which no weight is clipped
	var largest, lowest float64
	subs := superSize / f.sub
	for s := range subs {
		switch low, high := minMax(f.part(x, s)); {
		case f.affine:
			low = min(low, 0)
			cover.scales[s], cover.mins[s] = (high-low)/f.top, -low
		case high > -low: // the range of k is longer below 0
			cover.scales[s] = high / f.low
		default:
			cover.scales[s] = low / f.low
		}
		if lowest = max(lowest, cover.mins[s]); math.Abs(cover.scales[s]) > math.Abs(largest) {
			largest = cover.scales[s]
		}
	}
	// The units leave room above the largest scale, since a scale that wastes codes may fit better.
	c := superBlock{d: float16.EncodeF16(float32(1.15 * largest / float64(f.scaleLow)))}
	if f.affine {
		c.d, c.dmin = float16.EncodeF16(float32(1.03*largest/float64(f.scaleTop))), float16.EncodeF16(float32(1.03*lowest/float64(f.minTop)))
	}
	if size := c.d & 0x7fff; size >= infinite || c.dmin >= infinite || size < leastUnit {
		return f.chooseSuper(b, x, v)
	}
	t := integerTrials{errorBatch: errorBatch{f: f, trials: f.trials()}, c: &c}
	t.d, t.dmin = float16.DecodeF16(c.d), float16.DecodeF16(c.dmin)
	for s := range subs {
		t.s, t.x, t.v = s, f.part(x, s), f.part(v, s)
		if c.errs[s] = math.Inf(1); f.affine {
			t.affine(cover.scales[s], cover.mins[s])
		} else {
			t.linear(cover.scales[s])
		}
		c.err += c.errs[s]
	}
	if f.affine {
		if next := f.fitUnits(&c, x, v); next.err < c.err {
			c = next
		}
	}
	b.scale, b.offset, b.scales, b.mins = c.d, c.dmin, c.scales, c.mins
	for s := range subs {
		b.affine[s] = c.scaleOf(s)
	}
	return true
}

// leastUnit is the smallest binary16 number, as bits, that is within a twentieth of any number that
// rounds to it. Smaller units need the search that tries several.
const leastUnit = 10

// integerTrials keeps the best integers that were tried for a sub-block in its super-block.
type integerTrials struct {
	errorBatch
	c       *superBlock
	d, dmin float32 // the units of c, decoded
	s       int
	x, v    []float64
	pairs   [maxErrors][2]int // scale and minimum of the waiting trials
}

// try tries a scale and a minimum, if the type can store them.
func (t *integerTrials) try(scale, minimum int) {
	if scale < t.f.scaleLow || scale > t.f.scaleTop {
		return
	}
	t.pairs[t.n] = [2]int{scale, minimum}
	t.addScale(newAffineScale(float32(t.d*float32(scale)), -float32(t.dmin*float32(minimum))))
	if t.n == maxErrors {
		t.flush()
	}
}

// flush runs the waiting trials.
func (t *integerTrials) flush() {
	for i, e := range t.errors(t.x, t.v) {
		if e < t.c.errs[t.s] {
			t.c.errs[t.s], t.c.scales[t.s], t.c.mins[t.s] = e, t.pairs[i][0], t.pairs[i][1]
		}
	}
	t.n = 0
}

// linear tries 12 scales around the one that covers the weights, and 12 with the other sign, which
// map the largest weight to the other end of the range of k.
func (t *integerTrials) linear(cover float64) {
	n, _ := t.f.integers(cover, 0, t.c.d, 0)
	sign := 1
	if n < 0 {
		sign, n = -1, -n
	}
	above := min(6, int(-t.f.low)) // with few codes, clipping gains more
	for _, first := range [2]int{n + above, min(int(float64(float64(n)*t.f.low)/-t.f.top+0.5)+above, t.f.scaleTop)} {
		for i := range 12 {
			t.try(sign*(first-i), 0)
		}
		sign = -sign
	}
	t.flush()
}

// affine tries 10 scales around the one that covers the weights, each with 4 minima that put the
// grid near the middle of the weights, and then the neighbours of the best pair.
func (t *integerTrials) affine(cover, minimum float64) {
	f, c := t.f, t.c
	n, _ := f.integers(cover, 0, c.d, 0)
	d, step := float64(t.d), max(cover/4, float64(t.dmin))
	for scale := n + 3; scale > n-7; scale-- {
		centered := minimum + float64(f.top/2*(float64(float64(scale)*d)-cover))
		for _, by := range [4]float64{-1.5, -0.5, 0.5, 1.5} {
			t.try(scale, nearestInt(centered+float64(by*step), c.dmin, 0, f.minTop))
		}
	}
	t.flush()
	f.climb(c, t.s, t.x, t.v)
}
