package search

import (
	"cmp"
	"fmt"
	"math"
	"slices"
)

// Pace makes time a second price of a level beside its bytes, for method guided. Times are in
// nanoseconds a token, and a candidate takes the sum of its levels' times.
//
// A knapsack with two limits is solved by Lagrange's method: time is added to the costs at a rate,
// and bisection finds the lowest rate at which the pick is fast enough (H. Everett, Generalized
// Lagrange Multiplier Method for Solving Problems of Optimum Allocation of Resources, 1963). No
// candidate that is at least as fast as the pick costs less. A better one can only lie between the
// pick's time and the limit, which is less than the difference that one unit makes. Where that unit
// is large, as the head of a small model is, each of its levels is tried with the best rest.
type Pace struct {
	Times [][]int64 // for each unit and level
	// Limit is the most that an answer may take. If it is 0, the answer is the fastest candidate that
	// costs no more than the cheapest one does within the noise.
	Limit int64
	// Tie is that noise, as a share of the cost of at most [TieShare]; 0: TieShare.
	Tie float64
	// Front adds, to a search of the whole front, candidates of some sizes that give up quality for
	// speed.
	Front bool
}

// Of returns the sum of the times of a candidate's levels.
func (p Pace) Of(c Candidate) int64 { return sumOf(p.Times, c) }

// TieShare is the share of its cost within which a candidate counts as good as the cheapest one. KL
// divergences on held-out text have standard errors of 3 to 10 %.
const TieShare = 0.03

// fasterShares are the shares by which the faster candidates of a front may cost more than the
// cheapest one of their size, and fasterTargets is the number of sizes that have them.
var fasterShares = []float64{0.3, 2}

const fasterTargets = 4

// validateTimes returns an error unless there is a time for every level of a space without sub-blocks.
func validateTimes(s *Space, times [][]int64) error {
	if s.SubBlocks() || len(times) != len(s.Units) {
		return fmt.Errorf("search: times of %d units for a space of %d, which must have no sub-blocks", len(times), len(s.Units))
	}
	for u, row := range times {
		if len(row) != len(s.Units[u].Levels) || slices.Min(row) < 0 || slices.Max(row) > maxAmount {
			return fmt.Errorf("search: the times of unit %s do not fit its levels", s.Units[u].Name)
		}
	}
	return nil
}

// sumOf returns the sum of a candidate's prices.
func sumOf[T int64 | float64](prices [][]T, c Candidate) (sum T) {
	for u, l := range c {
		sum += prices[u][l]
	}
	return sum
}

// Fastest returns the candidate with the least sum of times that meets a target. The zero target
// allows any size.
func (s *Space) Fastest(t Target, times [][]int64) (Candidate, error) {
	if err := validateTimes(s, times); err != nil {
		return nil, err
	}
	if t == (Target{}) {
		t = Target{Kind: TargetSize, Value: math.Inf(1)}
	}
	g, err := s.goal(t)
	if err != nil {
		return nil, err
	}
	return s.fastest(g, times), nil
}

// CheapestWithin is [Space.CheapestAt] for a candidate that keeps to the limit of a pace, if there
// is one. If none does, it returns the fastest.
func (s *Space) CheapestWithin(t Target, costs [][]float64, p Pace) (Candidate, error) {
	if err := validateTimes(s, p.Times); err != nil {
		return nil, err
	}
	g, err := s.goal(t)
	if err != nil {
		return nil, err
	}
	return s.cheapestWithin(g, costs, p.Times, p.Limit, knapsackStates), nil
}

func (s *Space) fastest(g goal, times [][]int64) Candidate {
	return s.cheapest(g, priced(nil, times, 1), knapsackStates)
}

// priced returns costs with times added at a rate. nil costs are zeros.
func priced(costs [][]float64, times [][]int64, rate float64) [][]float64 {
	out := make([][]float64, len(times))
	for u, row := range times {
		out[u] = make([]float64, len(row))
		for l, t := range row {
			if out[u][l] = float64(rate * float64(t)); costs != nil {
				out[u][l] += costs[u][l]
			}
		}
	}
	return out
}

// rateSteps is the number of bisections between the lowest and the highest rate, which are a factor
// of 10¹² apart. They leave a factor of 1.002.
const rateSteps = 14

// bisectRate returns the picks just below and just above the rate from which high holds of them. Either
// is nil if no rate gives one. The rates are tried on a coarse knapsack.
func (s *Space) bisectRate(g goal, costs [][]float64, times [][]int64, high func(Candidate) bool) (below, above Candidate, rate float64) {
	var cost, time float64 // that the units can differ by
	for u := range costs {
		cost += slices.Max(costs[u]) - slices.Min(costs[u])
		time += float64(slices.Max(times[u]) - slices.Min(times[u]))
	}
	if cost == 0 || time == 0 {
		return nil, nil, 0
	}
	from, to := 1e-8*cost/time, 1e4*cost/time
	for range rateSteps {
		mid := math.Sqrt(from * to)
		if c := s.cheapest(g, priced(costs, times, mid), stepStates); high(c) {
			above, to = c, mid
		} else {
			below, from = c, mid
		}
	}
	return below, above, to
}

// cheapestWithin is [Space.cheapest] for a candidate that takes at most a time. If none does, it
// returns the fastest. A limit of 0 is none.
func (s *Space) cheapestWithin(g goal, costs [][]float64, times [][]int64, limit, states int64) Candidate {
	c, slower := s.byRate(g, costs, times, limit, states)
	if slower == nil || states <= stepStates || float64(sumOf(times, c)) > (1-unusedShare)*float64(limit) {
		return c
	}
	large := 0
	for u := range c {
		if times[u][slower[u]]-times[u][c[u]] > times[large][slower[large]]-times[large][c[large]] {
			large = u
		}
	}
	for l := range s.Units[large].Levels {
		if other := s.pinned(g, costs, times, limit, large, l, sumOf(costs, c)); other != nil {
			c = other
		}
	}
	return c
}

// unusedShare is the share of a limit of time that a pick may leave unused before better ones are
// looked for.
const unusedShare = 0.02

// byRate returns the pick of Lagrange's method for a limit of time, or the fastest candidate if
// none keeps to it. slower is the pick at the next lower rate; nil if the limit decides nothing.
func (s *Space) byRate(g goal, costs [][]float64, times [][]int64, limit, states int64) (c, slower Candidate) {
	fast := func(c Candidate) bool { return sumOf(times, c) <= limit }
	if c = s.cheapest(g, costs, states); limit == 0 || fast(c) {
		return c, nil
	}
	slower, c, rate := s.bisectRate(g, costs, times, fast)
	if c == nil {
		return s.fastest(g, times), nil
	}
	if states > stepStates {
		if fine := s.cheapest(g, priced(costs, times, rate), states); fast(fine) && sumOf(costs, fine) < sumOf(costs, c) {
			return fine, slower
		}
	}
	return c, slower
}

// pinned returns the pick for a limit of time among the candidates that have level l of unit u. It
// is nil unless it meets the goal and the limit, and costs less than a bound.
func (s *Space) pinned(g goal, costs [][]float64, times [][]int64, limit int64, u, l int, bound float64) Candidate {
	rest := *s
	rest.Units, costs, times = slices.Clone(s.Units), slices.Clone(costs), slices.Clone(times)
	rest.Units[u].Levels, costs[u], times[u] = s.Units[u].Levels[l:l+1], costs[u][l:l+1], times[u][l:l+1]
	var least int64
	for _, row := range times {
		least += slices.Min(row)
	}
	if least > limit || sumOf(costs, rest.cheapest(g, costs, stepStates)) >= bound {
		return nil
	}
	c, _ := rest.byRate(g, costs, times, limit, knapsackStates)
	if !rest.meets(g, c) || sumOf(times, c) > limit || sumOf(costs, c) >= bound {
		return nil
	}
	c[u] = l
	return c
}

// fastestAmong returns the fastest candidate that costs at most a share more than the cheapest one.
func (s *Space) fastestAmong(g goal, costs [][]float64, times [][]int64, share float64) Candidate {
	best := s.cheapest(g, costs, knapsackStates)
	most := float64((1 + share) * sumOf(costs, best))
	if c, _, _ := s.bisectRate(g, costs, times, func(c Candidate) bool { return sumOf(costs, c) > most }); c != nil && sumOf(times, c) < sumOf(times, best) {
		return c
	}
	return best
}

// pace gives the rungs their limits of time and their first parents. The last ones are asked for;
// others are left out if they cannot be fast enough. With p.Front faster rungs come before the
// others.
func (g *guided) pace(p Pace, costs [][]float64, asked int) error {
	if err := validateTimes(g.space, p.Times); err != nil {
		return err
	}
	g.Times = p.Times
	var rungs []guidedRung
	add := func(t Target, share float64, needed bool) error {
		goal, err := g.space.goal(t)
		if err != nil {
			return err
		}
		r := guidedRung{Target: t, Size: firstSize, Compare: compareWindows, Limit: p.Limit}
		if p.Limit == 0 || share > TieShare {
			r.Parent = g.space.fastestAmong(goal, costs, p.Times, share)
			r.Limit = sumOf(p.Times, r.Parent)
		} else {
			r.Parent = g.space.cheapestWithin(goal, costs, p.Times, p.Limit, knapsackStates)
		}
		switch slow := p.Limit > 0 && sumOf(p.Times, r.Parent) > p.Limit; {
		case slow && needed:
			return fmt.Errorf("search: target %s: %w in %d ns per token", t, ErrUnreachable, p.Limit)
		case needed || !slow && !slices.ContainsFunc(rungs, func(o guidedRung) bool { return o.Parent.Equal(r.Parent) }):
			rungs = append(rungs, r)
		}
		return nil
	}
	if p.Front && len(g.Rungs) > asked {
		for _, share := range fasterShares {
			for _, t := range g.space.spread(fasterTargets) {
				if err := add(t, share, false); err != nil {
					return err
				}
			}
		}
	}
	for i, r := range g.Rungs {
		if err := add(r.Target, cmp.Or(p.Tie, TieShare), i >= len(g.Rungs)-asked); err != nil {
			return err
		}
	}
	if len(rungs) == 0 {
		return fmt.Errorf("search: the front: %w in %d ns per token", ErrUnreachable, p.Limit)
	}
	g.Rungs = rungs
	return g.prepare()
}

// cheapest returns the pick of some costs for a rung: within its size and, if it has one, its time.
func (g *guided) cheapest(rung int, costs [][]float64, states int64) Candidate {
	return g.space.cheapestWithin(g.goals[rung], costs, g.Times, g.Rungs[rung].Limit, states)
}
