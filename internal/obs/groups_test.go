package obs

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/kernel"
)

// randomLowRank returns a low rank with a dead column, and the Gram matrix that it stands for.
func randomLowRank(r *rand.Rand, cols, rank int) (low LowRank, gram []float32) {
	low = LowRank{Squares: make([]float32, cols), Loadings: randomWeights(r, rank*cols)}
	normalizeColumns(nil, low.Loadings, cols)
	for j := 1; j < cols; j++ {
		low.Squares[j] = float32(math.Exp(r.NormFloat64()))
	}
	gram = make([]float32, cols*cols)
	for i := range cols {
		for j := range cols {
			size := lowRankKept * float32(math.Sqrt(float64(low.Squares[i]*low.Squares[j])))
			for k := range rank {
				gram[i*cols+j] += size * low.Loadings[k*cols+i] * low.Loadings[k*cols+j]
			}
		}
		gram[i*cols+i] = low.Squares[i]
	}
	return low, gram
}

func randomPanels(r *rand.Rand, rows, cols int) *kernel.Panels {
	w := kernel.NewPanels(rows, cols)
	w.Pack(0, randomWeights(r, rows*cols), rows)
	return w
}

func clonePanels(w *kernel.Panels) *kernel.Panels {
	return &kernel.Panels{Rows: w.Rows, Cols: w.Cols, Data: slices.Clone(w.Data)}
}

// shrinkWeights is a stand-in for rounding without ties, so that results can be compared closely.
func shrinkWeights(q, x []float32, _, col int) {
	for i, v := range x {
		q[i] = v * float32(col%4) / 4
	}
}

func storeWith(round func(q, x []float32, row, col int)) func(*Group) {
	return func(g *Group) {
		for j, col := range g.Columns {
			var q [width]float32
			round(q[:], g.Column(j)[:], g.Row, col)
			g.Store(j, &q)
		}
	}
}

// The reference is the plain sweep, on a Gram matrix whose columns are in the order of the groups.
func TestSweepGroupsIsGPTQ(t *testing.T) {
	const rows, cols, tokens = sweptPanels*width + 3, 5*GroupSize + 7, 100
	r := rand.New(rand.NewPCG(1, 2))
	low, gram := randomLowRank(r, cols, 40)
	full := factor(t, ThirdEdition, gram, cols, tokens)
	lowRank, err := NewLowRank(low, tokens)
	require.NoError(t, err)
	w := randomPanels(r, rows, cols)

	order := full.descending(GroupSize)
	require.False(t, slices.IsSorted(order))
	reference := factor(t, SecondEdition, gram, cols, tokens)
	sorted := &Factor{cols: cols, edition: SecondEdition, triangle: reference.solve(order), dead: []int{slices.Index(order, 0)}}
	reference.once.Do(func() { reference.byInput = ordered{sorted, order} })
	want := clonePanels(w)
	reference.SweepByInput(want, shrinkWeights)
	for name, f := range map[string]*Factor{"full": full, "low rank": lowRank} {
		got := clonePanels(w)
		f.SweepGroups(got, storeWith(shrinkWeights))
		require.NoError(t, f.Failure(), name)
		require.InDeltaSlice(t, want.Data, got.Data, 1e-4, name)
		for j, d := range reference.SweptDiag() {
			require.InEpsilon(t, d*d, f.OrderByGroups()[j], 1e-4, name)
		}
	}

	want, got := clonePanels(w), clonePanels(w)
	full.SweepByInput(want, shrinkWeights)
	lowRank.SweepByInput(got, shrinkWeights)
	require.InDeltaSlice(t, want.Data, got.Data, 1e-4, "sorted by input")
	require.InEpsilonSlice(t, full.SweptDiag(), lowRank.SweptDiag(), 1e-4)
}

// integers rounds to integers, and keeps its own copy of what it has stored.
type integers struct {
	stored   *kernel.Panels
	proposed []float32
}

func (d *integers) Propose(s *Step) {
	kernel.RoundTo(s.X, 1)
	d.proposed = slices.Clone(s.X)
}

func (d *integers) Accept(s *Step, row int) {
	for j := row; j < len(d.proposed); j += width {
		d.stored.Data[s.Row*d.stored.Cols+s.First*width+j] = d.proposed[j]
	}
}

func TestDescendLowersTheErrorOfEachRow(t *testing.T) {
	const rows, cols, tokens = sweptPanels*width + 3, 4 * GroupSize, 100
	r := rand.New(rand.NewPCG(3, 4))
	low, gram := randomLowRank(r, cols, 12)
	lowRank, err := NewLowRank(low, tokens)
	require.NoError(t, err)
	w, h := randomPanels(r, rows, cols), newHessian(gram, cols, tokens)
	lowRank.clearDead(w)
	rowError := func(stored *kernel.Panels, row int) (sum float64) {
		e := func(j int) float64 {
			at := (row/width*cols+j)*width + row%width
			return float64(w.Data[at] - stored.Data[at])
		}
		for i := range cols {
			sum += e(i) * e(i) * h.diag[i]
			for j := range i {
				sum += 2 * e(i) * e(j) * h.scale * float64(gram[i*cols+j])
			}
		}
		return sum
	}
	for name, f := range map[string]*Factor{"full": factor(t, ThirdEdition, gram, cols, tokens), "low rank": lowRank} {
		for _, size := range []int{1, 8} {
			plain := clonePanels(w)
			kernel.RoundTo(plain.Data, 1)
			stored, d := clonePanels(plain), &integers{stored: clonePanels(plain)}
			f.Descend(clonePanels(w), stored, size, d)
			require.Equal(t, stored.Data, d.stored.Data, "Accept must be told of every change")
			var before, after float64
			for row := range rows {
				was, is := rowError(plain, row), rowError(stored, row)
				require.LessOrEqual(t, is, was*(1+1e-6), "%s, row %d", name, row)
				before, after = before+was, after+is
			}
			assert.Less(t, after, 0.9*before, "%s, %d columns in a step", name, size)
		}
	}
}

func TestLowRankRefusals(t *testing.T) {
	nan := float32(math.NaN())
	for name, low := range map[string]LowRank{
		"no columns":        {},
		"no loadings":       {Squares: []float32{1, 1}},
		"ragged":            {Squares: []float32{1, 1}, Loadings: []float32{0, 0, 0}},
		"negative square":   {Squares: []float32{1, -1}, Loadings: []float32{0, 0}},
		"overflowed square": {Squares: []float32{1, float32(math.Inf(1))}, Loadings: []float32{0, 0}},
		"NaN":               {Squares: []float32{1, 1}, Loadings: []float32{0, nan}},
	} {
		_, err := NewLowRank(low, 1)
		assert.Error(t, err, name)
	}

	// Loadings that are too long make the Hessian indefinite. The sweep then feeds nothing back.
	f, err := NewLowRank(LowRank{Squares: []float32{1, 1}, Loadings: []float32{9, 9}}, 1)
	require.NoError(t, err)
	w := randomPanels(rand.New(rand.NewPCG(5, 6)), 1, 2)
	second := w.Data[width]
	f.SweepGroups(w, storeWith(shrinkWeights))
	require.Error(t, f.Failure())
	require.Equal(t, second/4, w.Data[width])
}
