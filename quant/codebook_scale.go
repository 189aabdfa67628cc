package quant

import (
	"math"

	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/packed"
)

// rounding holds the sums that the error of a sub-block depends on, if its codes are kept and only
// the scale a changes: Σ v·(x - a·k)² is Σ v·x² - 2a·vxk + a²·vkk.
type rounding struct{ vxk, vkk float64 }

// err returns the error without Σ v·x².
func (r rounding) err(scale float64) float64 {
	return float64(scale * (float64(scale*r.vkk) - 2*r.vxk))
}

// round rounds a sub-block with a scale.
func (p *codebookIndex) round(x, v []float64, scale float64) (r rounding) {
	span := len(x)
	if p.book.Offset != 0 {
		span = p.book.OffsetSpan
	}
	for at := 0; at < len(x); at += span {
		one, _ := p.roundSpan(x[at:at+span], v[at:], scale)
		r.vxk += one.vxk
		r.vkk += one.vkk
	}
	return r
}

// roundSpan rounds weights that have the same offset. subtract is 1 if that is better subtracted
// than added.
func (p *codebookIndex) roundSpan(x, v []float64, scale float64) (best rounding, subtract uint8) {
	with := func(offset float64) (r rounding) {
		for at := 0; at < len(x); at += octet {
			c := p.nearest((*[octet]float64)(x[at:]), (*[octet]float64)(v[at:]), scale, offset)
			r.vxk += c.vxk
			r.vkk += c.vkk
		}
		return r
	}
	offset := float64(p.book.Offset)
	best = with(offset)
	if offset != 0 {
		if r := with(-offset); r.err(scale) < best.err(scale) {
			return r, 1
		}
	}
	return best, 0
}

// A sub-block is rounded with tries scales, each 0.82 times the one before, from one at which no
// weight is clipped, and then refits times with the scale that fits the best codes so far.
const tries, refits = 6, 2

// briefTries is the number of all roundings of a sub-block in a brief search. It takes under a
// third of the time, for errors that are 1 % larger.
const briefTries = 3

// codebookScales finds the scales of blocks.
type codebookScales struct {
	*codebookIndex
	tried [16]scaleTrials // by sub-block
	brief bool            // see [obs.Factor.Brief]
}

// scaleTrials holds the roundings of a sub-block with several scales. Since the codes of one are
// good for scales near its own, the least of their errors is close to the error of a rounding with
// any scale.
type scaleTrials struct {
	roundings []rounding
	scale     float64 // the best one; 0 if all weights are 0
}

func (p *codebookScales) try(t *scaleTrials, x, v []float64) {
	t.roundings, t.scale = t.roundings[:0], 0
	low, high := minMax(x)
	scale := 1.1 * max(-low, high) / p.values[len(p.values)-1]
	if scale == 0 {
		return
	}
	gain := 0.0
	add := func(scale float64) {
		r := p.round(x, v, scale)
		t.roundings = append(t.roundings, r)
		if a := r.vxk / r.vkk; float64(a*r.vxk) > gain {
			gain, t.scale = float64(a*r.vxk), a
		}
	}
	if p.brief {
		scale = p.briefScale(x, v, max(-low, high))
		for range briefTries {
			add(scale)
			scale *= 0.87
		}
		return
	}
	for range tries {
		add(scale)
		scale *= 0.82
	}
	if least := smallest(x); p.values[0] > 0 && least > 0.5*max(-low, high) { // nearly equal: all at the first value
		add(least / p.values[0])
	}
	for range refits {
		add(t.scale)
	}
}

// briefScale returns the first scale of a brief search: between the one that covers the largest
// weight and the one that is best for normal weights of this mean square.
func (p *codebookScales) briefScale(x, v []float64, largest float64) float64 {
	var squares, sum float64
	for i, w := range x {
		squares, sum = squares+float64(float64(v[i]*w)*w), sum+v[i]
	}
	normal := 2.3 * math.Sqrt(squares/sum)
	if p.book.Dim == 4 { // more values for each coordinate
		normal *= 1.2
	}
	return max(math.Sqrt(largest*normal), 0.85*largest) / p.values[len(p.values)-1]
}

// smallest returns the smallest size of weights.
func smallest(x []float64) float64 {
	least := math.Inf(1)
	for _, w := range x {
		least = min(least, math.Abs(w))
	}
	return least
}

// errors returns upper bounds of the errors with three scales. One loop computes all three, because
// each minimum has to wait for the one before it.
func (t *scaleTrials) errors(a, b, c float64) [3]float64 {
	ea, eb, ec := math.Inf(1), math.Inf(1), math.Inf(1)
	for _, r := range t.roundings {
		ea, eb, ec = min(ea, r.err(a)), min(eb, r.err(b)), min(ec, r.err(c))
	}
	return [3]float64{ea, eb, ec}
}

// scaleOf returns the scale of a sub-block with integer s.
func (p *codebookIndex) scaleOf(d uint16, s int) float64 {
	return float64(float16.DecodeF16(d)) * float64(p.book.Unit) * float64(2*s+1)
}

// choose sets the scales of a block for 256 weights x with importances v, which are positive. ok is
// false if no binary16 number is large enough.
//
// It rounds each sub-block by itself with many scales, takes the binary16 number for which the best
// of these roundings fit best, and fits it to the codes that result.
func (p *codebookScales) choose(b *packed.CodebookBlock, x, v []float64) (ok bool) {
	subs := superSize / p.book.Sub
	largest := 0.0
	for s := range subs {
		p.try(&p.tried[s], p.part(x, s), p.part(v, s))
		largest = max(largest, p.tried[s].scale)
	}
	*b = packed.CodebookBlock{}
	if largest == 0 {
		return true
	}
	least := math.Inf(1)
	consider := func(d float64) (better bool) {
		next := packed.CodebookBlock{Scale: float16.EncodeF16(float32(d))}
		if next.Scale >= infinite {
			return false
		}
		sum := p.integers(&next)
		if sum < least {
			least, *b, better = sum, next, true
		}
		return better
	}
	unit := largest / p.scaleOf(one, p.book.ScaleTop)
	for i := range 20 {
		consider(unit * (0.8 + float64(0.025*float64(i))))
	}
	if math.IsInf(least, 1) {
		return false
	}
	for range refits {
		if b.Scale == 0 || p.brief || !consider(p.fit(b, x, v)) {
			break
		}
	}
	return true
}

// The bits of the binary16 numbers 1 and infinity.
const one, infinite = 0x3c00, 0x7c00

// part returns the s-th sub-block of a block.
func (p *codebookIndex) part(x []float64, s int) []float64 { return x[s*p.book.Sub:][:p.book.Sub] }

// integers sets the integers of all sub-blocks by the roundings that were tried, and returns the
// sum of their errors.
func (p *codebookScales) integers(b *packed.CodebookBlock) (sum float64) {
	d := p.scaleOf(b.Scale, 0)
	for s := range superSize / p.book.Sub {
		t := &p.tried[s]
		if t.scale == 0 {
			continue
		}
		near := p.book.ScaleTop
		if float64(2*near)*d > t.scale {
			near = int(t.scale / d / 2)
		}
		least, errors := math.Inf(1), t.errors(d*float64(2*near-1), d*float64(2*near+1), d*float64(2*near+3))
		for k := max(near-1, 0); k <= min(near+1, p.book.ScaleTop); k++ {
			if e := errors[k-near+1]; e < least {
				least, b.Scales[s] = e, uint8(k)
			}
		}
		sum += least
	}
	return sum
}

// fit returns the scale that fits the codes of a block best, and adds their roundings to those that
// were tried.
func (p *codebookScales) fit(b *packed.CodebookBlock, x, v []float64) float64 {
	var vxk, vkk float64
	for s := range superSize / p.book.Sub {
		r := p.round(p.part(x, s), p.part(v, s), p.scaleOf(b.Scale, int(b.Scales[s])))
		p.tried[s].roundings = append(p.tried[s].roundings, r)
		a := p.scaleOf(one, int(b.Scales[s]))
		vxk += float64(a * r.vxk)
		vkk += float64(float64(a*a) * r.vkk)
	}
	return vxk / vkk
}

// rechoose moves the integer of a sub-block while a neighbour has a smaller error.
func (p *codebookScales) rechoose(b *packed.CodebookBlock, s int, x, v []float64) {
	k := int(b.Scales[s])
	scale := p.scaleOf(b.Scale, k)
	r := p.round(x, v, scale)
	least, step := r.err(scale), -1
	if r.vxk > float64(scale*r.vkk) { // a larger scale would fit the codes better
		step = 1
	}
	for k += step; k >= 0 && k <= p.book.ScaleTop; k += step {
		scale = p.scaleOf(b.Scale, k)
		e := p.round(x, v, scale).err(scale)
		if !(e < least) {
			return
		}
		least, b.Scales[s] = e, uint8(k)
	}
}
