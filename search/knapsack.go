package search

import (
	"math"
)

// knapsackStates is the maximum number of sizes that a knapsack distinguishes. If the sizes of the
// levels have a common divisor that is large enough, the solution is exact; otherwise sizes are
// rounded up to a grid.
const knapsackStates = 1 << 16

// cheapest returns the candidate with the least sum of costs that meets a goal: a multiple-choice
// knapsack by dynamic programming (Kellerer, Pferschy and Pisinger, Knapsack Problems, 11.5), with
// at most the given number of states.
func (s *Space) cheapest(g goal, cost [][]float64, states int64) Candidate {
	if s.sharedUnits() > 0 {
		return s.cheapestShared(g, cost, states)
	}
	c := make(Candidate, len(s.Units))
	for _, set := range g.sets {
		s.pack(g.m, set, cost, states, c)
	}
	return c
}

// pack sets the units of a bound to their cheapest levels. After the last unit inside a sub-block it
// compares, for every size, what these units cost with what dropping the sub-block costs.
func (s *Space) pack(m measure, set bound, cost [][]float64, states int64, c Candidate) {
	sizes, room, step := s.sizes(m, set)
	grid := max(step, 1)
	if room/grid >= states {
		grid = room/states + 1
	}
	width := int(max(room, 0)/grid) + 1
	chosen := make([]uint16, width*len(set.units))
	best, next, without := make([]float64, width), make([]float64, width), make([]float64, width)
	add := func(k, first int, cost, before []float64) { // offers the levels of a unit from first on
		for l, size := range sizes[k] {
			at := (size + grid - 1) / grid
			if l < first || at >= int64(width) {
				continue
			}
			price := cost[l]
			to, pick := next[at:], chosen[k*width:][at:width]
			for i, before := range before[:len(to)] {
				if x := before + price; x < to[i] {
					to[i], pick[i] = x, uint16(l)
				}
			}
		}
	}
	for k, u := range set.units {
		if s.encloses(u) {
			copy(without, best)
			continue
		}
		for i := range next {
			next[i] = math.Inf(1)
		}
		add(k, 0, cost[u], best)
		if within := s.Units[u].Within; s.lastWithin(u) {
			for i := range next {
				next[i] += cost[u-within][0]
			}
			add(k-within, 1, cost[u-within], without)
		}
		best, next = next, best
	}
	if math.IsInf(best[width-1], 1) { // so near the smallest candidate that rounded sizes do not fit
		for _, u := range set.units {
			c[u] = len(s.Units[u].Levels) - 1
		}
		return
	}
	at := width - 1
	take := func(k int) int {
		l := int(chosen[k*width+at])
		c[set.units[k]] = l
		at -= int((sizes[k][l] + grid - 1) / grid)
		room -= sizes[k][l]
		return l
	}
	for k := len(set.units) - 1; k >= 0; k-- {
		u := set.units[k]
		if within := s.Units[u].Within; s.lastWithin(u) && take(k-within) > 0 {
			clear(c[u-within+1 : u+1])
			k -= within
			continue
		}
		if !s.encloses(u) {
			take(k)
		}
	}
	if grid > step {
		s.useRoom(set.units, sizes, cost, room, c)
	}
}

// sizes returns the size of each level of the units of a bound, the room that is left for them, and
// their greatest common divisor. Sizes are counted from the unit's smallest level, or from zero
// where a sub-block can be dropped.
func (s *Space) sizes(m measure, set bound) (sizes [][]int64, room, step int64) {
	sizes, room = make([][]int64, len(set.units)), set.limit
	for k, u := range set.units {
		levels := s.Units[u].Levels
		least := m.of(levels[len(levels)-1])
		if s.encloses(u) || s.Units[u].Within > 0 {
			least = 0
		}
		for _, l := range levels {
			size := m.of(l) - least
			sizes[k] = append(sizes[k], size)
			if !s.encloses(u) { // what is left of a dropped sub-block is next to nothing
				step = divisor(step, size)
			}
		}
		room -= least
	}
	return sizes, room, step
}

// useRoom switches units to cheaper levels as long as they fit in the room that rounding left, the
// largest saving first.
func (s *Space) useRoom(units []int, sizes [][]int64, cost [][]float64, room int64, c Candidate) {
	for {
		unit, level, most := -1, 0, 0.0
		for k, u := range units {
			if s.encloses(u) || !s.Active(c, u) {
				continue
			}
			for l, size := range sizes[k] {
				if saved := cost[u][c[u]] - cost[u][l]; saved > most && size-sizes[k][c[u]] <= room {
					unit, level, most = k, l, saved
				}
			}
		}
		if unit < 0 {
			return
		}
		room -= sizes[unit][level] - sizes[unit][c[units[unit]]]
		c[units[unit]] = level
	}
}

// divisor returns the greatest common divisor.
func divisor(a, b int64) int64 {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}
