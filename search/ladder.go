package search

import (
	"math"
)

// A search without a target has a ladder of targets, whose rungs take turns. There are minRungs to
// maxRungs rungs, as many as can have turnGenerations generations each in the first round. The
// schedule is the one for 1/usualRungs of the budget.
const (
	minRungs        = 2
	maxRungs        = 8
	usualRungs      = 4
	turnGenerations = 6
)

// ladder returns targets spread evenly over the sizes of s, from large to small, for a budget of
// window evaluations, and the number of generations in each target's turn. It leaves out the
// extremes, since only one candidate has each of these sizes, and targets that lead to the same
// size as the one before. In a drop space the targets remove at most half of the sub-blocks; a
// model with fewer is useless without training.
func (s *Space) ladder(schedule Schedule, budget int64) (targets []Target, turn int) {
	first := schedule.Initial.cost()
	n := min(max(budget/(first+turnGenerations*schedule.cost()), minRungs), maxRungs)
	return s.spread(int(n)), max(1, int((budget/n-first)/schedule.cost()))
}

// spread returns up to n targets spread evenly over the sizes of s, from large to small.
func (s *Space) spread(n int) (targets []Target) {
	all := s.units()
	params := float64(s.Params())
	kind, from, to := s.kind().target, 0.0, 0.0
	switch {
	case s.drops():
		to = 0.5 + 0.5/float64(n)
	case s.kind().removes == removesWeights && s.costed():
		low, high := s.span(byCost, all)
		from, to = -high/params, -low/params
	default:
		low, high := float64(s.total(byBytes, s.smallest(false))), float64(s.total(byBytes, make(Candidate, len(all))))
		kind, from, to = TargetBits, 8*high/params, 8*low/params
	}
	smallest, before := s.smallest(false), s.Bytes(make(Candidate, len(all)))
	for i := range n {
		v := from + float64((to-from)*float64(i+1)/float64(n+1))
		if s.drops() && !s.byLayers() { // as many of each type
			v = s.evenDrop(v)
		}
		t := Target{Kind: kind, Value: math.Round(v*1e4) / 1e4}
		g, err := s.goal(t)
		if err != nil {
			continue // out of reach after rounding
		}
		if size := s.Bytes(s.even(g)); size < before && (size > s.Bytes(smallest) || s.byLayers()) {
			before, targets = size, append(targets, t)
		}
	}
	if targets == nil && s.byLayers() { // Its smallest candidate still has a layer.
		return []Target{{Kind: TargetSize, Value: float64(s.Bytes(smallest))}}
	}
	if targets == nil { // a space with few sizes: any target will do
		targets = []Target{{Kind: TargetSize, Value: float64(s.Bytes(make(Candidate, len(all))))}}
	}
	return targets
}

// evenDrop returns the fraction of all sub-blocks that goes if each type loses the nearest whole
// number to a fraction of its own, rounded up to the digits of a target.
func (s *Space) evenDrop(fraction float64) float64 {
	var dropped float64
	for _, units := range s.groups() {
		dropped += math.Floor(float64(fraction*float64(len(units))) + 0.5)
	}
	return math.Ceil(1e4*dropped/float64(len(s.Units))) / 1e4
}
