package quant

import (
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/packed"
)

// cdPasses returns the number of times that coordinate descent visits every code. On the text that
// SmolLM2-135M was calibrated on, one pass lowers the KL by 2 to 4 % and three more by 2 to 4 %; on
// another kind of text these three gain nothing.
// Inputs of low rank get no pass, which would lower their errors by less than 1 %.
func cdPasses(f *obs.Factor) int {
	switch {
	case f.SweepOnly || f.Gram() == nil:
		return 0
	case f.Edition() == obs.FirstEdition:
		return 4
	}
	return 1
}

// scales are the numbers of a stored form, besides the codes, for all rows of a matrix. Columns
// that share a scale are a part, and those whose scales are chosen together a block.
type scales interface {
	// choose sets the scales of a block of a row for weights x with importances v. It returns false
	// if they do not fit in 16 bits.
	choose(row, block int, x, v []float64) bool
	// grid returns the values of the weights in a part: scale·k + offset with k from low to top.
	grid(row, part int) (g affineScale, low, top float32)
	// refit moves a part's scale and offset to the stored numbers nearest to the minimum of e, if
	// the error falls.
	refit(row, part int, e *quadratic)
	// refitUnits is refit for the two units of a super-block, relative to their size.
	refitUnits(row, block int, e *quadratic)
	// pack returns the stored form with the given k, which are in panels.
	pack(k *kernel.Panels) (packed.Matrix, error)
}

// panelGrids are the grids of one part for the 32 rows of a panel.
type panelGrids struct {
	scale, inverse, offset, low, top [width]float32
}

// descent quantizes a matrix by coordinate descent on the error of the output. With e the errors of
// a row of weights, that is e·H·eᵀ, for the damped Hessian H of GPTQ.
//
// It chooses the scales for the weights as they are, rounds these with error feedback in the order
// of [obs.Factor.SweepByInput], and then visits the parts in order, again and again: the scales
// become the best for the present codes, and each code becomes the best for the scales and all
// other codes. Neither step adds to the error.
//
// K. Behdin et al., QuantEase: Optimization-based Quantization for Language Models, arXiv
// 2309.01885, visit the codes in this way, with scales that do not change.
type descent struct {
	scales
	near        *nearest // finds entries of a table; nil: k are integers
	affine      bool     // parts have offsets
	super       bool     // blocks have units
	part, block int      // numbers of columns

	rows, cols int
	gram       []float32
	damping    float32
	diagonal   []float32 // of gram, with damping

	w, e, k *kernel.Panels // weights, weights less stored weights, and what these are decoded from
	grids   []panelGrids   // [panels][parts]
}

// build quantizes w, rows x cols.
func (d *descent) build(w []float32, rows, cols int, f *obs.Factor, passes int) (packed.Matrix, error) {
	d.prepare(w, rows, cols, f)
	d.k = kernel.NewPanels(rows, cols)
	d.grids = make([]panelGrids, d.w.Panels()*d.parts())
	if err := d.chooseAll(conditional(f.SweptDiag())); err != nil {
		return nil, err
	}
	d.e = &kernel.Panels{Rows: rows, Cols: cols, Data: append([]float32(nil), d.w.Data...)}
	f.SweepByInput(d.e, d.round)
	for i, q := range d.e.Data {
		d.e.Data[i] = d.w.Data[i] - q
	}
	for range passes {
		d.pass()
	}
	if err := checkOverflow(d.e); err != nil {
		return nil, err
	}
	return d.pack(d.k)
}

// prepare sets what the error of the output depends on, but for the stored weights.
func (d *descent) prepare(w []float32, rows, cols int, f *obs.Factor) {
	d.rows, d.cols, d.gram = rows, cols, f.Gram()
	if d.gram != nil {
		d.damping, d.diagonal = damped(d.gram, cols)
	}
	d.w = kernel.NewPanels(rows, cols)
	d.w.Pack(0, w, rows)
	for p := range d.w.Panels() {
		for _, j := range f.Dead() {
			clear(d.columns(d.w, p, j, j+1))
		}
	}
}

// damped returns the number that obs.New adds to the diagonal of a Gram matrix, and the diagonal
// with it.
func damped(gram []float32, cols int) (damping float32, diagonal []float32) {
	mean := 0.0
	for j := range cols {
		mean += float64(gram[j*cols+j]) / float64(cols)
	}
	damping = float32(obs.Damping * mean)
	if damping == 0 {
		damping = 1 // every input was 0
	}
	diagonal = make([]float32, cols)
	for j := range diagonal {
		diagonal[j] = gram[j*cols+j] + damping
	}
	return damping, diagonal
}

// parts returns the number of parts of a row.
func (d *descent) parts() int { return (d.cols + d.part - 1) / d.part }

// columns returns the columns [from, to) of a panel, [to-from][32].
func (d *descent) columns(m *kernel.Panels, panel, from, to int) []float32 {
	return m.Data[(panel*d.cols+from)*width : (panel*d.cols+to)*width]
}

// chooseAll chooses all scales, for the weights as they are.
func (d *descent) chooseAll(importance []float64) error {
	x := make([]float64, d.block)
	for row := range d.rows {
		for first := 0; first < d.cols; first += d.block {
			last := min(first+d.block, d.cols)
			for i := range x[:last-first] {
				x[i] = float64(d.w.Data[(row/width*d.cols+first+i)*width+row%width])
			}
			if !d.choose(row, first/d.block, x[:last-first], importance[first:last]) {
				return scaleTooLarge(row, first, last-first)
			}
			for part := first / d.part; part*d.part < last; part++ {
				d.load(row, part)
			}
		}
	}
	return nil
}

// load sets the lane of a row in a part to its scales.
func (d *descent) load(row, part int) {
	a, low, top := d.grid(row, part)
	g, i := &d.grids[row/width*d.parts()+part], row%width
	g.scale[i], g.inverse[i], g.offset[i], g.low[i], g.top[i] = a.scale, float32(a.inverse), a.offset, low, top
}

// nearest replaces the weights in a column of a panel by the k that stand for about them.
func (d *descent) nearest(g *panelGrids, k *[width]float32) {
	kernel.Place(k, k, &g.offset, &g.inverse, &g.low, &g.top)
	if d.near == nil {
		kernel.RoundTo(k[:], 1)
		return
	}
	for i, t := range k[:] {
		k[i] = float32(d.near.value[d.near.index(float64(t))])
	}
}

// value returns the decoded value of k.
func (g *panelGrids) value(i int, k float32) float32 { return float32(g.scale[i]*k) + g.offset[i] }

// round is for the sweep with error feedback.
func (d *descent) round(q, x []float32, row, col int) {
	g := &d.grids[row/width*d.parts()+col/d.part]
	k := (*[width]float32)(d.columns(d.k, row/width, col, col+1))
	copy(k[:], x)
	d.nearest(g, k)
	for i := range q {
		q[i] = g.value(i, k[i])
	}
}
