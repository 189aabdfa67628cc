package price

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/search"
)

// One sensitive token happens to hit the finer level, whose true cost is a quarter of the coarser
// level's. The first level is dense and has no cost.
func TestSteadyRatios(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	changes := [][]float32{nil, {300}, {20}}
	for range 10000 {
		changes[1], changes[2] = append(changes[1], float32(r.NormFloat64())), append(changes[2], float32(2*r.NormFloat64()))
	}
	var one search.Table
	one.Add(changes, make([]float64, 3), 16, 1)
	prices := priceTable{one.Products[0], one.Squares[0], one.Errors[0]}
	const fine, coarse = 4, 8 // on the diagonal
	require.Greater(t, prices.products[fine], prices.products[coarse])
	prices.steadyRatios(changes)
	require.InDelta(t, 0.25, prices.products[fine]/prices.products[coarse], 0.03)
	require.Zero(t, prices.products[0])
}
