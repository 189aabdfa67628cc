package search

import (
	"fmt"
	"math"
	"slices"
)

// Where a runtime needs one width in all layers, a space begins with shared units, each of which
// sets the width of sub-blocks in many layers: see [Unit].Owners. The units after them drop layers.
// The size of a candidate is then no sum over its levels, since a dropped layer takes its part of
// each shared unit with it.

// sharedUnits returns the number of shared units.
func (s *Space) sharedUnits() (n int) {
	for n < len(s.Units) && len(s.Units[n].Owners) > 0 {
		n++
	}
	return n
}

// validateOwners checks that each module of a shared unit belongs to a unit that is not shared.
func (s *Space) validateOwners(u int) error {
	unit, shared := &s.Units[u], s.sharedUnits()
	for i, owner := range unit.Owners {
		inRange := u < shared && owner >= shared && owner < len(s.Units) && len(unit.Owners) == len(unit.Modules)
		if s.Kind != Width || !inRange || !slices.Contains(s.Units[owner].Modules, unit.Modules[i]) {
			return fmt.Errorf("search: the owners of unit %s do not fit its modules", unit.Name)
		}
	}
	return nil
}

// Remaining scales an amount of unit u, such as its bytes, to the part of the unit that c does not
// drop through other units. That is all or nothing, except for a shared unit.
func (s *Space) Remaining(c Candidate, u int, amount int64) int64 {
	if !s.Active(c, u) {
		return 0
	}
	owners := s.Units[u].Owners
	left := amount
	for _, owner := range owners {
		if c[owner] > 0 {
			left -= amount / int64(len(owners))
		}
	}
	return left
}

// Parts returns the names among [Unit.Parts] whose level unit u decides in c.
func (s *Space) Parts(c Candidate, u int) []string {
	unit, shared := &s.Units[u], s.Units[:s.sharedUnits()]
	switch {
	case !s.Active(c, u):
		return nil
	case len(shared) == 0 || u >= len(shared) && c[u] > 0:
		return unit.Parts()
	}
	var parts []string
	for i, name := range unit.Parts() {
		isShared := slices.ContainsFunc(shared, func(other Unit) bool { return slices.Contains(other.Modules, name) })
		if !isShared || u < len(shared) && c[unit.Owners[i]] == 0 {
			parts = append(parts, name)
		}
	}
	return parts
}

// growth returns by how much the measure of c grows if unit u goes to level l.
func (s *Space) growth(m measure, c Candidate, u, l int) int64 {
	if s.sharedUnits() == 0 {
		return m.of(s.Units[u].Levels[l]) - m.of(s.Units[u].Levels[c[u]])
	}
	next := c.Clone()
	next[u] = l
	return s.total(m, next) - s.total(m, c)
}

// cheapestShared is cheapest for a space with shared units. It solves a knapsack for each level of
// the last one.
func (s *Space) cheapestShared(g goal, cost [][]float64, states int64) Candidate {
	u := s.sharedUnits() - 1
	best, least := s.smallest(true), math.Inf(1)
	for l := range s.Units[u].Levels {
		c := s.withSharedLevel(u, l).cheapest(g, cost, states)
		c[u] = l
		if sum := s.sumOfCosts(c, cost); sum < least && s.meets(g, c) {
			best, least = c, sum
		}
	}
	return best
}

// withSharedLevel returns the space in which a shared unit has only level l, whose bytes its owners
// count as their own.
func (s *Space) withSharedLevel(u, l int) *Space {
	out, shared := *s, s.Units[u]
	out.Units = slices.Clone(s.Units)
	each := shared.Levels[l].Bytes / int64(len(shared.Owners))
	for _, owner := range shared.Owners {
		levels := slices.Clone(out.Units[owner].Levels)
		levels[0].Bytes += each
		out.Units[owner].Levels = levels
	}
	out.Units[u] = Unit{Levels: []Choice{{Bytes: shared.Levels[l].Bytes % int64(len(shared.Owners))}}}
	return &out
}
