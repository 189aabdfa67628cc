package obs

import (
	"errors"
	"fmt"
	"math"

	"github.com/paretopress/paretopress/internal/kernel"
)

// LowRank stands for the Gram matrix Σ x·xᵀ of a wide input. It has the exact diagonal, and
// approximates the correlation of inputs i and j by Σ Loadings[r][i]·Loadings[r][j] over r.
type LowRank struct {
	Squares  []float32 // [cols]: the diagonal
	Loadings []float32 // [rank][cols]; the squares in a column add up to at most 1
}

func (l *LowRank) rank() int { return len(l.Loadings) / len(l.Squares) }

// lowRankKept is the factor on the correlations of a [LowRank], which serves the purpose of [Shrink].
// On SmolLM3-3B, all factors from 0.4 to 0.55 give the same error on unrelated text.
const lowRankKept = 0.45

// NewLowRank returns the factor of a Gram matrix of so many tokens. Time and memory are linear in
// the number of columns. The factor keeps low. It serves only [Factor.SweepGroups], [Factor.Descend]
// and [Factor.SweepByInput], and its [Factor.Gram] is nil.
//
// NewLowRank returns an error if the sizes do not fit, a number is not finite or a square is negative.
func NewLowRank(low LowRank, tokens int) (*Factor, error) {
	cols := len(low.Squares)
	if cols == 0 || low.rank() < 1 || len(low.Loadings)%cols != 0 || tokens <= 0 {
		return nil, fmt.Errorf("obs: %d loadings for %d columns and %d tokens", len(low.Loadings), cols, tokens)
	}
	f := &Factor{edition: ThirdEdition, cols: cols, tokens: tokens, low: &low, squares: make([]float64, cols)}
	for j, sum := range low.Squares {
		if !(sum >= 0) || sum > math.MaxFloat32 {
			return nil, fmt.Errorf("obs: Gram matrix has %v in row %d, column %[2]d", sum, j)
		}
		if f.squares[j] = float64(sum) / float64(tokens); sum == 0 {
			f.dead = append(f.dead, j)
		}
	}
	if !kernel.Finite(low.Loadings) {
		return nil, errors.New("obs: the correlations of the inputs are not finite")
	}
	return f, nil
}

// factorLowRank fills in the groups of s for H = D + U·Uᵀ, where D is diagonal.
//
// Let the state be z = Σ e_j·U_j over the columns that are stored. Once all later columns have
// absorbed what they can, it costs z·M·zᵀ for some matrix M, which is the identity after the last
// group. A group then has the Hessian S = D + U·M·Uᵀ, takes z·M·Uᵀ·S⁻¹ from the state, and leaves
// M - M·Uᵀ·S⁻¹·U·M to the group before it. These are the steps of a Kalman filter.
func (f *Factor) factorLowRank(s *grouped) {
	rank, diagonal := f.low.rank(), dampedDiagonal(f.cols, func(j int) float64 { return 2 * f.squares[j] })
	m := make([]float32, rank*rank)
	for r := range rank {
		m[r*rank+r] = 1
	}
	product, packed := kernel.NewPanels(GroupSize, rank), kernel.NewPanels(rank, GroupSize) // of U·M
	for i := len(s.groups) - 1; i >= 0; i-- {
		g, first := &s.groups[i], i*GroupSize
		columns := s.order[first:min(first+GroupSize, f.cols)]
		g.depth = rank
		g.loadings = make([]float32, GroupSize*g.stride())
		for l, j := range columns {
			size := float32(math.Sqrt(2 * lowRankKept * f.squares[j]))
			for r := range rank {
				g.loadings[l*g.stride()+r] = size * f.low.Loadings[r*f.cols+j]
			}
		}
		factors := kernel.NewPanels(GroupSize, rank)
		factors.PackStrided(0, g.loadings, g.stride(), GroupSize)
		kernel.MatMul(g.hessian[:], GroupSize, g.loadings, g.stride(), GroupSize, factors, 0, 1, false)
		g.setDiagonal(columns, diagonal)

		kernel.MatMul(product.Data, GroupSize, m, rank, rank, factors, 0, 1, false)
		var shared [GroupSize * GroupSize]float32
		kernel.MatMul(shared[:], GroupSize, g.loadings, g.stride(), GroupSize, product, 0, 1, false)
		var hessian [GroupSize][GroupSize]float64
		for l := range columns {
			for k := range l + 1 {
				hessian[k][l] = float64(shared[k*GroupSize+l])
			}
			hessian[l][l] += float64(g.own[l])
		}
		importance := s.importance[first:][:len(columns)]
		if !factorUpper(&hessian, importance) {
			s.failure = errors.New("obs: the Hessian is not positive definite")
			s.withoutFeedback(diagonal, rank)
			return
		}
		g.setPush(&hessian, len(columns))
		g.factors, g.pull = factors.Data, make([]float32, GroupSize*g.stride())
		packed.Pack(0, product.Data, rank)
		kernel.MatMul(g.pull, g.stride(), g.inverse(importance), GroupSize, GroupSize, packed, 0, packed.Panels(), false)
		packed.PackTransposed(0, g.pull, g.stride(), GroupSize)
		kernel.Scale(packed.Data, -1)
		kernel.MatMul(m, rank, product.Data, GroupSize, rank, packed, 0, packed.Panels(), true)
	}
}

// withoutFeedback makes s the factorization of a diagonal.
func (s *grouped) withoutFeedback(diagonal []float64, rank int) {
	zeros := make([]float32, GroupSize*(rank+16))
	for i := range s.groups {
		s.groups[i] = groupFactor{depth: rank, pull: zeros, loadings: zeros, factors: zeros}
		s.groups[i].setDiagonal(s.order[i*GroupSize:min((i+1)*GroupSize, len(s.order))], diagonal)
	}
	for i, j := range s.order {
		s.importance[i] = diagonal[j]
	}
}

// factorUpper replaces the upper triangle of a symmetric matrix of len(d) rows by the unit upper
// triangular V for which it is V·diag(d)·Vᵀ. It returns false if the matrix is not positive definite.
func factorUpper(a *[GroupSize][GroupSize]float64, d []float64) bool {
	for l := len(d) - 1; l >= 0; l-- {
		if d[l] = a[l][l]; !(d[l] > 0) || math.IsInf(d[l], 1) {
			return false
		}
		for k := l - 1; k >= 0; k-- {
			above := a[k][l]
			a[k][l] /= d[l]
			for j := k; j < l; j++ {
				a[k][j] -= float64(above * a[j][l])
			}
		}
	}
	return true
}

// inverse returns the inverse of the group's Hessian, [GroupSize][GroupSize].
func (g *groupFactor) inverse(importance []float64) []float32 {
	inverse := make([]float32, GroupSize*GroupSize)
	at := func(j, l int) float64 { // V⁻¹
		if j == l {
			return 1
		}
		return -float64(g.push[j][l])
	}
	for a := range importance {
		for b := range importance {
			sum := 0.0
			for j := range min(a, b) + 1 {
				sum += float64(at(j, a)*at(j, b)) / importance[j]
			}
			inverse[a*GroupSize+b] = float32(sum)
		}
	}
	return inverse
}
