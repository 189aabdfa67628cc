package quant

import (
	"math"

	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/packed"
)

// groupScales are the scales of groups of integers. A part is a block.
type groupScales struct {
	layout packed.Layout
	groups int
	scales []uint16 // [rows][groups]
	zeros  []uint8  // the same, also in a symmetric layout
}

// newGroupDescent returns the descent for groups of integers.
func newGroupDescent(l packed.Layout, rows, cols int) *descent {
	n := rows * l.Groups(cols)
	s := &groupScales{layout: l, groups: l.Groups(cols), scales: make([]uint16, n), zeros: make([]uint8, n)}
	return &descent{scales: s, part: l.Span(cols), block: l.Span(cols)}
}

// choose compares the grid that covers all weights with the best ones of a search.
func (s *groupScales) choose(row, group int, x, v []float64) bool {
	low, high := minMax(x)
	best, bits, ok := newGrid(s.layout, float32(min(low, 0)), float32(max(high, 0)))
	if !ok {
		return false
	}
	top := float64(s.layout.MaxCode())
	search := func(scale, zero float64) {
		b := float16.EncodeF16(float32(scale))
		if b == 0 || b >= 0x7c00 || !(zero >= 0 && zero <= top) {
			return
		}
		g := grid{scale: float16.DecodeF16(b), zero: float32(zero), low: float32(-zero), top: float32(top - zero)}
		if g.err(x, v) < best.err(x, v) {
			best, bits = g, b
		}
	}
	if s.layout.Symmetric {
		zero := float64(best.zero)
		f := form{low: -zero, top: top - zero}
		search(math.Abs(f.linear(x, v)), zero)
	} else if scale, offset := (&form{top: top, affine: true}).affineRange(x, v); scale > 0 {
		for _, zero := range [2]float64{math.Floor(-offset / scale), math.Ceil(-offset / scale)} {
			search(scale, zero)
			around, sums := form{low: -zero, top: top - zero}, newFit(x, v)
			sums.round(&around, x, v, 1/scale, 0)
			again, _ := sums.linear()
			search(again, zero)
		}
	}
	s.scales[row*s.groups+group], s.zeros[row*s.groups+group] = bits, uint8(best.zero)
	return true
}

// err returns Σ v·(x - x̂)².
func (g *grid) err(x, v []float64) float64 {
	f := form{low: float64(g.low), top: float64(g.top)}
	return f.err(x, v, float64(g.scale), 0)
}

func (s *groupScales) grid(row, group int) (g affineScale, low, top float32) {
	at := row*s.groups + group
	zero := float32(s.zeros[at])
	return newAffineScale(float16.DecodeF16(s.scales[at]), 0), -zero, float32(s.layout.MaxCode()) - zero
}

func (s *groupScales) refit(row, group int, e *quadratic) {
	scale := &s.scales[row*s.groups+group]
	now := float64(float16.DecodeF16(*scale))
	a, _ := e.best()
	if b := float16.EncodeF16(float32(now + a)); b > 0 && b < 0x7c00 && e.change(float64(float16.DecodeF16(b))-now, 0) < 0 {
		*scale = b
	}
}

func (s *groupScales) refitUnits(int, int, *quadratic) {}

func (s *groupScales) pack(k *kernel.Panels) (packed.Matrix, error) {
	codes := make([]float32, k.Rows*k.Cols)
	kernel.RowMajor(codes, k.Data, k.Rows, k.Cols)
	out, span := make([]uint8, len(codes)), s.layout.Span(k.Cols)
	for i, c := range codes {
		out[i] = uint8(int32(c) + int32(s.zeros[i/k.Cols*s.groups+i%k.Cols/span]))
	}
	if s.layout.Symmetric {
		return packed.PackGrouped(k.Rows, k.Cols, s.layout, out, s.scales, nil)
	}
	return packed.PackGrouped(k.Rows, k.Cols, s.layout, out, s.scales, s.zeros)
}

// blockScales are the scales of blocks of a ggml type. The parts of a super-block are its
// sub-blocks, others have one part.
type blockScales struct {
	form   *form
	blocks int // blocks in a row
	parts  int // parts of a block
	all    []storedScales
}

// storedScales are the parameters of a block; see [ggmlBlock].
type storedScales struct {
	scale, offset uint16
	scales, mins  [16]int8
}

// newBlockDescent returns the descent for blocks of a ggml type, with the search for scales that a
// factor asks for.
func newBlockDescent(t packed.GGMLType, rows, cols int, by *obs.Factor) *descent {
	f := *forms[t]
	f.quick, f.brief = by.Edition() > obs.FirstEdition, by.Brief
	s := &blockScales{form: &f, blocks: cols / t.Block(), parts: t.Block() / f.sub}
	s.all = make([]storedScales, rows*s.blocks)
	return &descent{scales: s, near: f.near, affine: f.affine, super: f.super(), part: f.sub, block: t.Block()}
}

func (s *blockScales) choose(row, at int, x, v []float64) bool {
	var b ggmlBlock
	if !s.form.choose(&b, x, v) {
		return false
	}
	out := storedScales{scale: b.scale, offset: b.offset}
	for i := range out.scales {
		out.scales[i], out.mins[i] = int8(b.scales[i]), int8(b.mins[i])
	}
	s.all[row*s.blocks+at] = out
	return true
}

func (s *blockScales) grid(row, part int) (g affineScale, low, top float32) {
	b := &s.all[row*s.blocks+part/s.parts]
	switch {
	case s.form.super():
		g = affineScaleOf(b.scale, b.offset, int(b.scales[part%s.parts]), int(b.mins[part%s.parts]))
	case s.form.typ == packed.MXFP4:
		g = newAffineScale(packed.HalfE8M0(uint8(b.scale)), 0)
	case s.form.typ == packed.NVFP4:
		g = newAffineScale(packed.HalfUE4M3(uint8(b.scales[part%s.parts])), 0)
	default:
		g = newAffineScale(float16.DecodeF16(b.scale), float16.DecodeF16(b.offset))
	}
	return g, float32(s.form.low), float32(s.form.top)
}

func (s *blockScales) refit(row, part int, e *quadratic) {
	b := &s.all[row*s.blocks+part/s.parts]
	if s.form.typ == packed.MXFP4 {
		return // a power of two
	}
	now, _, _ := s.grid(row, part)
	a, o := e.best()
	best, sub := 0.0, part%s.parts
	better := func(g affineScale) bool {
		change := e.change(float64(g.scale)-float64(now.scale), float64(g.offset)-float64(now.offset))
		if !(change < best) {
			return false
		}
		best = change
		return true
	}
	if s.form.typ == packed.NVFP4 {
		code := int(codeUE4M3(float64(now.scale) + a))
		for i := max(code-1, 0); i <= min(code+1, maxUE4M3); i++ {
			if better(newAffineScale(packed.HalfUE4M3(uint8(i)), 0)) {
				b.scales[sub] = int8(i)
			}
		}
		return
	}
	if !s.form.super() {
		halves(float64(now.scale)+a, func(scale uint16, value float32) {
			if !s.form.affine {
				if better(newAffineScale(value, 0)) {
					b.scale = scale
				}
				return
			}
			halves(float64(now.offset)+o, func(offset uint16, by float32) {
				if better(newAffineScale(value, by)) {
					b.scale, b.offset = scale, offset
				}
			})
		})
		return
	}
	scale, minimum := s.form.integers(float64(now.scale)+a, -float64(now.offset)-o, b.scale, b.offset)
	for i := max(scale-1, s.form.scaleLow); i <= min(scale+1, s.form.scaleTop); i++ {
		for m := max(minimum-1, 0); m <= min(minimum+1, s.form.minTop); m++ {
			if better(affineScaleOf(b.scale, b.offset, i, m)) {
				b.scales[sub], b.mins[sub] = int8(i), int8(m)
			}
		}
	}
}

func (s *blockScales) refitUnits(row, at int, e *quadratic) {
	b := &s.all[row*s.blocks+at]
	a, o := e.best()
	best, now := 0.0, *b
	unit, minimum := float64(float16.DecodeF16(now.scale)), float64(float16.DecodeF16(now.offset))
	relative := func(x float32, of float64) float64 {
		if of == 0 {
			return 0
		}
		return float64(x)/of - 1
	}
	halves(unit*(1+a), func(scale uint16, x float32) {
		halves(minimum*(1+o), func(offset uint16, y float32) {
			if change := e.change(relative(x, unit), relative(y, minimum)); change < best {
				best, b.scale, b.offset = change, scale, offset
			}
		})
	})
}

func (s *blockScales) pack(k *kernel.Panels) (packed.Matrix, error) {
	t := s.form.typ
	data := make([]byte, t.Bytes(k.Rows, k.Cols))
	codes := make([]float32, k.Rows*k.Cols)
	for row := 0; row < k.Rows; row += width {
		kernel.Transpose(codes[row*k.Cols:], k.Cols, k.Data[row*k.Cols:], width, k.Cols, min(width, k.Rows-row))
	}
	var codeOf [256]uint8 // Every k is an integer that fits in a signed byte.
	for i := range codeOf {
		codeOf[i] = s.form.code(float64(int8(i)))
	}
	var out packed.GGMLBlock
	for i := range s.all {
		from := &s.all[i]
		b := ggmlBlock{scale: from.scale, offset: from.offset}
		for j := range b.scales {
			b.scales[j], b.mins[j] = int(from.scales[j]), int(from.mins[j])
		}
		for j, c := range codes[i*t.Block():][:t.Block()] {
			out.Codes[j] = codeOf[uint8(int32(c))]
		}
		s.form.pack(data[i*t.BlockBytes():], &out, &b)
	}
	return packed.NewGGML(t, k.Rows, k.Cols, data)
}
