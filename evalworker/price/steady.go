package price

import (
	"math"
	"slices"
)

// steadyRatios replaces the ratios between the costs of a module's levels by less noisy estimates.
// changes has the first-order changes of the loss for each level, as in [search.Table.Add].
//
// A cost is a sum of squared changes, and in an MoE model a few tokens dominate that sum. On Granite
// 3.1 1B-A400M, iq4_xs seemed to cost 1.1 to 2.6 times as much as q4_K, depending on the block. The
// same tokens are sensitive at every level, so the squared sums of magnitudes have the same ratios
// in expectation. They gave 1.06 to 1.17.
func (t priceTable) steadyRatios(changes [][]float32) {
	n := len(changes)
	tails := make([]float64, n) // each cost over its squared sum of magnitudes; 0 for a level without cost
	for i, level := range changes {
		sum := 0.0
		for _, x := range level {
			sum += math.Abs(float64(x))
		}
		if sum > 0 {
			tails[i] = t.products[i*n+i] / (sum * sum)
		}
	}
	sorted := slices.DeleteFunc(slices.Sorted(slices.Values(tails)), func(x float64) bool { return x == 0 })
	for i, tail := range tails {
		if tail > 0 {
			t.scaleCost(i, sorted[len(sorted)/2]/tail)
		}
	}
}

// scaleCost multiplies the cost of level i by a factor, and keeps its correlations with other levels.
func (t priceTable) scaleCost(i int, factor float64) {
	n, root := len(t.errors), math.Sqrt(factor)
	for j := range n { // The diagonal gets the root twice.
		t.products[i*n+j] *= root
		t.products[j*n+i] *= root
	}
}
