package search

import (
	"math"

	"gonum.org/v1/gonum/mat"
)

// Place says where a unit is in a model. Costs misjudge units in similar ways if they have the same
// role or lie in nearby blocks.
type Place struct {
	Role  string // such as ffn_down
	Block int
}

// Standard deviations of the factors by which costs misjudge the units of a role, the units of a
// block and single units, and the number of blocks over which the factors of blocks are alike;
// found with SmolLM2-135M.
const (
	roleSpread  = 0.2
	blockSpread = 0.2
	unitSpread  = 0.2
	blockReach  = 3
)

// Below 3 bits a weight the KL divergence of a mix grows faster than the sum of its costs, with
// this power. A ratio of two of them on a window has this noise.
const (
	superlinear = 1.3
	ratioNoise  = 0.03
)

// Factors returns by what the costs of units are to be multiplied, given the cost of each in a mix
// and which part of the mix's KL divergence is left when the units of a group are dense instead.
// The factors have a normal distribution around 1, which each group updates.
func Factors(costs []float64, places []Place, groups [][]int, left []float64) []float64 {
	n, total := len(costs), 0.0
	factor, cov := mat.NewVecDense(n, nil), mat.NewSymDense(n, nil)
	for u, at := range places {
		total += costs[u]
		factor.SetVec(u, 1)
		for v, other := range places[:u+1] {
			x := blockSpread * blockSpread * math.Exp(-math.Abs(float64(at.Block-other.Block))/blockReach)
			if at.Role == other.Role {
				x += roleSpread * roleSpread
			}
			if u == v {
				x += unitSpread * unitSpread
			}
			cov.SetSym(u, v, x)
		}
	}
	for i, group := range groups {
		ratio := math.Pow(left[i], 1/superlinear)
		seen := mat.NewVecDense(n, nil) // whose product with the factors is to be 0
		for u, x := range costs {
			seen.SetVec(u, (1-ratio)*x)
		}
		for _, u := range group {
			seen.SetVec(u, -ratio*costs[u])
		}
		var gain mat.VecDense
		gain.MulVec(cov, seen)
		noise := ratioNoise * total
		scale := 1 / (mat.Dot(seen, &gain) + noise*noise)
		if math.IsInf(scale, 0) { // nothing costs anything
			continue
		}
		off := -mat.Dot(seen, factor)
		factor.AddScaledVec(factor, off*scale, &gain)
		cov.SymRankOne(cov, -scale, &gain)
	}
	out := make([]float64, n)
	for u := range out {
		out[u] = max(0.1, factor.AtVec(u))
	}
	return out
}
