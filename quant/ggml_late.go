package quant

import (
	"slices"

	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/packed"
)

// lateSweep is the [obs.Strategy] for [obs.Factor.LateScales]. It searches for each scale once, when
// the sweep reaches the scale's columns.
//
// Much of what a scale search gains comes from finding a grid that happens to lie close to the
// weights. Error feedback moves the weights, so a scale that was chosen beforehand loses that gain.
// The price of choosing late is that columns cannot be sorted by the size of their inputs.
type lateSweep struct {
	*descent   // holds the grids and the codes
	stored     *blockScales
	original   []float32   // the weights before error feedback, row-major
	importance []float64   // of each column
	err        error       // for the first block whose scale is too large
	table      *errorTable // nil if the type has none

	// The rest is scratch space.
	trials   integerTrials
	relative []float32                  // importances of a span, scaled so that they fit in float32
	panel    [width * superSize]float32 // weights of a span, row-major
	wide     [superSize]float64
}

// sweepLate quantizes w (rows x cols, row-major) to a ggml type that has no codebook.
func sweepLate(t packed.GGMLType, w []float32, rows, cols int, f *obs.Factor) (packed.Matrix, error) {
	d := newBlockDescent(t, rows, cols, f)
	d.rows, d.cols, d.w, d.k = rows, cols, kernel.NewPanels(rows, cols), kernel.NewPanels(rows, cols)
	d.w.Pack(0, w, rows)
	d.grids = make([]panelGrids, d.w.Panels()*d.parts())
	s := &lateSweep{descent: d, stored: d.scales.(*blockScales), original: w, importance: conditional(f.InverseDiag())}
	s.trials = integerTrials{errorBatch: *s.stored.form.errorBatch(), c: new(superBlock)}
	if table := errorTables[t]; table != nil {
		s.table = table()
	}
	span := d.block
	if d.super {
		span = d.part
	}
	if f.Sweep(d.w, span, s); s.err != nil {
		return nil, s.err
	}
	if err := checkOverflow(d.w); err != nil {
		return nil, err
	}
	return d.pack(d.k)
}

// Begin chooses the scales of the columns [first, last) in every row.
func (s *lateSweep) Begin(w *kernel.Panels, first, last int) {
	n, v := last-first, s.importance[first:last]
	largest := slices.Max(v)
	s.relative = s.relative[:0]
	for _, importance := range v {
		s.relative = append(s.relative, float32(importance/largest))
	}
	for row := 0; row < s.rows && s.err == nil; row++ {
		if row%width == 0 {
			kernel.Transpose(s.panel[:], n, s.columns(w, row/width, first, last), width, n, width)
		}
		if !s.chooseSpan(row, first, s.panel[row%width*n:][:n], v) {
			s.err = scaleTooLarge(row, first, s.block)
		}
		for part := first / s.part; part*s.part < last; part++ {
			s.load(row, part)
		}
	}
}

// chooseSpan chooses the scales for the weights x of a block or sub-block, which starts at column
// first. It returns false if a scale does not fit in 16 bits.
func (s *lateSweep) chooseSpan(row, first int, x []float32, v []float64) bool {
	if !s.super {
		return s.choose(row, first/s.block, s.widen(x), v)
	}
	f, t, sub := s.stored.form, &s.trials, first%superSize/s.part
	b := &s.stored.all[row*s.stored.blocks+first/superSize]
	if sub == 0 && !s.chooseUnits(b, row, first) {
		return false
	}
	if t.setUnits(b.scale, b.offset); s.table != nil {
		if best, ok := s.table.bestScale(t.d, x, s.relative); ok {
			b.scales[sub] = int8(f.scaleLow + best)
			return true
		}
	}
	wide := s.widen(x)
	scale, minimum := f.cover(minMax(wide))
	t.search(sub, scale, minimum, wide, v)
	b.scales[sub], b.mins[sub] = int8(t.c.scales[sub]), int8(t.c.mins[sub])
	return true
}

// chooseUnits sets the 16-bit scales of a super-block. They depend only on the range of the weights,
// which error feedback hardly changes, so the original weights will do.
func (s *lateSweep) chooseUnits(b *storedScales, row, first int) (fits bool) {
	x := s.widen(s.original[row*s.cols+first:][:superSize])
	b.scale, b.offset, fits = s.stored.form.coveringUnits(new(realScales), x)
	return fits || s.choose(row, first/superSize, x, s.importance[first:][:superSize])
}

// widen converts weights to float64. The next call overwrites the result.
func (s *lateSweep) widen(x []float32) []float64 {
	wide := s.wide[:len(x)]
	for i, w := range x {
		wide[i] = float64(w)
	}
	return wide
}

// Round stores the codes of the weights x and sets q to their decoded values.
func (s *lateSweep) Round(q, x []float32, row, col int) { s.round(q, x, row, col) }
