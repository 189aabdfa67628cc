package obs_test

import (
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/obs/obstest"
)

// TestSolve multiplies the solutions by the damped matrix again, for sizes within a stripe of the
// factor and beyond one.
func TestSolve(t *testing.T) {
	const rows, tokens = 37, 1000
	r := rand.New(rand.NewPCG(1, 2))
	for _, cols := range []int{5, 96, 331} {
		for _, byInput := range []bool{false, true} {
			gram, want := obstest.Halves(r, cols, tokens)[0], obstest.Weights(r, rows*cols)
			damping := 0.0
			for j := range cols {
				damping += obs.Damping * float64(gram[j*cols+j]) / float64(cols)
			}
			f, err := obs.SecondEdition.New(nil, slices.Clone(gram), cols, tokens)
			require.NoError(t, err)
			x := slices.Clone(want)
			f.Solve(x, byInput)
			for i := range want {
				row, j := x[i/cols*cols:][:cols], i%cols
				got := damping * float64(row[j])
				for k, v := range row {
					got += float64(v) * float64(gram[k*cols+j])
				}
				require.InDelta(t, want[i], got, 2e-3*math.Abs(float64(slices.Max(want))), "%d columns, element %d", cols, i)
			}
		}
	}
}

// TestSweepRows rounds to a grid, and judges by other gradients than those that the sweep saw.
func TestSweepRows(t *testing.T) {
	const rows, cols, tokens, grid = 200, 45, 4000, 0.25
	r := rand.New(rand.NewPCG(3, 4))
	grams, w := obstest.Halves(r, rows, tokens), obstest.Weights(r, rows*cols)
	cost := func(step int) (sum float64) {
		e, seen := make([]float64, len(w)), []int{}
		err := obs.SweepRows(nil, w, cols, slices.Clone(grams[0]), tokens, step, func(which []int, x []float32) error {
			seen = append(seen, which...)
			for i := range x {
				x[i] = float32(grid * math.Round(float64(x[i])/grid))
				at := which[i/cols]*cols + i%cols
				e[at] = float64(w[at] - x[i])
			}
			return nil
		})
		require.NoError(t, err)
		slices.Sort(seen)
		require.Len(t, seen, rows)
		require.Len(t, slices.Compact(seen), rows)
		for i, g := range grams[1] {
			for j := range cols {
				sum += float64(g) * e[i/rows*cols+j] * e[i%rows*cols+j]
			}
		}
		return sum
	}
	independent, coarse, fine := cost(rows), cost(32), cost(4)
	t.Log(independent, coarse, fine)
	require.Less(t, coarse, 0.9*independent)
	require.Less(t, fine, coarse)

	refused := errors.New("refused")
	require.ErrorIs(t, obs.SweepRows(nil, w, cols, grams[0], tokens, 32, func([]int, []float32) error { return refused }), refused)
}
