package search

import "slices"

// correction says how the slopes at some candidates compare with those that a table predicts, for
// each unit: a regression through the origin.
type correction struct {
	XY []float32 `json:"xy"` // Σ predicted · measured
	XX []float32 `json:"xx"` // Σ predicted²
}

// add adds the slope that was measured at a candidate; c may be nil.
func (c *correction) add(s *Space, t *Table, at Candidate, measured [][]float32) *correction {
	if c == nil {
		c = &correction{XY: make([]float32, len(at)), XX: make([]float32, len(at))}
	}
	own, curve := t.slope(at), t.curvature(at)
	for u := range own {
		if !s.differentiable(at, u) {
			continue
		}
		var xy, xx float64
		regress(&xy, &xx, own[u], curve[u], measured[u], at[u])
		c.XY[u] += float32(xy)
		c.XX[u] += float32(xx)
	}
	return c
}

// regress adds the levels of a unit, except the present one, to the sums of a regression of
// measured slopes on predicted ones. The curvature stands for the variance of a slope.
func regress(xy, xx *float64, predicted, curve []float64, measured []float32, now int) {
	for i, x := range predicted {
		if i != now && curve[i] > 0 {
			*xy += float64(x * float64(measured[i]) / curve[i])
			*xx += float64(x * x / curve[i])
		}
	}
}

const (
	// correctionPrior is the weight of the table itself, relative to the slopes at one target.
	correctionPrior = 0.3
	// correctionReach is the weight of the slopes at a target relative to those at its neighbour.
	correctionReach = 0.5
	// leastCorrection bounds the factor from below: no unit becomes free.
	leastCorrection = 0.05
)

// correct adds to the proposals the pick of the table with its costs multiplied by the factors that
// the slopes of all rungs suggest, the nearest ones most.
func (g *guided) correct() {
	costs := g.table.Costs()
	for i := range g.Rungs {
		r := &g.Rungs[i]
		if !g.active(i) || len(g.Rungs) == 1 && r.Losses == 0 { // alone, only where steps fail
			continue
		}
		xy, xx := make([]float64, len(costs)), make([]float64, len(costs))
		any := false
		for j, of := range g.Rungs {
			m := of.Measured
			if m == nil {
				continue
			}
			weight := 1.0
			for range max(i-j, j-i) {
				weight *= correctionReach
			}
			// Only the differences between units matter, so each target's sums are relative to
			// their means.
			var sumXY, sumXX float64
			for u := range m.XX {
				sumXY, sumXX = sumXY+float64(m.XY[u]), sumXX+float64(m.XX[u])
			}
			if !(sumXY > 0 && sumXX > 0) {
				continue
			}
			any = true
			n := float64(len(costs))
			for u := range m.XX {
				xy[u] += float64(weight * float64(m.XY[u]) * n / sumXY)
				xx[u] += float64(weight * float64(m.XX[u]) * n / sumXX)
			}
		}
		if !any {
			continue
		}
		c := g.cheapest(i, g.space.keepDrops(g.table.each(func(u, l int) float64 {
			return float64(max((xy[u]+correctionPrior)/(xx[u]+correctionPrior), leastCorrection) * costs[u][l])
		}), r.Parent), knapsackStates)
		if !c.Equal(r.Parent) && !c.Equal(r.Corrected) && !slices.ContainsFunc(r.Proposals, c.Equal) {
			r.Proposals, r.Factors, r.Corrected = append(r.Proposals, c), append(r.Factors, 1), c
		}
	}
}
