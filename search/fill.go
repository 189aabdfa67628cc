package search

import (
	"cmp"
	"math/rand"
	"slices"
)

// fill returns a candidate that meets a goal. It sets every unit to the level just below its share,
// raises units by a level in the given order while their group's share allows it, and then raises
// any units that still fit. order is called with sets of units.
func (s *Space) fill(g goal, order func(units []int) []int) Candidate {
	c := s.floor(g)
	for _, group := range s.groups() {
		var room float64
		for _, u := range group {
			room += g.ideal[u] + s.slack(g.m) - float64(s.amount(g.m, c, u))
		}
		for _, u := range order(group) {
			if float64(s.amount(g.m, c, u)) >= g.ideal[u]-s.slack(g.m) {
				continue // it has reached its share
			}
			if up := s.up(g.m, c, u); up > 0 && float64(up) <= room {
				s.raise(c, u)
				room -= float64(up)
			}
		}
	}
	s.fit(g, c, order)
	for u, l := range c {
		c[u] = s.firstOfSize(u, l)
	}
	return c
}

// floor returns the candidate with the largest level for each unit that does not exceed its share.
func (s *Space) floor(g goal) Candidate {
	c := make(Candidate, len(s.Units))
	for u := range c {
		for c[u] < len(s.Units[u].Levels)-1 && float64(s.amount(g.m, c, u)) > g.ideal[u]+s.slack(g.m) {
			c[u]++
		}
	}
	return c
}

// fit changes c as little as necessary to meet a goal. In each set it lowers units in turn while
// the set is above its limit, and then raises units while the set stays within its aim: larger
// steps first, and for equal steps the unit farthest below its share first.
func (s *Space) fit(g goal, c Candidate, order func(units []int) []int) {
	for _, set := range g.sets {
		have := s.totalOf(g.m, c, set.units)
		for have > set.limit {
			lowered := false
			for _, u := range order(set.units) {
				if have > set.limit && c[u] < len(s.Units[u].Levels)-1 && !s.encloses(u) && s.Active(c, u) {
					have -= s.down(g.m, c, u)
					c[u]++
					lowered = true
				}
			}
			if !lowered {
				s.dropEvenly(g.m, order(set.units), set.limit, c)
				have = s.total(g.m, c)
			}
		}
		for raised := true; raised; {
			raised = false
			turn := slices.DeleteFunc(slices.Clone(order(set.units)), func(u int) bool { return s.up(g.m, c, u) <= 0 })
			slices.SortStableFunc(turn, func(a, b int) int {
				return cmp.Or(cmp.Compare(s.up(g.m, c, b), s.up(g.m, c, a)), cmp.Compare(s.excess(g, c, a), s.excess(g, c, b)))
			})
			for _, u := range turn {
				if up := s.up(g.m, c, u); up > 0 && have+up <= set.aim {
					s.raise(c, u)
					have += up
					raised = true
				}
			}
		}
	}
}

// dropEvenly drops as many sub-blocks as necessary for c to meet a limit, evenly spaced among the
// given units.
func (s *Space) dropEvenly(m measure, units []int, limit int64, c Candidate) {
	subBlocks := slices.DeleteFunc(slices.Clone(units), func(u int) bool { return !s.encloses(u) })
	for n := 1; n <= len(subBlocks) && s.total(m, c) > limit; n++ {
		for i, u := range spaced(subBlocks, n) {
			c[u] = 0
			if i < n {
				c[u] = len(s.Units[u].Levels) - 1
			}
		}
	}
}

// topUp raises random units of c while c stays within the aim of the goal. It does not raise units
// that are lower in c than in before.
func (s *Space) topUp(g goal, c, before Candidate, rng *rand.Rand) {
	for _, set := range g.sets {
		room := set.aim - s.totalOf(g.m, c, set.units)
		for raised := true; raised; {
			raised = false
			for _, i := range rng.Perm(len(set.units)) {
				u := set.units[i]
				if up := s.up(g.m, c, u); up > 0 && up <= room && c[u] <= before[u] {
					s.raise(c, u)
					room -= up
					raised = true
				}
			}
		}
	}
}

// excess returns how far unit u is above its share, per weight.
func (s *Space) excess(g goal, c Candidate, u int) float64 {
	return (float64(s.amount(g.m, c, u)) - g.ideal[u]) / float64(s.Units[u].Params)
}

// meets reports whether c is within every limit of the goal.
func (s *Space) meets(g goal, c Candidate) bool {
	return !slices.ContainsFunc(g.sets, func(set bound) bool { return s.totalOf(g.m, c, set.units) > set.limit })
}

// amount returns the measure of unit u at its level in c, 0 if the unit does not count.
func (s *Space) amount(m measure, c Candidate, u int) int64 {
	return s.Remaining(c, u, m.of(s.Units[u].Levels[c[u]]))
}

// up returns by how much the measure of unit u grows if it goes one level up; 0 at its largest
// level.
func (s *Space) up(m measure, c Candidate, u int) int64 {
	l := s.firstOfSize(u, c[u])
	if l == 0 || !s.Active(c, u) {
		return 0
	}
	return s.growth(m, c, u, l-1)
}

// raise takes unit u to the first level of the next larger size, which it must have.
func (s *Space) raise(c Candidate, u int) {
	c[u] = s.firstOfSize(u, s.firstOfSize(u, c[u])-1)
}

// down returns by how much the measure of unit u shrinks if it goes one level down; 0 at its
// smallest level.
func (s *Space) down(m measure, c Candidate, u int) int64 {
	levels := s.Units[u].Levels
	if c[u] == len(levels)-1 || !s.Active(c, u) {
		return 0
	}
	return -s.growth(m, c, u, c[u]+1)
}

// onlyCandidate returns a candidate that meets the goal and reports whether it is the only one: the
// order in which units are raised makes no difference.
func (s *Space) onlyCandidate(g goal) (Candidate, bool) {
	first := s.fill(g, func(units []int) []int { return units })
	last := s.fill(g, func(units []int) []int {
		units = slices.Clone(units)
		slices.Reverse(units)
		return units
	})
	return first, first.Equal(last)
}
