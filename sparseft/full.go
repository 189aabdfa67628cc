package sparseft

import "fmt"

// full trains every weight, or every weight of the mask, with AdamW: the dense baseline. As with
// sparse deltas, weights decay towards their values before training.
type full struct {
	*tensor
	delta, sum []float32
	adam       adam
}

func newFull(t *tensor) *full {
	return &full{tensor: t, delta: make([]float32, t.total), sum: make([]float32, t.total), adam: newAdam(t.total, false)}
}

func (f *full) add(g Gradient, _ *stepParams) error { return f.scan(g, true, denseSum{f.sum, f.cols}) }

func (f *full) check(m *stepParams) int { return m.check(f.sum) }

func (f *full) update(m *stepParams) { f.adam.update(m, f.delta, f.sum) }

func (f *full) patch() Patch { return Patch{Whole: true} }

func (f *full) weights(dst []float32, from, to int) {
	f.base.Rows(dst, from, to)
	for i, d := range f.delta[from*f.cols : to*f.cols] {
		if d != 0 { // keep -0, so every bit that is not trained stays
			dst[i] += d
		}
	}
}

func (f *full) trainable() int { return f.kept }

func (f *full) bytes() int64 { return 4 * int64(f.total) }

func (f *full) result(d *TensorDelta) { d.Values = append([]float32{}, f.delta...) }

func (f *full) arrays(v *arrays) {
	v.floats("delta", &f.delta)
	v.sums("sum", &f.sum, f.total)
	f.adam.arrays("", v)
}

func (f *full) restored(step int) error {
	if len(f.delta) != f.total || len(f.sum) != f.total {
		return fmt.Errorf("%d deltas and %d sums for %d weights", len(f.delta), len(f.sum), f.total)
	}
	return f.adam.restored(f.total, step, false)
}
