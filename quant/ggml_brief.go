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
	var cover realScales
	d, dmin, ok := f.coveringUnits(&cover, x)
	if !ok {
		return f.chooseSuper(b, x, v)
	}
	var c superBlock
	t := integerTrials{errorBatch: errorBatch{f: f, trials: f.trials()}, c: &c}
	t.setUnits(d, dmin)
	subs := superSize / f.sub
	for s := range subs {
		t.search(s, cover.scales[s], cover.mins[s], f.part(x, s), f.part(v, s))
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

// cover returns the scale and the minimum at which no weight between low and high is clipped.
func (f *form) cover(low, high float64) (scale, minimum float64) {
	switch {
	case f.affine:
		low = min(low, 0)
		return (high - low) / f.top, -low
	case high > -low: // the range of k is longer below 0
		return high / f.low, 0
	}
	return low / f.low, 0
}

// coveringUnits sets cover for each sub-block of x, and returns units that can express all of it.
// ok is false if these are too large or too small for binary16.
func (f *form) coveringUnits(cover *realScales, x []float64) (d, dmin uint16, ok bool) {
	var largest, lowest float64
	for s := range superSize / f.sub {
		cover.scales[s], cover.mins[s] = f.cover(minMax(f.part(x, s)))
		if lowest = max(lowest, cover.mins[s]); math.Abs(cover.scales[s]) > math.Abs(largest) {
			largest = cover.scales[s]
		}
	}
	// The units leave room above the largest scale, since a scale that wastes codes may fit better.
	if f.affine {
		d, dmin = float16.EncodeF16(float32(1.03*largest/float64(f.scaleTop))), float16.EncodeF16(float32(1.03*lowest/float64(f.minTop)))
	} else {
		d = float16.EncodeF16(float32(1.15 * largest / float64(f.scaleLow)))
	}
	size := d & 0x7fff
	return d, dmin, size < infinite && dmin < infinite && size >= leastUnit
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

func (t *integerTrials) setUnits(d, dmin uint16) {
	t.c.d, t.c.dmin, t.d, t.dmin = d, dmin, float16.DecodeF16(d), float16.DecodeF16(dmin)
}

// search sets the integers of sub-block s, starting from the result of [form.cover].
func (t *integerTrials) search(s int, cover, minimum float64, x, v []float64) {
	t.s, t.x, t.v = s, x, v
	if t.c.errs[s] = math.Inf(1); t.f.affine {
		t.affine(cover, minimum)
	} else {
		t.linear(cover)
	}
}

// try tries a scale with each minimum, if the type can store the scale.
func (t *integerTrials) try(scale int, minima ...int) {
	if scale < t.f.scaleLow || scale > t.f.scaleTop {
		return
	}
	g := newAffineScale(float32(t.d*float32(scale)), 0)
	for _, minimum := range minima {
		t.pairs[t.n], g.offset = [2]int{scale, minimum}, -float32(t.dmin*float32(minimum))
		if t.addScale(g); t.n == maxErrors {
			t.flush()
		}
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
		var minima [4]int
		for i, by := range [4]float64{-1.5, -0.5, 0.5, 1.5} {
			minima[i] = nearestInt(centered+float64(by*step), t.dmin, 0, f.minTop)
		}
		t.try(scale, minima[:]...)
	}
	t.flush()
	f.climb(c, t.s, t.x, t.v)
}
