package quant

import "github.com/paretopress/paretopress/internal/kernel"

// cdTile is the number of columns within which a change of one is fed to the others by itself.
const cdTile = 16

// quadratic is the change of a row's error when its stored weights change by a·u + b·v, for given
// directions u and v: uu·a² + 2·uv·a·b + vv·b² - 2·ur·a - 2·vr·b.
type quadratic struct{ uu, uv, vv, ur, vr float64 }

// change returns the change of the error.
func (e *quadratic) change(a, b float64) float64 {
	return float64(a*(float64(e.uu*a)+float64(2*e.uv*b)-float64(2*e.ur))) + float64(b*(float64(e.vv*b)-float64(2*e.vr)))
}

// best returns a and b with the least error.
func (e *quadratic) best() (a, b float64) {
	if d := float64(e.uu*e.vv) - float64(e.uv*e.uv); d > 1e-9*float64(e.uu*e.vv) {
		return (float64(e.ur*e.vv) - float64(e.vr*e.uv)) / d, (float64(e.vr*e.uu) - float64(e.ur*e.uv)) / d
	}
	if e.uu > 0 {
		return e.ur / e.uu, 0
	}
	return 0, 0
}

// pass visits every scale and every code once.
func (d *descent) pass() {
	size := d.block // columns whose gradients are computed together
	if size < 128 {
		size = 128 / size * size
	}
	r := make([]float32, size*width)
	work := make([]float32, 5*size*width)
	for first := 0; first < d.cols; first += size {
		last := min(first+size, d.cols)
		for p := range d.w.Panels() {
			all := d.e.View(p, p+1)
			kernel.MatMul(r, width, d.gram[first*d.cols:], d.cols, last-first, &all, 0, 1, false)
			v := panelState{descent: d, panel: p, first: first, r: r[:(last-first)*width], work: work}
			if d.super {
				v.units(last)
			}
			for s := first; s < last; s += d.part {
				v.codes(s, min(s+d.part, last), last)
			}
		}
	}
}

// panelState improves some columns of a panel.
type panelState struct {
	*descent
	panel, first int
	r            []float32 // e·gram for the columns from first on, [columns][32]
	work         []float32 // five matrices of that size
}

// height returns the number of rows in the panel.
func (v *panelState) height() int { return min(width, v.rows-v.panel*width) }

// change adds to r, for the columns [from, to), what follows from changes of e in the columns
// [c1, c2).
func (v *panelState) change(delta []float32, c1, c2, from, to int) {
	if from == to {
		return
	}
	changes := kernel.Panels{Rows: width, Cols: c2 - c1, Data: delta[:(c2-c1)*width]}
	kernel.MatMul(v.r[(from-v.first)*width:], width, v.gram[from*v.cols+c1:], v.cols, to-from, &changes, 0, 1, true)
}

// decode computes e of the columns [c1, c2) again, after a change of scales, and r with it.
func (v *panelState) decode(c1, c2 int) {
	delta := v.work[:(c2-c1)*width]
	for c := c1; c < c2; c++ {
		g := &v.grids[v.panel*v.parts()+c/v.part]
		w, e, k := v.columns(v.w, v.panel, c, c+1), v.columns(v.e, v.panel, c, c+1), v.columns(v.k, v.panel, c, c+1)
		for i := range width {
			now := w[i] - g.value(i, k[i])
			delta[(c-c1)*width+i], e[i] = now-e[i], now
		}
	}
	v.change(delta, c1, c2, c1, c2)
}

// errors returns the change of each row's error along directions in the columns [c1, c2); b may be
// nil.
func (v *panelState) errors(c1, c2 int, a, b []float32) (q [width]quadratic) {
	n := c2 - c1
	ha, hb := v.work[2*len(v.r):][:n*width], v.work[3*len(v.r):][:n*width]
	of := func(dst, x []float32) {
		p := kernel.Panels{Rows: width, Cols: n, Data: x[:n*width]}
		kernel.MatMul(dst, width, v.gram[c1*v.cols+c1:], v.cols, n, &p, 0, 1, false)
	}
	of(ha, a)
	if b != nil {
		of(hb, b)
	}
	e := v.columns(v.e, v.panel, c1, c2)
	r := v.r[(c1-v.first)*width:]
	damping := float64(v.damping)
	for j := 0; j < n*width; j += width {
		for i := range q {
			x, at := float64(a[j+i]), &q[i]
			g := float64(r[j+i]) + float64(damping*float64(e[j+i]))
			h := float64(ha[j+i]) + float64(damping*x)
			at.uu += float64(x * h)
			at.ur += float64(x * g)
			if b != nil {
				y := float64(b[j+i])
				at.uv += float64(y * h)
				at.vv += float64(y * (float64(hb[j+i]) + float64(damping*y)))
				at.vr += float64(y * g)
			}
		}
	}
	return q
}

// units refits the units of a super-block that starts at the first column.
func (v *panelState) units(last int) {
	n := last - v.first
	a, b := v.work[:n*width], v.work[len(v.r):][:n*width]
	for c := v.first; c < last; c++ {
		g := &v.grids[v.panel*v.parts()+c/v.part]
		for i, k := range v.columns(v.k, v.panel, c, c+1) {
			at := (c-v.first)*width + i
			a[at], b[at] = float32(g.scale[i]*k), g.offset[i]
		}
	}
	if !v.affine {
		b = nil
	}
	q := v.errors(v.first, last, a, b)
	for i := range v.height() {
		v.refitUnits(v.panel*width+i, v.first/v.block, &q[i])
		for part := v.first / v.part; part*v.part < last; part++ {
			v.load(v.panel*width+i, part)
		}
	}
	v.decode(v.first, last)
}

// codes refits the scales of a part, the columns [c1, c2), and then visits its codes. Changes
// are fed to the columns up to last.
func (v *panelState) codes(c1, c2, last int) {
	n := c2 - c1
	before := v.work[4*len(v.r):][:n*width]
	copy(before, v.columns(v.e, v.panel, c1, c2))
	var b []float32
	if v.affine {
		b = v.work[len(v.r):][:n*width]
		for i := range b {
			b[i] = 1
		}
	}
	q := v.errors(c1, c2, v.columns(v.k, v.panel, c1, c2), b)
	for i := range v.height() {
		v.refit(v.panel*width+i, c1/v.part, &q[i])
		v.load(v.panel*width+i, c1/v.part)
	}
	v.decode(c1, c2)

	g := &v.grids[v.panel*v.parts()+c1/v.part]
	delta := v.work
	for t1 := c1; t1 < c2; t1 += cdTile {
		t2 := min(t1+cdTile, c2)
		for c := t1; c < t2; c++ {
			d := delta[(c-t1)*width:][:width]
			v.column(g, c, d)
			v.change(d, c, c+1, c+1, t2)
		}
		v.change(delta, t1, t2, t2, c2)
	}
	for i, e := range v.columns(v.e, v.panel, c1, c2) {
		delta[i] = e - before[i]
	}
	v.change(delta, c1, c2, c2, last)
}

// column makes the codes of a column the best for all others, and sets delta to the changes of e.
func (v *panelState) column(g *panelGrids, c int, delta []float32) {
	w, e, k := v.columns(v.w, v.panel, c, c+1), v.columns(v.e, v.panel, c, c+1), v.columns(v.k, v.panel, c, c+1)
	r := v.r[(c-v.first)*width:][:width]
	inverse := 1 / v.diagonal[c]
	for i := range width {
		gradient := r[i] + float32(v.damping*e[i])
		k[i] = w[i] - e[i] + float32(gradient*inverse)
	}
	v.nearest(g, (*[width]float32)(k))
	for i := range width {
		now := w[i] - g.value(i, k[i])
		delta[i], e[i] = now-e[i], now
	}
}
