package obs

import (
	"github.com/paretopress/paretopress/internal/kernel"
)

// Step is a part of a matrix that [Factor.Descend] has reached: some neighboring columns of a panel.
type Step struct {
	Row, Rows  int       // the first row of the panel, and how many it has
	First      int       // column
	X          []float32 // [columns][32]: the best value of each weight, if no other one changes
	Importance []float64 // the cost of a squared error in each column
}

// Descender chooses other values for weights that are stored already.
type Descender interface {
	// Propose replaces the weights in X by values that can be stored.
	Propose(*Step)
	// Accept is called after Propose for each row of the panel in which these values lower the error.
	Accept(s *Step, row int)
}

// Descend lowers the error that [Factor.SweepGroups] has left, by one pass of block coordinate descent
// with size columns in each step. The columns that the sweep visited first can now adapt to the
// errors of the later ones. size must divide [GroupSize] and the number of columns. original holds
// the weights before the sweep. Descend overwrites it, and updates stored.
func (f *Factor) Descend(original, stored *kernel.Panels, size int, d Descender) {
	s, errs := f.byGroups(), original
	f.clearDead(errs)
	kernel.AddScaled(errs.Data, stored.Data, -1)
	v := descent{Descender: d, step: Step{X: make([]float32, size*width)}}
	var states []float32
	if f.low != nil {
		states = make([]float32, sweptPanels*f.low.rank()*width)
	}
	for p0 := 0; p0 < errs.Panels(); p0 += sweptPanels {
		p1 := min(p0+sweptPanels, errs.Panels())
		state := func(p int) []float32 { return states[(p-p0)*len(states)/sweptPanels:][:len(states)/sweptPanels] }
		columns := func(m *kernel.Panels, p, group int) []float32 {
			first := s.order[group*GroupSize]
			return m.Data[(p*f.cols+first)*width : (p*f.cols+min(first+GroupSize, f.cols))*width]
		}
		clear(states)
		for i := range s.groups {
			for p := p0; p < p1; p++ {
				s.groups[i].addTo(state(p), columns(errs, p, i))
			}
		}
		for i := range s.groups {
			g, first := &s.groups[i], s.order[i*GroupSize]
			for p := p0; p < p1; p++ {
				e := columns(errs, p, i)
				n, gradient := len(e)/width, v.gradient[:len(e)]
				if f.low != nil {
					sums := kernel.Panels{Rows: width, Cols: g.depth, Data: state(p)}
					kernel.MatMul(gradient, width, g.loadings, g.stride(), n, &sums, 0, 1, false)
				} else {
					all := errs.View(p, p+1)
					all.Rows = width
					kernel.MatMul(gradient, width, f.gram[first*f.cols:], f.cols, n, &all, 0, 1, false)
					kernel.Scale(gradient, 2/float32(f.tokens))
				}
				for j := range n {
					kernel.AddScaled(gradient[j*width:][:width], e[j*width:][:width], g.own[j])
				}
				v.step.Row, v.step.Rows = p*width, min(width, errs.Rows-p*width)
				v.improve(g, first, columns(stored, p, i))
				kernel.Add(e, v.changes[:len(e)])
				g.addTo(state(p), v.changes[:len(e)])
			}
		}
	}
}

// descent holds the state of one group of a panel, [columns][32].
type descent struct {
	Descender
	step     Step
	gradient [GroupSize * width]float32 // e·H for the errors e, which are weights less stored weights
	changes  [GroupSize * width]float32 // of e
	product  [GroupSize * width]float32
}

// improve visits the stored weights q of a group that begins at column first.
func (v *descent) improve(g *groupFactor, first int, q []float32) {
	s, n := &v.step, len(q)/width
	size := len(s.X) / width
	for at := 0; at < n; at += size {
		now, gradient := q[at*width:][:len(s.X)], v.gradient[at*width:][:len(s.X)]
		s.First, s.Importance = first+at, g.diagonal[at:at+size]
		copy(s.X, now)
		for j, h := range s.Importance {
			kernel.AddScaled(s.X[j*width:][:width], gradient[j*width:][:width], float32(1/h))
		}
		v.Propose(s)

		// A change d of the errors adds d·(H·d + 2·gradient) to the error of the output.
		change, product := v.changes[at*width:][:len(s.X)], v.product[:len(s.X)]
		copy(change, now)
		kernel.AddScaled(change, s.X, -1)
		changes := kernel.Panels{Rows: width, Cols: size, Data: change}
		kernel.MatMul(product, width, g.hessian[at*GroupSize+at:], GroupSize, size, &changes, 0, 1, false)
		kernel.AddScaled(product, gradient, 2)
		var sums [width]float32
		for j := 0; j < len(change); j += width {
			d, h := (*[width]float32)(change[j:]), (*[width]float32)(product[j:])
			for i := range sums {
				sums[i] += float32(d[i] * h[i])
			}
		}
		clear(change)
		for i, sum := range sums[:s.Rows] {
			if !(sum < 0) {
				continue
			}
			v.Accept(s, i)
			for j := i; j < len(change); j += width {
				change[j], now[j] = now[j]-s.X[j], s.X[j]
			}
		}
		if later := n - at - size; later > 0 {
			h := g.hessian[(at+size)*GroupSize+at:]
			kernel.MatMul(v.gradient[(at+size)*width:], width, h, GroupSize, later, &changes, 0, 1, true)
		}
	}
}
