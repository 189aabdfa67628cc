package quant

import (
	"slices"

	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/packed"
)

// lateSweep searches for each scale once, when a sweep reaches the scale's columns. It is the
// [obs.Strategy] for [obs.Factor.LateScales], and the [obs.Descender] of the third edition.
//
// Much of what a scale search gains comes from finding a grid that happens to lie close to the
// weights. Error feedback moves the weights, so a scale that was chosen beforehand loses that gain.
// The price of choosing late is that columns that share a scale must be visited together.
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
	proposed [width]float32
}

// newLateSweep prepares to quantize w (rows x cols, row-major) to a ggml type that has no codebook.
func newLateSweep(t packed.GGMLType, w []float32, rows, cols int, f *obs.Factor, importance []float64) *lateSweep {
	d := newBlockDescent(t, rows, cols, f)
	d.rows, d.cols, d.w, d.k = rows, cols, kernel.NewPanels(rows, cols), kernel.NewPanels(rows, cols)
	d.w.Pack(0, w, rows)
	d.grids = make([]panelGrids, d.w.Panels()*d.parts())
	s := &lateSweep{descent: d, stored: d.scales.(*blockScales), original: w, importance: importance}
	s.trials = integerTrials{errorBatch: *s.stored.form.errorBatch(), c: new(superBlock)}
	if table := errorTables[t]; table != nil {
		s.table = table()
	}
	for first := 0; d.super && first < cols; first += superSize {
		for row := 0; row < rows && s.err == nil; row++ {
			if !s.chooseUnits(row, first) {
				s.err = scaleTooLarge(row, first, superSize)
			}
		}
	}
	return s
}

// span returns the number of columns whose scales are chosen together.
func (s *lateSweep) span() int {
	if s.super {
		return s.part
	}
	return s.block
}

// result returns the stored form after the sweep.
func (s *lateSweep) result() (packed.Matrix, error) {
	if s.err != nil {
		return nil, s.err
	}
	if err := checkOverflow(s.w); err != nil {
		return nil, err
	}
	return s.pack(s.k)
}

// sweepLate quantizes a matrix with its columns in their own order.
func sweepLate(t packed.GGMLType, w []float32, rows, cols int, f *obs.Factor) (packed.Matrix, error) {
	s := newLateSweep(t, w, rows, cols, f, conditional(f.InverseDiag()))
	f.Sweep(s.w, s.span(), s)
	return s.result()
}

// sweepGroups quantizes a matrix in the order of [obs.Factor.SweepGroups]. Scales that are chosen for
// more columns than a group has are chosen beforehand.
func sweepGroups(t packed.GGMLType, w []float32, rows, cols int, f *obs.Factor) (packed.Matrix, error) {
	s := newLateSweep(t, w, rows, cols, f, f.OrderByGroups())
	span := s.span()
	if span > obs.GroupSize {
		s.err = s.chooseAll(s.importance)
	}
	var q [width]float32
	original := &kernel.Panels{Rows: rows, Cols: cols, Data: slices.Clone(s.w.Data)}
	f.SweepGroups(s.w, func(g *obs.Group) {
		for j, col := range g.Columns {
			if span <= obs.GroupSize && col%span == 0 {
				s.choosePanel(g.X[j*width:], g.Row, col, col+span)
			}
			s.round(q[:], g.Column(j)[:], g.Row, col)
			g.Store(j, &q)
		}
	})
	f.Descend(original, s.w, 1, s)
	return s.result()
}

// Propose rounds one column to the grids that the sweep has chosen.
func (s *lateSweep) Propose(step *obs.Step) {
	g := &s.grids[step.Row/width*s.parts()+step.First/s.part]
	copy(s.proposed[:], step.X)
	s.nearest(g, &s.proposed)
	for i, k := range s.proposed {
		step.X[i] = g.value(i, k)
	}
}

// Accept stores the code that Propose has found for a row.
func (s *lateSweep) Accept(step *obs.Step, row int) {
	s.k.Data[step.Row*s.cols+step.First*width+row] = s.proposed[row]
}

// Begin chooses the scales of the columns [first, last) in every row.
func (s *lateSweep) Begin(w *kernel.Panels, first, last int) {
	for p := range w.Panels() {
		s.choosePanel(s.columns(w, p, first, last), p*width, first, last)
	}
}

// choosePanel chooses the scales of the columns [first, last) for the panel that begins at row top.
// x holds their weights, [last-first][32].
func (s *lateSweep) choosePanel(x []float32, top, first, last int) {
	n, v := last-first, s.importance[first:last]
	largest := slices.Max(v)
	s.relative = s.relative[:0]
	for _, importance := range v {
		s.relative = append(s.relative, float32(importance/largest))
	}
	kernel.Transpose(s.panel[:], n, x, width, n, width)
	for row := top; row < min(top+width, s.rows) && s.err == nil; row++ {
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
func (s *lateSweep) chooseUnits(row, first int) (fits bool) {
	b := &s.stored.all[row*s.stored.blocks+first/superSize]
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
