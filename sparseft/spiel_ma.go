package sparseft

import (
	"fmt"
	"math"
)

// spielMA trains a sparse delta with SM3 without momentum, which keeps two vectors for a tensor, R
// and C, as bounds of the sums of squared gradients of its rows and columns. The support grows
// where R_r·C_c is largest, which needs neither gradients nor more state.
//
// A. Ansell et al., arXiv 2401.16405; R. Anil, V. Gupta, T. Koren and Y. Singer, Memory-Efficient
// Adaptive Optimization, arXiv 1901.11150.
type spielMA struct {
	sparse
	row, col []float32 // R and C
	maxExtra int       // number of weights that may grow beyond those dropped, if the budget moves between tensors
}

func newSpielMA(t *tensor, o *Options) *spielMA {
	s := &spielMA{sparse: sparse{tensor: t}, row: make([]float32, t.rows), col: make([]float32, t.cols)}
	s.initial(o.Seed)
	if o.CrossTensor {
		s.maxExtra = o.CandidateFactor * t.quota
	}
	return s
}

func (s *spielMA) add(g Gradient, m *stepParams) error { return s.collect(g, m, nil, false) }

// update takes a step. For every weight ν = min(R_r, C_c) + g², with R and C from before the step;
// then R and C become the largest ν of their row and column, and δ moves by rate·g/√(ν+ε) and
// decays.
func (s *spielMA) update(m *stepParams) {
	bound := make([]float32, len(s.index))
	decay := float64(m.rate * m.WeightDecay)
	for i, at := range s.index {
		g := float64(s.sum[i]) * m.scale
		s.sum[i] = 0
		bound[i] = min(s.row[int(at)/s.cols], s.col[int(at)%s.cols]) + float32(float64(g*g))
		u := g / math.Sqrt(float64(bound[i])+m.Epsilon)
		d := float64(s.delta[i]) - float64(m.rate*u)
		s.delta[i] = float32(d - float64(decay*d))
	}
	for i, at := range s.index {
		r, c := &s.row[int(at)/s.cols], &s.col[int(at)%s.cols]
		*r, *c = max(*r, bound[i]), max(*c, bound[i])
	}
}

// propose drops the ⌊pk⌋ smallest deltas and grows the largest R_r·C_c outside the support; weights
// dropped now are not grown again.
func (s *spielMA) propose(p float64) *proposal {
	n := int(p * float64(len(s.index)))
	best := s.choose(max(n, s.maxExtra))
	next := 0
	for r, x := range s.row {
		for c, y := range s.col {
			at := int32(r*s.cols + c)
			if next < len(s.index) && s.index[next] == at {
				next++
				continue
			}
			best.offer(score(float32(x*y), at))
		}
	}
	return s.sparse.propose(n, best.sorted())
}

func (s *spielMA) change(_ *stepParams, p *proposal, n, stay int) {
	s.apply(s.settle(p, n, stay), func(int, int, int) {})
}

func (s *spielMA) arrays(v *arrays) {
	s.sparse.arrays(v)
	v.floats("row", &s.row)
	v.floats("col", &s.col)
}

func (s *spielMA) restored(int) error {
	if len(s.row) != s.rows || len(s.col) != s.cols {
		return fmt.Errorf("%d and %d bounds for %d rows and %d columns", len(s.row), len(s.col), s.rows, s.cols)
	}
	return s.sparse.restored()
}
