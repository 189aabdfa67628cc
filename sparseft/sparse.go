package sparseft

import (
	"fmt"
	"slices"
)

// sparse is a delta with few nonzero elements: W' = W + scatter(δ).
type sparse struct {
	*tensor
	index   []int32   // the support: flat row-major indices, ascending
	delta   []float32 // δ
	sum     []float32 // summed gradients of the step's microbatches
	start   []float32 // the weights before training
	removed []int32   // indices that left the support since the last patch
}

// initial draws the initial support uniformly at random. Weights outside the mask are drawn in
// proportion to their number, but no more than may be regrown.
func (s *sparse) initial(seed uint64) {
	outside := 0
	if s.regrow > 0 {
		outside = min(s.regrow, int(float64(s.quota)*(float64(s.total-s.kept)/float64(s.total))))
	}
	outside = max(outside, s.quota-s.kept)
	index := sample(random(seed, s.name, "support"), s.quota-outside, s.total, s.kept, s.mask.Has)
	if outside > 0 {
		index = append(index, sample(random(seed, s.name, "regrow"), outside, s.total, s.total-s.kept, func(i int) bool { return !s.mask.Has(i) })...)
		slices.Sort(index)
	}
	s.setSupport(index)
}

// setSupport sets the support, which is sorted, with δ = 0.
func (s *sparse) setSupport(index []int32) {
	s.index = index
	s.delta = make([]float32, len(index))
	s.sum = make([]float32, len(index))
	s.start = make([]float32, len(index))
	gather(s.base, s.cols, s.start, index)
}

// collect sums the gradients of a microbatch at the support and, inside a window (w is not nil),
// for the window. The dense gradient is computed only if the window or another consumer needs it.
func (s *sparse) collect(g Gradient, m *stepParams, w *window, masked bool, others ...consumer) error {
	sums := []gatherer{{s.index, s.sum, s.cols}}
	dense, after := others, func() {}
	if w != nil && w.index == nil {
		var c consumer
		c, after = w.reader(m)
		dense = append(dense, c)
	} else if w != nil {
		sums = append(sums, gatherer{w.index, w.now, s.cols})
	}
	if len(dense) == 0 {
		return s.gatherAt(g, sums...)
	}
	for _, x := range sums {
		dense = append(dense, x)
	}
	if err := s.scan(g, masked, dense...); err != nil {
		return err
	}
	after()
	return nil
}

func (s *sparse) check(m *stepParams) int {
	if i := m.check(s.sum); i >= 0 {
		return int(s.index[i])
	}
	return -1
}

// patch returns the changes to a working copy of the weights since the last step.
func (s *sparse) patch() Patch {
	n := len(s.removed)
	p := Patch{Indices: append(s.removed, s.index...), Values: make([]float32, n+len(s.index))}
	gather(s.base, s.cols, p.Values[:n], s.removed)
	for i, d := range s.delta {
		p.Values[n+i] = s.start[i] + d
	}
	s.removed = nil
	return p
}

// weights puts rows from to to-1 of W' in dst.
func (s *sparse) weights(dst []float32, from, to int) {
	s.base.Rows(dst, from, to)
	s.scatter(dst, from, to)
}

// scatter adds δ to rows from to to-1.
func (s *sparse) scatter(dst []float32, from, to int) {
	first, _ := slices.BinarySearch(s.index, int32(from*s.cols))
	for i := first; i < len(s.index) && int(s.index[i]) < to*s.cols; i++ {
		dst[int(s.index[i])-from*s.cols] += s.delta[i]
	}
}

func (s *sparse) trainable() int { return len(s.index) }

func (s *sparse) bytes() int64 { return pairBytes * int64(len(s.index)) }

// arrays visits the state.
func (s *sparse) arrays(v *arrays) {
	v.ints("index", &s.index)
	v.floats("delta", &s.delta)
	v.sums("sum", &s.sum, len(s.index))
}

// restored checks a state that was read and computes the fields that are not stored.
func (s *sparse) restored() error {
	if err := checkIndices(s.index, s.total); err != nil {
		return err
	}
	if len(s.delta) != len(s.index) || len(s.sum) != len(s.index) {
		return fmt.Errorf("%d indices, %d deltas and %d sums", len(s.index), len(s.delta), len(s.sum))
	}
	outside := 0
	for _, at := range s.index {
		if !s.mask.Has(int(at)) {
			outside++
		}
	}
	if outside > s.regrow {
		return fmt.Errorf("%d indices outside the mask, where %d may be", outside, s.regrow)
	}
	s.start = make([]float32, len(s.index))
	gather(s.base, s.cols, s.start, s.index)
	return nil
}

// checkIndices returns an error that names the first index that is outside a tensor of n weights,
// repeated or out of order.
func checkIndices(index []int32, n int) error {
	for i, at := range index {
		switch {
		case at < 0 || int(at) >= n:
			return fmt.Errorf("index %d is outside its %d weights", at, n)
		case i > 0 && at == index[i-1]:
			return fmt.Errorf("index %d is repeated", at)
		case i > 0 && at < index[i-1]:
			return fmt.Errorf("index %d comes after %d; indices ascend", at, index[i-1])
		}
	}
	return nil
}

// result puts the trained delta in d.
func (s *sparse) result(d *TensorDelta) {
	d.Indices, d.Values = append([]int32{}, s.index...), append([]float32{}, s.delta...)
}
