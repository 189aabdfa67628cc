package sparseft

import "fmt"

// Quantized is a [Base] of codes and the scales that they are multiplied by. Minima, which are added
// to the products, count as scales too: the weights are linear in all of them.
type Quantized interface {
	Base
	// Scales returns a copy of the scales, row by row. Every group of the given number of
	// consecutive columns has equally many; the last group of a row may be shorter.
	Scales() (scales []float32, group int)
	// Rescale returns the same codes with other scales, which it rounds to the stored precision.
	Rescale(scales []float32) Quantized
}

// scales trains the scales of quantized weights with AdamW. The codes stay, and so does the stored
// size. A scale is its initial value times 1+δ, so that one learning rate fits scales of every size.
// Gradients are those at the rounded scales, which are the result.
//
// J. Kim et al., Memory-Efficient Fine-Tuning of Compressed Large Language Models via sub-4-bit
// Integer Quantization, arXiv 2305.14152; M. Chen et al., EfficientQAT, arXiv 2407.11062.
type scales struct {
	*tensor
	initial []float32
	group   int    // columns of a group
	each    int    // scales of a group
	factors []Base // what the first scale of each group is multiplied by, the second, …
	trained Quantized

	delta, sum []float32
	adam       adam
}

func newScales(t *tensor) *scales {
	base := t.base.(Quantized)
	initial, group := base.Scales()
	n := len(initial)
	s := &scales{
		tensor: t, initial: initial, group: group, each: n / t.rows / groups(t.cols, group), trained: base,
		delta: make([]float32, n), sum: make([]float32, n), adam: newAdam(n, false),
	}
	for first := range s.each {
		one := make([]float32, n)
		for i := first; i < n; i += s.each {
			one[i] = 1
		}
		s.factors = append(s.factors, base.Rescale(one))
	}
	return s
}

// groups returns the number of groups in a row.
func groups(cols, group int) int { return (cols + group - 1) / group }

func (s *scales) add(g Gradient, _ *stepParams) error { return s.scan(g, false, s) }

// block adds the gradients of the scales whose weights lie in a dense block.
func (s *scales) block(block []float32, from, to int) {
	factors := make([]float32, len(block))
	for k, f := range s.factors {
		f.Rows(factors, from, to)
		at := from*groups(s.cols, s.group)*s.each + k
		for row := 0; row < len(block); row += s.cols {
			for first := row; first < row+s.cols; first += s.group {
				dot := 0.0
				for i := first; i < min(first+s.group, row+s.cols); i++ {
					dot += float64(float64(block[i]) * float64(factors[i]))
				}
				s.sum[at] += float32(float64(s.initial[at]) * dot)
				at += s.each
			}
		}
	}
}

// check returns the flat index of the first weight of a group whose gradient is too large.
func (s *scales) check(m *stepParams) int {
	i := m.check(s.sum)
	if i < 0 {
		return i
	}
	inRow := groups(s.cols, s.group) * s.each
	return i/inRow*s.cols + i%inRow/s.each*s.group
}

func (s *scales) update(m *stepParams) {
	s.adam.update(m, s.delta, s.sum)
	s.rescale()
}

// rescale recomputes the trained weights from the present δ.
func (s *scales) rescale() {
	now := make([]float32, len(s.delta))
	for i, d := range s.delta {
		now[i] = float32(float64(s.initial[i]) * (1 + float64(d)))
	}
	s.trained = s.trained.Rescale(now)
}

func (s *scales) patch() Patch { return Patch{Whole: true} }

func (s *scales) weights(dst []float32, from, to int) { s.trained.Rows(dst, from, to) }

func (s *scales) trainable() int { return len(s.delta) }

func (s *scales) bytes() int64 { return 4 * int64(len(s.delta)) }

func (s *scales) result(d *TensorDelta) { d.Scales, _ = s.trained.Scales() }

func (s *scales) arrays(v *arrays) {
	v.floats("delta", &s.delta)
	v.sums("sum", &s.sum, len(s.initial))
	s.adam.arrays("", v)
}

func (s *scales) restored(step int) error {
	if n := len(s.initial); len(s.delta) != n || len(s.sum) != n {
		return fmt.Errorf("%d deltas and %d sums for %d scales", len(s.delta), len(s.sum), n)
	}
	s.rescale()
	return s.adam.restored(len(s.initial), step, false)
}
