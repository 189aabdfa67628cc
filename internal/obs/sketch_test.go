package obs

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/kernel"
)

func TestReduceKeepsTheLeadingCorrelations(t *testing.T) {
	const cols, causes = Rank + 40, 3
	backwards := func(n int, f func(i int)) {
		for i := n - 1; i >= 0; i-- {
			f(i)
		}
	}
	// The cases take no step, one step and two steps. Without noise, most of the basis is empty.
	for _, c := range []struct {
		rows  int
		noise float32
	}{{100, 1}, {2 * Rank, 0}, {2*draftRows + 5, 1}} {
		r := rand.New(rand.NewPCG(7, 8))
		mix, sketch := randomWeights(r, causes*cols), randomWeights(r, c.rows*cols)
		kernel.Scale(sketch, c.noise)
		for row := range slices.Chunk(sketch, cols) {
			for cause := range slices.Chunk(mix, cols) {
				kernel.AddScaled(row, cause, float32(r.NormFloat64()))
			}
			row[0], row[1] = 0, 1e6*row[1]
		}
		product := func(a []float32, i, j int) (sum float64) {
			for row := range slices.Chunk(a, cols) {
				sum += float64(row[i]) * float64(row[j])
			}
			return sum
		}
		loadings := Reduce(nil, slices.Clone(sketch), cols)
		require.Len(t, loadings, min(c.rows, Rank)*cols)
		require.Equal(t, loadings, Reduce(backwards, slices.Clone(sketch), cols))
		require.Zero(t, product(loadings, 0, 0))
		for j := 2; j < cols; j += 13 {
			want := product(sketch, 1, j) / math.Sqrt(product(sketch, 1, 1)*product(sketch, j, j))
			require.InDelta(t, want, product(loadings, 1, j), 0.03, "%d rows, column %d", c.rows, j)
			require.LessOrEqual(t, product(loadings, j, j), 1.001)
		}
	}
}
