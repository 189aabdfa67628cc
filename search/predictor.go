package search

import (
	"math"

	"gonum.org/v1/gonum/mat"
)

// predictor estimates a number of candidates from those that have it, by kernel ridge regression.
// Its kernels depend only on the number of units that have the same level in two candidates. With
// the linear one it is a ridge regression on the levels, which adds up a part for each unit; the
// others, Gaussians of the distance, know interactions.
type predictor struct {
	known  []Candidate
	mean   float64
	weight []float64 // of each known candidate
	kernel []float64 // by the number of equal units
}

// Parameters among which fitPredictor chooses: by what a Gaussian falls with each unit that differs,
// with 0 for the linear kernel, and the ridges.
var (
	predictorDecays = []float64{0, 0.97, 0.9}
	predictorRidges = []float64{1e-2, 1e-1, 1}
)

// predictorTrials is the number of candidates that the parameters are chosen by.
const predictorTrials = 160

// fitPredictor returns a predictor with the parameters that have the least leave-one-out error on
// some of the candidates, nil if there are none.
func fitPredictor(known []Candidate, values []float64) *predictor {
	var some []Candidate
	var theirs []float64
	for i := 0; i < len(known); i += 1 + len(known)/predictorTrials {
		some, theirs = append(some, known[i]), append(theirs, values[i])
	}
	var decay, ridge float64
	least, few := math.Inf(1), equalities(some)
	for _, d := range predictorDecays {
		for _, r := range predictorRidges {
			if _, e := solve(kernelOf(len(known[0]), d), r, few, theirs, true); e < least {
				least, decay, ridge = e, d, r
			}
		}
	}
	if math.IsInf(least, 1) {
		return nil
	}
	p := &predictor{known: known, kernel: kernelOf(len(known[0]), decay)}
	for _, v := range values {
		p.mean += v / float64(len(values))
	}
	p.weight, _ = solve(p.kernel, ridge, equalities(known), values, false)
	if p.weight == nil {
		return nil
	}
	return p
}

// equalities returns for each candidate the numbers of units that it has in common with those before
// it and itself.
func equalities(list []Candidate) [][]int {
	equal := make([][]int, len(list))
	for i := range list {
		for j := range i + 1 {
			equal[i] = append(equal[i], equalUnits(list[i], list[j]))
		}
	}
	return equal
}

// solve returns the weights of the candidates for the values minus their mean and, if it is asked
// for, the sum of the squared errors that each has if it is left out, in closed form. It returns nil
// if the equations have no solution.
func solve(kernel []float64, ridge float64, equal [][]int, values []float64, leaveOut bool) (weights []float64, squares float64) {
	n, mean := len(values), 0.0
	for _, v := range values {
		mean += v / float64(n)
	}
	k, centred := mat.NewSymDense(n, nil), mat.NewVecDense(n, nil)
	for i, v := range values {
		centred.SetVec(i, v-mean)
		for j, same := range equal[i] {
			k.SetSym(i, j, kernel[same])
		}
		k.SetSym(i, i, k.At(i, i)+ridge)
	}
	var factors mat.Cholesky
	var w mat.VecDense
	if !factors.Factorize(k) || factors.SolveVecTo(&w, centred) != nil {
		return nil, math.Inf(1)
	}
	if leaveOut {
		var inverse mat.SymDense
		if factors.InverseTo(&inverse) != nil {
			return nil, math.Inf(1)
		}
		for i := range n {
			e := w.AtVec(i) / inverse.At(i, i)
			squares += float64(e * e)
		}
	}
	return w.RawVector().Data, squares
}

// kernelOf returns a kernel for candidates of some units, by the number of them that are equal.
func kernelOf(units int, decay float64) []float64 {
	kernel := make([]float64, units+1)
	kernel[units] = 1
	for i := units - 1; i >= 0; i-- {
		if kernel[i] = float64(decay * kernel[i+1]); decay == 0 {
			kernel[i] = float64(i) / float64(units)
		}
	}
	return kernel
}

// equalUnits returns the number of units that have the same level in two candidates.
func equalUnits(a, b Candidate) int { return len(a) - a.Distance(b) }

// predict returns the estimate for a candidate. It is rounded to float32, so that it does not depend
// on the order in which a machine adds.
func (p *predictor) predict(c Candidate) float64 {
	sum := p.mean
	for i, known := range p.known {
		sum += float64(p.weight[i] * p.kernel[equalUnits(c, known)])
	}
	return float64(float32(sum))
}
