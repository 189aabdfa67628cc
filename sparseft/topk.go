package sparseft

import (
	"math"
	"slices"
)

// scored is a weight's index with the nonnegative score that it is chosen by, and a sign bit.
// Ascending order means descending scores, and ascending indices among equal scores.
type scored uint64

func score(of float32, index int32) scored {
	return scored(^math.Float32bits(max(of, -of)))<<32 | scored(index)<<1 | scored(math.Float32bits(of)>>31)
}

// index returns the flat index of the weight.
func (s scored) index() int32 { return int32(uint32(s) >> 1) }

// score returns the score.
func (s scored) score() float32 { return math.Float32frombits(^uint32(s >> 32)) }

// value returns the score with the sign.
func (s scored) value() float32 {
	return math.Float32frombits(^uint32(s>>32) | uint32(s)<<31)
}

// top keeps the k smallest values that it is offered, in the order of the offers. The smallest
// values have the highest scores.
type top struct {
	k       int
	list    []scored // up to 2k
	scratch []scored
	bound   scored // upper bound of the k smallest; 0 while fewer than k were seen
}

// offer considers one value.
func (t *top) offer(s scored) {
	if t.bound != 0 && s > t.bound || t.k == 0 {
		return
	}
	if t.list = append(t.list, s); len(t.list) >= 2*t.k {
		t.trim()
	}
}

// trim removes all but the k smallest.
func (t *top) trim() {
	if len(t.list) <= t.k {
		return
	}
	t.scratch = append(t.scratch[:0], t.list...)
	t.bound = nth(t.scratch, t.k-1)
	t.list = slices.DeleteFunc(t.list, func(s scored) bool { return s > t.bound })
}

// floor returns the lowest score worth offering.
func (t *top) floor() float32 {
	switch {
	case t.k == 0:
		return float32(math.Inf(1))
	case t.bound == 0:
		return float32(math.Inf(-1))
	}
	return t.bound.score()
}

// take returns the values kept, in the order of the offers, and resets t.
func (t *top) take() []scored {
	t.trim()
	s := t.list
	*t = top{k: t.k}
	return s
}

// nth returns the element that would be at position place if the list were sorted. It reorders the
// list (Hoare, Algorithm 65: Find, CACM 4(7), 1961).
func nth(list []scored, place int) scored {
	for lo, hi := 0, len(list)-1; lo < hi; {
		a, b, c := list[lo], list[(lo+hi)/2], list[hi]
		pivot := max(min(a, b), min(max(a, b), c)) // median of three
		i, j := lo, hi
		for i <= j {
			for list[i] < pivot {
				i++
			}
			for list[j] > pivot {
				j--
			}
			if i <= j {
				list[i], list[j] = list[j], list[i]
				i, j = i+1, j-1
			}
		}
		switch {
		case place <= j:
			hi = j
		case place >= i:
			lo = i
		default:
			return list[place]
		}
	}
	return list[place]
}

// chooser keeps the k weights of highest score that a tensor may train, with at most as many
// weights outside the mask as may be regrown.
type chooser struct {
	mask        *Mask
	in, outside top
	k           int
}

// choose returns a chooser for k of the tensor's weights.
func (t *tensor) choose(k int) *chooser {
	return &chooser{mask: t.mask, k: k, in: top{k: min(k, t.kept)}, outside: top{k: min(k, t.regrow)}}
}

// offer considers one weight.
func (c *chooser) offer(s scored) {
	if c.mask.Has(int(s.index())) {
		c.in.offer(s)
	} else {
		c.outside.offer(s)
	}
}

// floor returns the lowest score worth offering.
func (c *chooser) floor() float32 { return min(c.in.floor(), c.outside.floor()) }

// take returns the chosen weights, those outside the mask last, each part in the order of the
// offers, and resets c.
func (c *chooser) take() []scored {
	all := top{k: c.k, list: append(c.in.take(), c.outside.take()...)}
	return all.take()
}

// sorted returns the chosen weights by descending score and resets c.
func (c *chooser) sorted() []scored {
	all := c.take()
	slices.Sort(all)
	return all
}

// gradientChooser chooses the gradients of largest magnitude from dense blocks.
type gradientChooser struct {
	*chooser
	cols int
}

func (c *gradientChooser) block(block []float32, from, to int) {
	floor := c.floor()
	for i, x := range block {
		if max(x, -x) >= floor {
			c.offer(score(x, int32(from*c.cols+i)))
			floor = c.floor()
		}
	}
}

// takeByIndex returns the chosen gradients by ascending index and resets c.
func (c *gradientChooser) takeByIndex() (index []int32, value []float32) {
	all := c.take()
	for i, s := range all { // index in the high bits, to sort by it
		all[i] = s<<32 | s>>32
	}
	slices.Sort(all)
	index, value = make([]int32, len(all)), make([]float32, len(all))
	for i, s := range all {
		s = s<<32 | s>>32
		index[i], value[i] = s.index(), s.value()
	}
	return index, value
}
