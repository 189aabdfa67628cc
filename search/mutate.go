package search

import (
	"math/rand"
	"slices"
)

// mover mutates candidates of a space. Their size stays exactly the same or, in a loose space, does
// not exceed the aim.
type mover struct {
	space   *Space
	m       measure
	groups  [][]int
	group   []int // index of each unit's group
	flips   int
	across  bool  // units of different groups may make up for each other
	unequal bool  // swaps of equal steps do not reach all candidates
	aim     int64 // in a loose space: the size up to which a candidate may grow
}

func newMover(s *Space, flips int, across bool) *mover {
	v := &mover{space: s, m: s.conserved(), groups: s.groups(), group: make([]int, len(s.Units)), flips: flips}
	v.across = across && len(v.groups) > 1
	v.unequal = s.unequal() && (!s.Loose || !v.across) // there, trades reach them
	for g, units := range v.groups {
		for _, u := range units {
			v.group[u] = g
		}
	}
	return v
}

// mutate makes min(U, U) moves, with U uniform in 1 to flips, which favours few. It reports whether
// it could make all of them. They may still cancel each other.
func (v *mover) mutate(c Candidate, rng *rand.Rand) bool {
	for range 1 + min(rng.Intn(v.flips), rng.Intn(v.flips)) {
		if v.across && rng.Intn(4) == 0 && v.trade(c, rng) {
			continue
		}
		if !v.move(c, rng) {
			return false
		}
	}
	return true
}

// move makes a swap or, where steps are unequal or allow none, an exchange.
func (v *mover) move(c Candidate, rng *rand.Rand) bool {
	if v.unequal && rng.Intn(2) == 0 && v.exchange(c, rng) {
		return true
	}
	return v.swap(c, rng) || v.exchange(c, rng)
}

// swap raises one unit by a level and lowers another unit of its group by a level of the same size.
// In a drop space this drops one sub-block instead of another of the same type. The probability of
// a group is proportional to its number of units. If the group allows no swap, the next one that
// does is used.
func (v *mover) swap(c Candidate, rng *rand.Rand) bool {
	first := v.group[rng.Intn(len(c))]
	for g := range v.groups {
		if v.swapWithin(v.groups[(first+g)%len(v.groups)], c, rng) {
			return true
		}
	}
	return false
}

func (v *mover) swapWithin(units []int, c Candidate, rng *rand.Rand) bool {
	var ups, downs []int
	for _, u := range units {
		if v.space.up(v.m, c, u) > 0 {
			ups = append(ups, u)
		}
	}
	for len(ups) > 0 {
		k := rng.Intn(len(ups))
		step := v.space.up(v.m, c, ups[k])
		downs = downs[:0]
		for _, u := range units {
			if u != ups[k] && v.space.down(v.m, c, u) == step {
				downs = append(downs, u)
			}
		}
		if len(downs) > 0 {
			c[ups[k]]--
			c[downs[rng.Intn(len(downs))]]++
			return true
		}
		ups = slices.Delete(ups, k, k+1) // no other unit can make up for this one
	}
	return false
}

// maxTrade is the maximum number of units that change to make up for one. EvoPress allows as many
// level changes in its mutations across groups.
const maxTrade = 10

// trade moves one unit by a level up or down, and other units of any group by a level in the
// opposite direction until the size is the same as before or, in a loose space, within the aim,
// however many units that takes. If this is not possible, it returns false and leaves c unchanged.
func (v *mover) trade(c Candidate, rng *rand.Rand) bool {
	one, by := rng.Intn(len(c)), -1
	forward, reverse := v.space.up, v.space.down
	if rng.Intn(2) == 0 {
		forward, reverse, by = reverse, forward, 1
	}
	remaining := forward(v.m, c, one)
	if remaining == 0 {
		return false
	}
	loose := v.space.Loose
	over := loose && by < 0 // others may go down by more than necessary
	if over {
		remaining -= max(v.aim-v.space.total(v.m, c), 0)
	}
	before := c.Clone()
	c[one] += by
	for n := 0; remaining > 0 && (n < maxTrade || loose); n++ {
		var can []int
		for u := range c {
			if step := reverse(v.m, c, u); u != one && step > 0 && (step <= remaining || over) {
				can = append(can, u)
			}
		}
		if len(can) == 0 {
			break
		}
		u := can[rng.Intn(len(can))]
		remaining -= reverse(v.m, c, u)
		c[u] -= by
	}
	done := remaining == 0 || loose && (remaining < 0) == (by < 0)
	if !done {
		copy(c, before)
	}
	return done
}
