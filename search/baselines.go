package search

import (
	"math"
	"slices"
)

// Uniform returns the uniform candidate to compare c with: every unit has the same nominal level,
// the lower one if the size of c is between two, and evenly spaced units are raised by a level to
// reach the size of c. In a drop space it drops as many sub-blocks of each type as c, evenly
// spaced. It is never larger than c.
func (s *Space) Uniform(c Candidate) Candidate {
	even := s.even(s.alike(c))
	for u := 0; s.Bytes(even) > s.Bytes(c); u = (u + 1) % len(even) { // equal costs can differ in bytes
		even[u] = min(even[u]+1, len(s.Units[u].Levels)-1)
	}
	return even
}

// Cheapest returns the candidate with the least sum of costs that is no larger than c. costs has a
// number for each level of each unit.
func (s *Space) Cheapest(c Candidate, costs [][]float64) Candidate {
	return s.cheapest(s.alike(c), costs, knapsackStates)
}

// CheapestAt returns the candidate with the least sum of costs that meets a target. costs has a
// number for each level of each unit.
func (s *Space) CheapestAt(t Target, costs [][]float64) (Candidate, error) {
	goals, err := s.goalsOf(t)
	if err != nil {
		return nil, err
	}
	c, _ := s.cheapestOf(goals, costs)
	return c, nil
}

// cheapestOf returns the cheapest of the candidates that are the cheapest for each goal, and the
// goal.
func (s *Space) cheapestOf(goals []goal, costs [][]float64) (best Candidate, of goal) {
	least := math.Inf(1)
	for _, g := range goals {
		c := s.cheapest(g, costs, knapsackStates)
		if sum := s.sumOfCosts(c, costs); best == nil || sum < least {
			best, of, least = c, g, sum
		}
	}
	return best, of
}

// sumOfCosts adds up the costs of the levels that count in c.
func (s *Space) sumOfCosts(c Candidate, costs [][]float64) (sum float64) {
	for u, l := range c {
		if s.Active(c, u) {
			sum += costs[u][l]
		}
	}
	return sum
}

// alike returns the goal of the size of a candidate. In a drop space it is for each type of
// sub-block.
func (s *Space) alike(c Candidate) goal {
	g := goal{m: s.conserved(), ideal: make([]float64, len(s.Units))}
	sets := [][]int{s.units()}
	if s.drops() {
		sets = s.groups()
	}
	for _, units := range sets {
		have := s.totalOf(g.m, c, units)
		s.share(g.m, units, float64(have), g.ideal)
		g.sets = append(g.sets, bound{units: units, aim: have, limit: have})
	}
	return g
}

// UniformLevels returns the candidates that have the same level for every unit, from the largest to
// the smallest.
func (s *Space) UniformLevels() []Candidate {
	var out []Candidate
	first := slices.IndexFunc(s.Units, func(u Unit) bool { return u.Params > 0 })
	for i, l := range s.Units[first].Levels {
		c := make(Candidate, len(s.Units))
		missing := s.firstOfSize(first, i) != i
		for u := range c {
			if s.encloses(u) {
				continue
			}
			c[u] = slices.IndexFunc(s.Units[u].Levels, func(m Choice) bool { return m.Name == l.Name })
			missing = missing || c[u] < 0
		}
		if !missing {
			out = append(out, c)
		}
	}
	return out
}

// RandomCandidates returns n random candidates that meet a target, determined by the seed. They may
// repeat.
func (s *Space) RandomCandidates(t Target, n int, seed uint64) ([]Candidate, error) {
	goals, err := s.goalsOf(t)
	if err != nil {
		return nil, err
	}
	rng := newGenerator(seed, 2)
	moves := newMover(s, 1, !s.drops())
	out := make([]Candidate, n)
	for i := range out {
		out[i] = s.random(goals[i%len(goals)], moves, rng)
	}
	return out, nil
}

// random returns a random candidate that meets a goal: it raises units in random order and then
// makes random level switches, up to about a quarter of the number of units.
func (s *Space) random(g goal, moves *mover, rng *generator) Candidate {
	c := s.fill(g, rng.shuffled)
	for range rng.Intn(len(c)/4 + 2) {
		next := c.Clone()
		if moves.move(next, rng.Rand) && s.meets(g, next) {
			c = next
		}
	}
	return c
}

// byGroups returns a random candidate with similar levels within each group. It gives each group a
// random level, lowers and raises whole groups until they fit, and uses the remaining size for
// single units. Switches of single units rarely find out which groups deserve higher levels:
// raising a unit as large as many others together only helps once these have adapted.
func (s *Space) byGroups(g goal, rng *generator) Candidate {
	c := make(Candidate, len(s.Units))
	groups, limit := s.groups(), g.sets[0].limit
	move := func(units []int, by int) bool {
		any := false
		for _, u := range units {
			if l := c[u] + by; l >= 0 && l < len(s.Units[u].Levels) {
				c[u] = l
				any = true
			}
		}
		return any
	}
	for _, units := range groups {
		level := rng.Intn(len(s.Units[units[0]].Levels))
		for _, u := range units {
			c[u] = min(level, len(s.Units[u].Levels)-1)
		}
	}
	for s.total(g.m, c) > limit {
		move(groups[rng.Intn(len(groups))], 1)
	}
	for _, i := range rng.Perm(len(groups)) {
		for before := c.Clone(); move(groups[i], -1); before = c.Clone() {
			if s.total(g.m, c) > limit {
				copy(c, before)
				break
			}
		}
	}
	s.fit(g, c, rng.shuffled)
	return c
}

// even returns a candidate that meets a goal with nearly equal levels: the units that are a level
// higher are evenly spaced.
func (s *Space) even(g goal) Candidate {
	plain := s.fill(g, func(units []int) []int { return units })
	floor := s.floor(g)
	return s.fill(g, func(units []int) []int {
		raised := 0
		for _, u := range units {
			if plain[u] < floor[u] {
				raised++
			}
		}
		return spaced(units, raised)
	})
}

// spaced returns the units in an order in which the first n are evenly spaced.
func spaced(units []int, n int) []int {
	picked := make([]bool, len(units))
	out := make([]int, 0, len(units))
	for i := range n {
		at := (2*i + 1) * len(units) / (2 * n)
		picked[at] = true
		out = append(out, units[at])
	}
	for i, u := range units {
		if !picked[i] {
			out = append(out, u)
		}
	}
	return out
}

// units returns the indices of all units.
func (s *Space) units() []int { return indices(len(s.Units)) }

// indices returns the numbers from 0 to n-1.
func indices(n int) []int {
	all := make([]int, n)
	for i := range all {
		all[i] = i
	}
	return all
}
