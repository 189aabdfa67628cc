package obs

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"github.com/paretopress/paretopress/internal/kernel"
)

// GroupSize is the number of columns that [Factor.SweepGroups] visits together.
const GroupSize = 32

// sweptPanels is the number of panels that share each read of a group's coefficients.
const sweptPanels = 4

// Group is a part of a matrix that a sweep has reached: up to [GroupSize] columns of one panel.
type Group struct {
	Row, Rows int   // the first row of the panel, and how many it has
	Columns   []int // They are neighbors, unless the sweep is that of [Factor.SweepByInput].
	// X holds the weights that the columns should get, [len(Columns)][32]. They have absorbed the
	// errors of all columns that were stored before.
	X []float32
	// Importance is the cost of a squared error in each column, after later ones have absorbed it.
	Importance []float64

	push *[GroupSize][GroupSize]float32
}

// Column returns the weights of the group's column j.
func (g *Group) Column(j int) *[width]float32 { return (*[width]float32)(g.X[j*width:]) }

// Store replaces the weights of column j by q, and lets the later columns absorb the error.
// Columns must be stored in order.
func (g *Group) Store(j int, q *[width]float32) {
	x := g.Column(j)
	kernel.AddScaled(x[:], q[:], -1)
	if later := len(g.Columns) - j - 1; later > 0 {
		errs := kernel.Panels{Rows: width, Cols: 1, Data: x[:]}
		kernel.MatMul(g.X[(j+1)*width:], width, g.push[j][j+1:], 1, later, &errs, 0, 1, true)
	}
	*x = *q
}

// grouped is a factorization of H for one order of the columns, which are cut into groups.
//
// The errors of all earlier groups are summed up in a state. With a full Gram matrix, the state is
// just the list of these errors. With a low rank, it is their product with the factors, so the work
// for a weight does not depend on the number of columns.
type grouped struct {
	once       sync.Once
	order      []int     // order[i] is the i-th column that is visited
	importance []float64 // in that order
	groups     []groupFactor
	failure    error
}

// groupFactor is what a sweep and a descent need for one group.
type groupFactor struct {
	depth int                           // the length of the state
	pull  []float32                     // [columns][depth]: what each column takes from the state
	push  [GroupSize][GroupSize]float32 // [j][l]: what column l takes from the error of column j

	// With a low rank, these are the group's rows of U, and the same transposed.
	loadings, factors []float32 // [columns][depth] and [depth][GroupSize]

	hessian  [GroupSize * GroupSize]float32 // the group's part of H
	diagonal [GroupSize]float64             // of hessian
	own      [GroupSize]float32             // what that has beyond the Gram matrix or U·Uᵀ
}

// setDiagonal completes the group's part of H, given the damped diagonal of all columns.
func (g *groupFactor) setDiagonal(columns []int, diagonal []float64) {
	for l, j := range columns {
		h := &g.hessian[l*GroupSize+l]
		g.diagonal[l], g.own[l], *h = diagonal[j], float32(diagonal[j]-float64(*h)), float32(diagonal[j])
	}
}

// addTo adds errors of the group's columns, [columns][32], to the state of a low rank.
func (g *groupFactor) addTo(state, errs []float32) {
	if g.factors != nil {
		e := kernel.Panels{Rows: width, Cols: len(errs) / width, Data: errs}
		kernel.MatMul(state, width, g.factors, GroupSize, g.depth, &e, 0, 1, true)
	}
}

// stride returns the distance between rows of pull. It is no power of two, which would put the rows
// into few cache sets.
func (g *groupFactor) stride() int { return g.depth + 16 }

// SweepGroups visits the columns of w in groups of [GroupSize] neighbors, beginning with the groups
// that have the largest inputs, and feeds the errors of each group back to the later ones. round must
// leave the stored weights in [Group.X]. It may do so by [Group.Store], or directly if the group's
// own columns need not absorb each other's errors. At the end w holds the stored weights.
//
// This keeps much of what [Factor.SweepByInput] gains from its order, but a scale that neighbors
// share can be chosen when the sweep reaches them. It is the block form of LDLQ (A. Tseng et al.,
// QuIP#, arXiv 2402.04396). The factor must not be of the first edition.
func (f *Factor) SweepGroups(w *kernel.Panels, round func(*Group)) {
	f.sweepGroups(f.byGroups(), w, round)
}

// OrderByGroups factors the Hessian for [Factor.SweepGroups]. The factor keeps the result, so that
// only the first call does anything. It returns [Group.Importance] for all columns, in their order.
func (f *Factor) OrderByGroups() []float64 {
	s := f.byGroups()
	importance := make([]float64, f.cols)
	for i, j := range s.order {
		importance[j] = s.importance[i]
	}
	return importance
}

func (f *Factor) byGroups() *grouped {
	f.neighbors.once.Do(func() { f.factorGroups(&f.neighbors, f.descending(GroupSize)) })
	return &f.neighbors
}

// descending returns the columns in runs of size neighbors, with the largest inputs first. A last
// run that is too short stays last.
func (f *Factor) descending(size int) []int {
	runs, sums := make([]int, f.cols/size), make([]float64, f.cols/size)
	for i := range runs {
		runs[i] = i
		for _, square := range f.squares[i*size:][:size] {
			sums[i] += square
		}
	}
	slices.SortStableFunc(runs, func(a, b int) int { return cmp.Compare(sums[b], sums[a]) })
	order := make([]int, f.cols)
	for i := range order {
		if order[i] = i; i/size < len(runs) {
			order[i] = runs[i/size]*size + i%size
		}
	}
	return order
}

// factorGroups fills in s for an order of the columns.
func (f *Factor) factorGroups(s *grouped, order []int) {
	s.order, s.importance = order, make([]float64, f.cols)
	s.groups = make([]groupFactor, (f.cols+GroupSize-1)/GroupSize)
	if f.low != nil {
		f.factorLowRank(s)
		return
	}
	t, h := f.solve(order), newHessian(f.gram, f.cols, f.tokens)
	s.failure = t.failure
	f.each.run(len(s.groups), func(i int) {
		first := i * GroupSize
		n, from := min(GroupSize, f.cols-first), t.stripes[first/stripe]
		columns := from.data[first%stripe*from.ld:]
		var v [GroupSize][GroupSize]float64
		for l := range n {
			d := float64(t.inverse[first+l])
			s.importance[first+l] = float64(d * d)
			for j := range l {
				v[j][l] = float64(columns[l*from.ld+first+j])
			}
		}
		g := &s.groups[i]
		g.setPush(&v, n)
		for l, row := range order[first:][:n] {
			for j, col := range order[first:][:n] {
				g.hessian[l*GroupSize+j] = float32(h.scale * float64(f.gram[row*f.cols+col]))
			}
		}
		g.setDiagonal(order[first:][:n], h.diag)
		g.depth = first
		g.pull = make([]float32, n*g.stride())
		for l := range n {
			copy(g.pull[l*g.stride():][:first], columns[l*from.ld:])
			for j := range l {
				kernel.AddScaled(g.pull[l*g.stride():][:first], columns[j*from.ld:][:first], -g.push[j][l])
			}
		}
	})
}

// setPush sets the feedback within a group of n columns, whose Hessian is V·D·Vᵀ for a diagonal D
// and a unit upper triangular V. The result is V⁻¹, negated; see [hessian.wide].
func (g *groupFactor) setPush(v *[GroupSize][GroupSize]float64, n int) {
	for j := range n {
		var row [GroupSize]float64
		row[j] = 1
		for l := j + 1; l < n; l++ {
			for k := j; k < l; k++ {
				row[l] -= float64(row[k] * v[k][l])
			}
			g.push[j][l] = float32(-row[l])
		}
	}
}

func (f *Factor) sweepGroups(s *grouped, w *kernel.Panels, round func(*Group)) {
	if w.Cols != f.cols {
		panic(fmt.Sprintf("obs: sweep over %d columns by the factor of %d", w.Cols, f.cols))
	}
	f.clearDead(w)
	depth := f.cols
	if f.low != nil {
		depth = f.low.rank()
	}
	states := make([]float32, min(sweptPanels, w.Panels())*depth*width)
	x, errs := make([]float32, GroupSize*width), make([]float32, GroupSize*width)
	g := new(Group)
	for p0 := 0; p0 < w.Panels(); p0 += sweptPanels {
		clear(states)
		for i := range s.groups {
			by, first := &s.groups[i], i*GroupSize
			n := min(GroupSize, f.cols-first)
			*g = Group{Columns: s.order[first:][:n], X: x[:n*width], Importance: s.importance[first:][:n], push: &by.push}
			for p := p0; p < min(p0+sweptPanels, w.Panels()); p++ {
				state, panel := states[(p-p0)*depth*width:][:depth*width], w.Data[p*f.cols*width:]
				e := errs[:n*width]
				if f.low == nil {
					e = state[first*width:][:n*width]
				}
				for j, col := range g.Columns {
					copy(e[j*width:][:width], panel[col*width:])
				}
				copy(g.X, e)
				before := kernel.Panels{Rows: width, Cols: by.depth, Data: state}
				kernel.MatMul(g.X, width, by.pull, by.stride(), n, &before, 0, 1, true)
				g.Row, g.Rows = p*width, min(width, w.Rows-p*width)
				round(g)
				for j, col := range g.Columns {
					copy(panel[col*width:][:width], g.X[j*width:])
				}
				kernel.AddScaled(e, g.X, -1)
				by.addTo(state, e)
			}
		}
	}
}
