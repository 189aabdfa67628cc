package search

import (
	"fmt"
	"math"
	"slices"
)

// dropGoals returns the goals that remove a fraction of all sub-blocks, rounded down to whole ones.
// Each group loses as many as its size says. Where that leaves some over, there is a goal for each
// group that they can come from, since only scores tell which one the model misses least.
func (s *Space) dropGoals(t Target) ([]goal, error) {
	total := s.countParts()
	// A product such as 0.29 · 100 is just below the whole number that is meant.
	all := int(math.Floor(float64(t.Value*float64(total)) + 1e-6))
	if s.byLayers() && int64(all) < s.Cost(s.smallest(true)) {
		all = int(s.removable(int64(all)))
	}
	if all == 0 && t.Value > 0 {
		return nil, s.dropsNone(t)
	}
	var goals []goal
	var unfit error
	for _, counts := range s.dropShares(all) {
		g, err := s.dropCounts(t, counts)
		if err == nil {
			goals = append(goals, g)
		} else if unfit == nil {
			unfit = err
		}
	}
	if goals == nil {
		return nil, unfit
	}
	return goals, nil
}

// countParts returns the number of sub-blocks or modules that the units stand for.
func (s *Space) countParts() (n int) {
	for u := range s.Units {
		n += len(s.Units[u].Parts())
	}
	return n
}

// byLayers reports whether sub-blocks are dropped in whole layers.
func (s *Space) byLayers() bool { return s.SubBlocks() && s.countParts() > len(s.Units) }

// dropsNone returns the error for a target that is too small for any unit to be dropped.
func (s *Space) dropsNone(t Target) error {
	total := s.countParts()
	fewest, what := total, "one"
	for _, u := range s.Units {
		if len(u.Levels) > 1 {
			fewest = min(fewest, len(u.Parts()))
		}
	}
	if s.byLayers() {
		what = fmt.Sprintf("%d, the fewest that this architecture allows", fewest)
	}
	least := math.Ceil(1e4*float64(fewest)/float64(total)) / 1e4
	return fmt.Errorf("search: target %s: %w: it drops none of the %d sub-blocks; drop=%g drops %s",
		t, ErrUnreachable, total, least, what)
}

// dropShares returns the ways to divide a number of sub-blocks among the groups by their sizes.
func (s *Space) dropShares(all int) [][]int {
	var counts, part []int // part lists the groups whose share is no whole number
	left := all
	for i, units := range s.groups() {
		counts = append(counts, all*len(units)/len(s.Units))
		left -= counts[i]
		if all*len(units)%len(s.Units) > 0 {
			part = append(part, i)
		}
	}
	if left == 0 {
		return [][]int{counts}
	}
	var ways [][]int
	for first := range part {
		way := slices.Clone(counts)
		for k := range left {
			way[part[(first+k)%len(part)]]++
		}
		ways = append(ways, way)
	}
	return ways
}

// dropCounts returns a goal that removes a number of sub-blocks of each group.
func (s *Space) dropCounts(t Target, counts []int) (goal, error) {
	g := goal{m: byCost, ideal: make([]float64, len(s.Units))}
	for i, units := range s.groups() {
		aim := -float64(counts[i])
		low, high := s.span(g.m, units)
		if aim < low || aim > high {
			return goal{}, fmt.Errorf("search: target %s: %w: it drops %d of the %d sub-blocks of group %s, of which %g to %g can be dropped",
				t, ErrUnreachable, counts[i], len(units)*s.countParts()/len(s.Units), s.Units[units[0]].Group, 0-high, 0-low)
		}
		s.share(g.m, units, aim, g.ideal)
		g.sets = append(g.sets, bound{units: units, aim: int64(aim), limit: int64(aim)})
	}
	return g, nil
}

// goalFrom returns the goal of a target for a search whose answer so far is c, nil if it has none:
// of several the one that c meets. Searches that began when each group was rounded on its own,
// halves up, go on with the numbers that they began with.
func (s *Space) goalFrom(t Target, c Candidate) (goal, error) {
	goals, err := s.goalsOf(t)
	if err != nil {
		return goal{}, err
	}
	if c == nil || !s.drops() || t.Kind != TargetDrop {
		return goals[0], nil
	}
	var dropped, former []int
	for _, units := range s.groups() {
		dropped = append(dropped, -int(s.totalOf(byCost, c, units)))
		former = append(former, int(math.Floor(float64(t.Value*float64(len(units)))+0.5)))
	}
	for _, g := range goals {
		if slices.EqualFunc(g.sets, dropped, func(b bound, n int) bool { return b.limit == int64(-n) }) {
			return g, nil
		}
	}
	if slices.Equal(dropped, former) {
		return s.dropCounts(t, former)
	}
	return goals[0], nil
}
