package search

import (
	"fmt"
	"math"
	"slices"

	"gonum.org/v1/gonum/stat"
)

// LINAS (Cummings et al., A Hardware-Aware Framework for Accelerating Neural Architecture Search
// Across Modalities, arXiv 2205.10358) is NSGA-II with a predictor: between two populations that are
// scored, many generations evolve by the divergences that it estimates. It predicts the logarithm,
// because damages multiply more than they add. Sizes are exact and need no prediction.

// linasGenerations is the number of generations that evolve by estimates.
const linasGenerations = 60

// linasKnown is the number of candidates, spread over all rounds, that estimates are made from at
// most. The time for that grows with its cube.
const linasKnown = 512

// predicted returns candidates without a score that are best by estimates, and these.
func (n *nsga2) predicted() (next []Candidate, estimates []float64) {
	var known []Candidate
	var values []float64
	seen := map[string]bool{}
	every := float64(max(1, float64(len(n.Scored))/linasKnown))
	scale := func(loss float64) float64 { return math.Log(max(loss, 1e-9)) }
	if slices.ContainsFunc(n.Scored, func(x individual) bool { return x.Loss < -1e-6 }) { // a user's fitness
		scale = func(loss float64) float64 { return loss }
	}
	for i, x := range n.Scored {
		if float64(i) >= float64(every*float64(len(known))) {
			known, values = append(known, x.Candidate), append(values, scale(x.Loss))
		}
		seen[x.Candidate.String()] = true
	}
	var p *predictor
	if len(known) > 0 {
		p = fitPredictor(known, values)
	}
	if p == nil {
		return n.offspring(), nil
	}
	evolving := nsga2{space: n.space, nsga2State: nsga2State{Size: n.Size, RNG: n.RNG}}
	estimated := func(c Candidate) individual { return individual{c, p.predict(c)} }
	for _, x := range n.Population {
		evolving.Population = append(evolving.Population, estimated(x.Candidate))
	}
	for range linasGenerations {
		all := evolving.Population
		for _, c := range evolving.offspring() {
			all = append(all, estimated(c))
		}
		evolving.survive(all)
	}
	for _, i := range n.rank(evolving.Population) {
		if x := evolving.Population[i]; !seen[x.Candidate.String()] {
			next, estimates = append(next, x.Candidate), append(estimates, x.Loss)
		}
	}
	return next, estimates
}

// judge records how well the estimates ranked the candidates that now have scores: Kendall's τ.
func (n *nsga2) judge(results []*Result) {
	var x, y []float64
	for i, r := range results {
		if !r.Failed && i < len(n.Estimates) {
			x, y = append(x, n.Estimates[i]), append(y, r.Loss())
		}
	}
	n.Estimates, n.Agreement = nil, ""
	if len(x) > 2 {
		n.Agreement = fmt.Sprintf(", estimates had a rank correlation of %.2f", stat.Kendall(x, y, nil))
	}
}
