package quant

import (
	"math"
	"slices"

	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/packed"
)

// superSize is the number of weights of a super-block.
const superSize = 256

// superBlock holds the parameters of a super-block: binary16 numbers, and the integers of its
// sub-blocks.
type superBlock struct {
	d, dmin      uint16
	scales, mins [16]int
	errs         [16]float64
	err          float64
}

// scaleOf returns scale and offset of sub-block s.
func (c *superBlock) scaleOf(s int) affineScale {
	return affineScaleOf(c.d, c.dmin, c.scales[s], c.mins[s])
}

// affineScaleOf computes scale and offset with the same products as the decoders.
func affineScaleOf(d, dmin uint16, scale, minimum int) affineScale {
	return newAffineScale(float32(float16.DecodeF16(d)*float32(scale)), -float32(float16.DecodeF16(dmin)*float32(minimum)))
}

// errOf returns the error of a sub-block.
func (f *form) errOf(x, v []float64, d, dmin uint16, scale, minimum int) float64 {
	g := affineScaleOf(d, dmin, scale, minimum)
	return f.err(x, v, float64(g.scale), float64(g.offset))
}

// realScales holds real-valued scales and minima (negated offsets) of sub-blocks.
type realScales struct {
	scales, mins [16]float64
}

// realScale searches for the real-valued scale and minimum of a sub-block.
func (f *form) realScale(x, v []float64) (scale, minimum float64) {
	if !f.affine {
		return f.linear(x, v), 0
	}
	scale, offset := f.affineRange(x, v)
	return scale, -offset
}

// integers returns the integers nearest to a scale and a minimum.
func (f *form) integers(scale, minimum float64, d, dmin uint16) (int, int) {
	return nearestInt(scale, float16.DecodeF16(d), f.scaleLow, f.scaleTop), nearestInt(minimum, float16.DecodeF16(dmin), 0, f.minTop)
}

func nearestInt(x float64, unit float32, low, top int) int {
	if unit == 0 {
		return 0
	}
	// Comparisons are several times faster than min and max, which must pass NaN on.
	switch x /= float64(unit); {
	case x > float64(top):
		return top
	case x > float64(low):
		return int((x + shift) - shift)
	}
	return low
}

// chooseSuper searches for binary16 numbers and integers together. It first finds the best scale
// and minimum of each sub-block separately, then tries binary16 numbers that map the largest of
// them to one of the last integers, and refines the most promising choices.
func (f *form) chooseSuper(b *ggmlBlock, x, v []float64) bool {
	var id realScales
	subs := superSize / f.sub
	for s := range subs {
		id.scales[s], id.mins[s] = f.realScale(f.part(x, s), f.part(v, s))
	}
	const kept = 2
	var most [kept]superBlock
	for i := range most {
		most[i].err = math.Inf(1)
	}
	var pairs [][2]uint16
	mins := f.units(id.mins[:subs], 0, f.minTop)
	for _, d := range f.units(id.scales[:subs], f.scaleLow, f.scaleTop) {
		for _, dmin := range mins {
			pairs = append(pairs, [2]uint16{d, dmin})
		}
	}
	for some := range slices.Chunk(pairs, maxErrors) {
		var c [maxErrors]superBlock
		for s := range subs {
			t := f.errorBatch()
			for i, p := range some {
				c[i].d, c[i].dmin = p[0], p[1]
				c[i].scales[s], c[i].mins[s] = f.integers(id.scales[s], id.mins[s], p[0], p[1])
				t.add(p[0], p[1], c[i].scales[s], c[i].mins[s])
			}
			for i, e := range t.errors(f.part(x, s), f.part(v, s)) {
				c[i].errs[s] = e
				c[i].err += e
			}
		}
		for i := range some {
			for j := range most {
				if c[i].err < most[j].err {
					c[i], most[j] = most[j], c[i]
				}
			}
		}
	}
	best := -1
	for i := range most {
		if math.IsInf(most[i].err, 1) || f.quick && i > 0 {
			continue
		}
		f.refine(&most[i], x, v)
		if best < 0 || most[i].err < most[best].err {
			best = i
		}
	}
	if best < 0 {
		return false
	}
	c := &most[best]
	b.scale, b.offset, b.scales, b.mins = c.d, c.dmin, c.scales, c.mins
	for s := range subs {
		if f.quick {
			b.affine[s] = c.scaleOf(s)
			continue
		}
		f.chooseIntegers(b, s, id.scales[s], id.mins[s], f.part(x, s), f.part(v, s))
	}
	return true
}

// part returns the s-th sub-block of a super-block.
func (f *form) part(x []float64, s int) []float64 { return x[s*f.sub:][:f.sub] }

// units returns the binary16 numbers to try as the unit of numbers that are to be integers from low
// to top.
func (f *form) units(of []float64, low, top int) []uint16 {
	largest := 0.0
	for _, x := range of {
		if math.Abs(x) > math.Abs(largest) {
			largest = x
		}
	}
	if largest == 0 {
		return []uint16{0}
	}
	var units []uint16
	add := func(last float64) {
		bits := float16.EncodeF16(float32(largest / last))
		if bits&0x7fff < 0x7c00 {
			units = append(units, bits)
		}
	}
	step := max(float64(top)/20, 1)
	for _, i := range [4]float64{-0.5, 0, 1, 2} {
		beyond := float64(i * step)
		if i < 0 {
			beyond = i
		}
		add(float64(top) - beyond)
		if low < 0 {
			add(float64(low) + beyond)
		}
	}
	return units
}

// refine lowers the error of a choice: it moves integers to neighbours with smaller errors, then
// fits the binary16 numbers to the codes, and repeats this while it helps.
func (f *form) refine(c *superBlock, x, v []float64) {
	for range 4 {
		c.err = 0
		for s := range superSize / f.sub {
			f.climb(c, s, f.part(x, s), f.part(v, s))
			c.err += c.errs[s]
		}
		next := f.fitUnits(c, x, v)
		if !(next.err < c.err) {
			return
		}
		*c = next
	}
}

// climb moves the integers of a sub-block while a neighbour has a smaller error. c.errs[s] must be
// the error of the present integers.
func (f *form) climb(c *superBlock, s int, x, v []float64) {
	d, dmin := float16.DecodeF16(c.d), float16.DecodeF16(c.dmin)
	t := f.errorBatch()
	var around [maxErrors][2]int
	for range maxFits {
		scale, minimum := c.scales[s], c.mins[s]
		t.n = 0
		for i := max(scale-1, f.scaleLow); i <= min(scale+1, f.scaleTop); i++ {
			g := newAffineScale(float32(d*float32(i)), 0)
			for j := max(minimum-1, 0); j <= min(minimum+1, f.minTop); j++ {
				if i == scale && j == minimum {
					continue
				}
				around[t.n], g.offset = [2]int{i, j}, -float32(dmin*float32(j))
				t.addScale(g)
			}
		}
		for i, e := range t.errors(x, v) {
			if e < c.errs[s] {
				c.errs[s], c.scales[s], c.mins[s] = e, around[i][0], around[i][1]
			}
		}
		if c.scales[s] == scale && c.mins[s] == minimum {
			return
		}
	}
}

// fitUnits returns the choice with the binary16 numbers that fit its integers and codes best.
func (f *form) fitUnits(c *superBlock, x, v []float64) superBlock {
	// x ≈ d·P + dmin·R with P = scale·k, R = -minimum
	var pp, pr, rr, xp, xr float64
	for s := range superSize / f.sub {
		g := c.scaleOf(s)
		sum := newFit(f.part(x, s), f.part(v, s))
		sum.round(f, f.part(x, s), f.part(v, s), g.inverse, float64(g.offset))
		a, m := float64(c.scales[s]), -float64(c.mins[s])
		pp += float64(a * a * sum.vkk)
		pr += float64(a * m * sum.vk)
		rr += float64(m * m * sum.v)
		xp += float64(a * sum.p)
		xr += float64(m * sum.vx)
	}
	next := *c
	switch det := float64(pp*rr) - float64(pr*pr); {
	case det > 1e-9*float64(pp*rr):
		next.d = float16.EncodeF16(float32((float64(xp*rr) - float64(xr*pr)) / det))
		next.dmin = float16.EncodeF16(float32((float64(xr*pp) - float64(xp*pr)) / det))
	case pp > 0:
		next.d = float16.EncodeF16(float32((xp - float64(float64(float16.DecodeF16(c.dmin))*pr)) / pp))
	}
	if next.d == c.d && next.dmin == c.dmin {
		return next
	}
	next.err = 0
	if next.d&0x7fff >= 0x7c00 || next.dmin&0x7fff >= 0x7c00 {
		next.err = math.Inf(1)
		return next
	}
	for s := range superSize / f.sub {
		next.errs[s] = f.errOf(f.part(x, s), f.part(v, s), next.d, next.dmin, next.scales[s], next.mins[s])
		next.err += next.errs[s]
	}
	return next
}

// rechoose chooses the integers of a sub-block again, for weights that have changed since its
// super-block was chosen.
func (f *form) rechoose(b *ggmlBlock, s int, x, v []float64) {
	if f.typ == packed.NVFP4 {
		f.chooseFloat(b, s, x, v)
		return
	}
	scale, minimum := f.realScale(x, v)
	f.chooseIntegers(b, s, scale, minimum, x, v)
}

// chooseIntegers improves the integers of a sub-block from two starting points, the present ones
// and those nearest to its real-valued scale and minimum, and takes the better result. Repeating it
// with the same weights changes nothing.
func (f *form) chooseIntegers(b *ggmlBlock, s int, scale, minimum float64, x, v []float64) {
	c := superBlock{d: b.scale, dmin: b.offset, scales: b.scales, mins: b.mins}
	c.errs[s] = f.errOf(x, v, c.d, c.dmin, c.scales[s], c.mins[s])
	f.climb(&c, s, x, v)
	now, scaleNow, minNow := c.errs[s], c.scales[s], c.mins[s]
	c.scales[s], c.mins[s] = f.integers(scale, minimum, c.d, c.dmin)
	if c.scales[s] != scaleNow || c.mins[s] != minNow {
		c.errs[s] = f.errOf(x, v, c.d, c.dmin, c.scales[s], c.mins[s])
		if f.climb(&c, s, x, v); !(c.errs[s] < now) {
			c.scales[s], c.mins[s] = scaleNow, minNow
		}
	}
	b.scales[s], b.mins[s], b.affine[s] = c.scales[s], c.mins[s], c.scaleOf(s)
}
