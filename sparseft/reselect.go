package sparseft

import (
	"math"
	"slices"
)

// proposal is a proposed change of a tensor's support: the weights to drop, unless they are grown
// again, and the weights to grow.
type proposal struct {
	drop []int32  // positions in the support, by ascending |δ|, ties by index
	grow []scored // without weights that stay, by descending score
}

// lowest returns the positions in the support of the n deltas of smallest magnitude, ties by
// ascending index.
func (s *sparse) lowest(n int) []int32 {
	all := make([]uint64, len(s.delta))
	for i, d := range s.delta {
		all[i] = uint64(math.Float32bits(max(d, -d)))<<32 | uint64(i)
	}
	slices.Sort(all)
	out := make([]int32, n)
	for i := range out {
		out[i] = int32(uint32(all[i]))
	}
	return out
}

// change is a change of a support.
type change struct {
	dropped []int32 // positions in the old support, ascending
	grown   []int32 // indices that were not in it, ascending
}

// propose proposes to drop n weights and to grow the sorted candidates that would then lie outside
// the support. It grows no more weights outside the mask than may be regrown.
func (s *sparse) propose(n int, candidates []scored) *proposal {
	p := &proposal{drop: s.lowest(n), grow: make([]scored, 0, len(candidates))}
	stays := NewMask(s.total)
	for _, at := range s.index {
		stays.Keep(int(at))
	}
	for _, i := range p.drop {
		stays.drop(int(s.index[i]))
	}
	room := s.regrow
	for _, at := range s.index {
		if !s.mask.Has(int(at)) && stays.Has(int(at)) {
			room--
		}
	}
	for _, c := range candidates {
		if stays.Has(int(c.index())) {
			continue
		}
		if !s.mask.Has(int(c.index())) {
			if room <= 0 {
				continue
			}
			room--
		}
		p.grow = append(p.grow, c)
	}
	return p
}

// settle determines the change. The first n weights of p.grow are grown. The weights of p.drop that
// are not among them are dropped, except for the stay largest. A weight that is both dropped and
// grown keeps its state.
func (s *sparse) settle(p *proposal, n, stay int) change {
	drops := NewMask(s.total)
	for _, i := range p.drop {
		drops.Keep(int(s.index[i]))
	}
	grown := make([]int32, 0, n)
	for _, c := range p.grow[:n] {
		if at := c.index(); drops.Has(int(at)) {
			drops.drop(int(at))
		} else {
			grown = append(grown, at)
		}
	}
	dropped := make([]int32, 0, len(p.drop))
	for _, i := range p.drop {
		if drops.Has(int(s.index[i])) {
			dropped = append(dropped, i)
		}
	}
	dropped = dropped[:len(dropped)-min(stay, len(dropped))]
	grown, dropped = s.limitRegrown(grown, dropped)
	slices.Sort(grown)
	slices.Sort(dropped)
	return change{dropped, grown}
}

// limitRegrown removes elements from the ends of grown and dropped until the support holds no more
// weights outside the mask than may be regrown. The limit can be exceeded because some weights that
// were to be dropped stay.
func (s *sparse) limitRegrown(grown, dropped []int32) (_, _ []int32) {
	outside := func(at int32) int {
		if s.mask.Has(int(at)) {
			return 0
		}
		return 1
	}
	room := s.regrow
	for _, at := range s.index {
		room -= outside(at)
	}
	for _, i := range dropped {
		room += outside(s.index[i])
	}
	for _, at := range grown {
		room -= outside(at)
	}
	for i := len(grown) - 1; i >= 0 && room < 0; i-- {
		if outside(grown[i]) == 0 {
			continue
		}
		grown = slices.Delete(grown, i, i+1)
		room++
		if n := len(dropped); n > 0 {
			room -= outside(s.index[dropped[n-1]])
			dropped = dropped[:n-1]
		}
	}
	return grown, dropped
}

// apply applies a change of the support. It calls move for every weight of the new support with its
// position in the old support, or with -1 and its position in c.grown.
func (s *sparse) apply(c change, move func(to, from, grown int)) {
	n := len(s.index) - len(c.dropped) + len(c.grown)
	index, delta, start := make([]int32, 0, n), make([]float32, 0, n), make([]float32, 0, n)
	weights := make([]float32, len(c.grown))
	gather(s.base, s.cols, weights, c.grown)
	d, g := 0, 0
	grow := func() {
		move(len(index), -1, g)
		index, delta, start = append(index, c.grown[g]), append(delta, 0), append(start, weights[g])
		g++
	}
	for i, at := range s.index {
		for g < len(c.grown) && c.grown[g] < at {
			grow()
		}
		if d < len(c.dropped) && int(c.dropped[d]) == i {
			s.removed = append(s.removed, at)
			d++
			continue
		}
		move(len(index), i, -1)
		index, delta, start = append(index, at), append(delta, s.delta[i]), append(start, s.start[i])
	}
	for g < len(c.grown) {
		grow()
	}
	s.index, s.delta, s.start, s.sum = index, delta, start, make([]float32, n)
}

// allocate returns how many weights each tensor grows, and how many of the weights proposed for
// dropping stay. If across is false, each tensor grows as many as it drops. Otherwise the weights
// of highest score grow, whichever tensor they belong to; ties go to the first tensor. If too few
// can grow, the rest stays, so the number of trainable weights is constant.
func allocate(proposals []*proposal, across bool) (grow, stay []int) {
	grow, stay = make([]int, len(proposals)), make([]int, len(proposals))
	if !across {
		for i, p := range proposals {
			grow[i] = min(len(p.drop), len(p.grow))
			stay[i] = len(p.drop) - grow[i]
		}
		return grow, stay
	}
	var all []scored
	slots := 0
	for i, p := range proposals {
		slots += len(p.drop)
		for _, s := range p.grow {
			all = append(all, score(s.score(), int32(i))) // which weight of the tensor does not matter: its first ones grow
		}
	}
	slices.Sort(all)
	for _, c := range all[:min(slots, len(all))] {
		grow[c.index()]++
	}
	rest := slots - min(slots, len(all))
	for i, p := range proposals {
		stay[i] = min(rest, len(p.drop))
		rest -= stay[i]
	}
	return grow, stay
}
