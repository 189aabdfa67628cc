package sparseft

import "fmt"

// window accumulates the gradients that determine growth. The first step, or its first microbatch,
// fixes the candidates; their gradients are summed over the steps of the window.
type window struct {
	*tensor
	limit   int       // candidates
	dense   []float32 // sum of all gradients over the microbatches of the first step, until candidates are chosen
	index   []int32   // candidates: flat indices, ascending
	now     []float32 // sum of their gradients over the microbatches of this step
	sums    []float32 // Σg over the steps
	squares []float32 // Σg²
	steps   int32     // n
}

func newWindow(t *tensor, o *Options) window {
	return window{tensor: t, limit: min(t.total, o.CandidateFactor*t.quota)}
}

// reader returns a consumer for the dense gradient of a microbatch while there are no candidates,
// and a function to call after it.
func (w *window) reader(m *stepParams) (consumer, func()) {
	if m.Accumulation > 1 && m.Candidates == FirstStep {
		if w.dense == nil {
			w.dense = make([]float32, w.total)
		}
		return denseSum{w.dense, w.cols}, func() {}
	}
	c := &gradientChooser{w.choose(w.limit), w.cols}
	return c, func() { w.begin(c) }
}

// begin sets the candidates and their gradients so far.
func (w *window) begin(c *gradientChooser) {
	w.index, w.now = c.takeByIndex()
	w.sums, w.squares = make([]float32, len(w.index)), make([]float32, len(w.index))
}

// end ends a step of the window, whose gradients are the sums times the scale.
func (w *window) end(m *stepParams) {
	if w.dense != nil {
		c := &gradientChooser{w.choose(w.limit), w.cols}
		c.block(w.dense, 0, w.rows)
		w.begin(c)
		w.dense = nil
	}
	for i, s := range w.now {
		g := float64(s) * m.scale
		w.sums[i] += float32(g)
		w.squares[i] += float32(float64(g * g))
		w.now[i] = 0
	}
	w.steps++
}

// reset resets the window.
func (w *window) reset() {
	w.dense, w.index, w.now, w.sums, w.squares, w.steps = nil, nil, nil, nil, nil, 0
}

// check returns the position of the first gradient that is too large.
func (w *window) check(m *stepParams) int {
	if i := m.check(w.dense); i >= 0 {
		return i
	}
	if i := m.check(w.now); i >= 0 {
		return int(w.index[i])
	}
	return -1
}

// arrays visits the state.
func (w *window) arrays(v *arrays) {
	v.floats("dense", &w.dense)
	v.ints("candidates", &w.index)
	v.sums("candidates.now", &w.now, len(w.index))
	v.floats("candidates.sum", &w.sums)
	v.floats("candidates.squares", &w.squares)
	steps := []int32{w.steps}
	v.ints("candidates.steps", &steps)
	if len(steps) == 1 {
		w.steps = steps[0]
	}
}

// restored checks a state that was read.
func (w *window) restored() error {
	n := len(w.index)
	if len(w.now) != n || len(w.sums) != n || len(w.squares) != n || n > w.limit || w.steps < 0 ||
		len(w.dense) != 0 && (len(w.dense) != w.total || n != 0) {
		return fmt.Errorf("a window of %d candidates with %d, %d and %d sums and %d dense ones", n, len(w.now), len(w.sums), len(w.squares), len(w.dense))
	}
	return checkIndices(w.index, w.total)
}
