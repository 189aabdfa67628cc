package quant

import (
	"math"

	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/packed"
)

// A sub-block is rounded with tries scales, each 0.82 times the one before, from one at which no
// weight is clipped, and then refits times with the scale that fits the best codes so far.
const tries, refits = 6, 2

// briefTries is the number of all roundings of a sub-block in a brief search. It takes under a
// third of the time, for errors that are 1 % larger.
const briefTries = 3

// units is the number of scales of a block that are compared at first.
const units = 20

// maxSubs is the largest number of sub-blocks in a block.
const maxSubs = 16

// codebookScales finds the scales of blocks.
type codebookScales struct {
	pointSearch
	tried [maxSubs]scaleTrials // by sub-block
	brief bool                 // see [obs.Factor.Brief]
}

// scaleTrials holds the roundings of a sub-block with several scales. Since the codes of one are
// good for scales near its own, the least of their errors is close to the error of a rounding with
// any scale.
type scaleTrials struct {
	roundings []kernel.Rounding
	scale     float64 // the best one; 0 if all weights are 0
	gain      float64 // by how much the best rounding lowers the error
}

// try rounds each sub-block of a block with several scales.
func (p *codebookScales) try(x, v []float64) {
	tried := p.tried[:superSize/p.book.Sub]
	var scales, lowest [maxSubs]float64
	for s := range tried {
		tried[s] = scaleTrials{roundings: tried[s].roundings[:0]}
		low, high := minMax(p.part(x, s))
		largest := max(-low, high)
		switch {
		case largest == 0:
		case p.brief:
			scales[s] = p.briefScale(p.part(x, s), p.part(v, s), largest)
		default:
			scales[s] = 1.1 * largest / p.values[len(p.values)-1]
			if p.values[0] > 0 && allLarger(p.part(x, s), 0.5*largest) {
				// Weights of nearly equal size can all take the first value.
				lowest[s] = smallest(p.part(x, s)) / p.values[0]
			}
		}
	}
	count, factor := tries, 0.82
	if p.brief {
		count, factor = briefTries, 0.87
	}
	for range count {
		p.tryScales(x, v, &scales)
		for s := range tried {
			scales[s] *= factor
		}
	}
	if p.brief {
		return
	}
	p.tryScales(x, v, &lowest)
	var previous [maxSubs]float64
	for range refits {
		for s := range tried {
			scales[s] = tried[s].scale
			if scales[s] == previous[s] { // The same scale would give the same rounding again.
				scales[s] = 0
			}
			previous[s] = tried[s].scale
		}
		p.tryScales(x, v, &scales)
	}
}

// tryScales rounds each sub-block with its scale, unless that is 0, and adds this to its trials.
func (p *codebookScales) tryScales(x, v []float64, scales *[maxSubs]float64) {
	all := scales[:superSize/p.book.Sub]
	for s, scale := range all {
		if scale != 0 {
			p.add(p.part(x, s), p.part(v, s), scale)
		}
	}
	p.search()
	for s, scale := range all {
		if scale == 0 {
			continue
		}
		t := &p.tried[s]
		r, _ := p.take()
		t.roundings = append(t.roundings, r)
		if a := r.VXK / r.VKK; float64(a*r.VXK) > t.gain {
			t.gain, t.scale = float64(a*r.VXK), a
		}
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

// allLarger reports whether the size of every weight is above a limit.
func allLarger(x []float64, limit float64) bool {
	for _, w := range x {
		if !(math.Abs(w) > limit) {
			return false
		}
	}
	return true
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
	p.try(x, v)
	largest := 0.0
	for s := range superSize / p.book.Sub {
		largest = max(largest, p.tried[s].scale)
	}
	*b = packed.CodebookBlock{}
	if largest == 0 {
		return true
	}
	least := math.Inf(1)
	consider := func(scales ...float64) (improved bool) {
		var room [units]blockChoice
		choices := room[:0]
		for _, d := range scales {
			if bits := float16.EncodeF16(float32(d)); bits < infinite {
				choices = append(choices, blockChoice{scale: bits, d: p.scaleOf(bits, 0)})
			}
		}
		p.integers(choices)
		for i := range choices {
			if c := &choices[i]; c.err < least {
				least, b.Scale, b.Scales, improved = c.err, c.scale, c.integers, true
			}
		}
		return improved
	}
	var scales [units]float64
	unit := largest / p.scaleOf(one, p.book.ScaleTop)
	for i := range scales {
		scales[i] = unit * (0.8 + float64(0.025*float64(i)))
	}
	if !consider(scales[:]...) {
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

// blockChoice is a scale for a block, with the best integers for its sub-blocks.
type blockChoice struct {
	scale    uint16  // the bits
	d        float64 // the scale of a sub-block whose integer is 0
	integers [maxSubs]uint8
	err      float64 // an upper bound
}

// integers sets the integers and the error of each choice, by the roundings that were tried. Each
// sub-block gets the best of the three integers around its own best scale.
func (p *codebookScales) integers(choices []blockChoice) {
	var nearest [units]int
	var errors [units][4]float64
	top := p.book.ScaleTop
	for s := range superSize / p.book.Sub {
		t := &p.tried[s]
		if t.scale == 0 {
			continue
		}
		for i := range choices {
			d, near := choices[i].d, top
			if float64(2*near)*d > t.scale {
				near = int(t.scale / d / 2)
			}
			odd, e := float64(2*near+1), &errors[i]
			nearest[i], e[0], e[1], e[2], e[3] = near, d*(odd-2), d*odd, d*(odd+2), 0
		}
		kernel.LeastErrors(errors[:len(choices)], t.roundings)
		for i := range choices {
			c, near, least := &choices[i], nearest[i], math.Inf(1)
			for k := max(near-1, 0); k <= min(near+1, top); k++ {
				if e := errors[i][k-near+1]; e < least {
					least, c.integers[s] = e, uint8(k)
				}
			}
			c.err += least
		}
	}
}

// fit returns the scale that fits the codes of a block best, and adds their roundings to those that
// were tried.
func (p *codebookScales) fit(b *packed.CodebookBlock, x, v []float64) float64 {
	integers := b.Scales[:superSize/p.book.Sub]
	for s, k := range integers {
		p.add(p.part(x, s), p.part(v, s), p.scaleOf(b.Scale, int(k)))
	}
	p.search()
	var vxk, vkk float64
	for s, k := range integers {
		r, _ := p.take()
		p.tried[s].roundings = append(p.tried[s].roundings, r)
		a := p.scaleOf(one, int(k))
		vxk += float64(a * r.VXK)
		vkk += float64(float64(a*a) * r.VKK)
	}
	return vxk / vkk
}

// blockPart is a sub-block or an octet of a block whose scale is not 0.
type blockPart struct {
	block *packed.CodebookBlock
	index int       // among the block's sub-blocks or octets
	x, v  []float64 // its weights and their importances
}

// rechoose moves the integer of each sub-block while a neighbour has a smaller error, and sets the
// offset if the whole sub-block shares one. It takes at most 32 sub-blocks.
func (p *codebookScales) rechoose(subs []blockPart) {
	if p.brief {
		return
	}
	type walk struct {
		*blockPart
		k, step      int // the integer to try next, and the direction, which is 0 at first
		scale, least float64
	}
	var room [width]walk
	walks := room[:len(subs)]
	for i := range subs {
		walks[i] = walk{blockPart: &subs[i], k: int(subs[i].block.Scales[subs[i].index])}
	}
	for len(walks) > 0 {
		for i := range walks {
			w := &walks[i]
			w.scale = p.scaleOf(w.block.Scale, w.k)
			p.add(w.x, w.v, w.scale)
		}
		p.search()
		remaining := walks[:0]
		for _, w := range walks {
			r, subtract := p.take()
			switch {
			case w.step != 0 && !(r.Err(w.scale) < w.least):
				continue
			case w.step != 0:
			case r.VXK > float64(w.scale*r.VKK): // A larger scale would fit the codes better.
				w.step = 1
			default:
				w.step = -1
			}
			w.least, w.block.Scales[w.index] = r.Err(w.scale), uint8(w.k)
			if p.book.OffsetSpan == p.book.Sub {
				for i := range p.book.Sub / octet {
					w.block.Signs[w.index*p.book.Sub/octet+i] = subtract
				}
			}
			w.k += w.step
			if w.k >= 0 && w.k <= p.book.ScaleTop {
				remaining = append(remaining, w)
			}
		}
		walks = remaining
	}
}
