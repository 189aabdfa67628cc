package shrink

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"gonum.org/v1/gonum/mat"
)

func TestMuonEqualizesSingularValues(t *testing.T) {
	const rows, cols, length = 40, 144, 12
	rng := rand.New(rand.NewPCG(1, 2))
	x := make([]float32, rows*cols)
	for i := range x {
		x[i] = float32(rng.NormFloat64()) * float32(4+i/cols)
	}
	new(orthogonalizer).apply(x, cols)
	m := mat.NewDense(rows, cols, nil)
	m.Apply(func(r, c int, _ float64) float64 { return float64(x[r*cols+c]) }, m)
	var svd mat.SVD
	require.True(t, svd.Factorize(m, mat.SVDNone))
	for _, value := range svd.Values(nil) {
		require.InEpsilon(t, length, value, 0.35)
	}
}
