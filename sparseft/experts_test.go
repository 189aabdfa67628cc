package sparseft

import (
	"bytes"
	"math"
	"slices"
	"testing"
)

// denseStack is the gradient of a stack whose experts have the given number of rows.
type denseStack struct {
	Factored // Left and Right are not for stacks, so this is nil.
	gradient Dense
	rows     int
}

func (d denseStack) ProjectExpert(expert int, left, u, right, v []float32, k int) {
	cols := d.gradient.Cols
	for at, g := range d.gradient.Data[expert*d.rows*cols:][:d.rows*cols] {
		for q := range k {
			left[q*cols+at%cols] += u[q*d.rows+at/cols] * g
			right[q*d.rows+at/cols] += v[q*cols+at%cols] * g
		}
	}
}

// TestLoRAOfExperts checks that dense and factored gradients train the same factors for a stack, and
// that the stored delta gives the trained weights.
func TestLoRAOfExperts(t *testing.T) {
	const experts, rows, cols = 3, 4, 5
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	zeros := func() []float32 { return make([]float32, experts*rows*cols) }
	gradient := Dense{zeros(), cols}
	for i := range gradient.Data {
		gradient.Data[i] = float32(math.Sin(float64(i * i)))
	}
	train := func(g Gradient) (*Trainer, []float32) {
		o := Defaults(LoRA)
		o.Rank, o.Steps, o.LearningRate = 2, 3, 0.1
		tr, err := New([]TargetModule{{Name: "stack", Rows: experts * rows, Cols: cols, Experts: experts, Base: Dense{zeros(), cols}}}, o)
		check(err)
		for !tr.Done() {
			check(tr.Add(0, g))
			check(tr.EndMicrobatch(1, 1))
			_, err = tr.Step()
			check(err)
		}
		w := zeros()
		tr.Weights(0, w, 0, experts*rows)
		return tr, w
	}
	tr, want := train(gradient)
	if got, want := tr.Trainable(), int64(experts*2*(rows+cols)); got != want {
		t.Errorf("%d trainable parameters, want %d", got, want)
	}
	_, factored := train(denseStack{gradient: gradient, rows: rows})
	if !slices.EqualFunc(factored, want, func(x, y float32) bool { return max(x-y, y-x) < 1e-5 }) {
		t.Errorf("a factored gradient gives %v, want %v", factored, want)
	}

	var file bytes.Buffer
	check(tr.Delta().Write(&file))
	read, err := ReadDelta(file.Bytes())
	check(err)
	merged := zeros()
	read.Tensors[0].Merge(merged)
	if !slices.Equal(merged, want) {
		t.Errorf("the stored delta gives %v, want %v", merged, want)
	}
}
