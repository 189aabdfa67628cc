package engine

import (
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
)

// eachGemma4 runs a test on a model with shared keys and embeddings for each block, and on one with
// experts beside its MLPs. The windows make more than one batch for one thread.
func eachGemma4(t *testing.T, test func(t *testing.T, c *modeltest.Converted, windows [][]int32)) {
	windows := make([][]int32, 3)
	for i := range 560 {
		windows[i%3] = append(windows[i%3], int32(i*i*7%251))
	}
	for _, name := range []string{"gemma4", "gemma4_moe"} {
		t.Run(name, func(t *testing.T) { test(t, modeltest.ConvertedFamilies()[name], windows) })
	}
}

// scaledUnit returns a unit's weights times a factor.
func scaledUnit(t *testing.T, ck *model.Checkpoint, unit string, factor float32) model.Replacement {
	t.Helper()
	dense, err := model.Dense(ck, unit)
	if err != nil {
		t.Fatal(err)
	}
	w := model.Decode(dense)
	for i := range w.Data {
		w.Data[i] *= factor + float32(i%3)/8
	}
	return model.Replacement{Name: "scaled", Weights: w}
}

// TestCarriedStatesAreSaved checks that candidates which share their first branches score as they
// do alone, whichever branch they part at.
func TestCarriedStatesAreSaved(t *testing.T) {
	eachGemma4(t, func(t *testing.T, c *modeltest.Converted, windows [][]int32) {
		windows = [][]int32{windows[0][:20], windows[1][:13]}
		for _, numerics := range []Numerics{Exact, Fast} {
			together, ck := loadMixture(t, c, Options{Threads: 2, Numerics: numerics, Cache: 1 << 26})
			alone, _ := loadMixture(t, c, Options{Threads: 1, Numerics: numerics})
			var all []model.Variant
			for _, m := range ck.Config().Matrices() {
				if !m.Last() {
					all = append(all, model.Variant{m.Name: scaledUnit(t, ck, m.Name, 0.5)})
				}
			}
			var want []Outcome
			for _, v := range all {
				one, err := alone.Score(t.Context(), windows, nil, []model.Variant{v}, nil)
				if err != nil {
					t.Fatal(err)
				}
				want = append(want, one[0])
			}
			for range 2 { // the second time from the cache, and in the other order
				slices.Reverse(all)
				slices.Reverse(want)
				got, err := together.Score(t.Context(), windows, nil, all, nil)
				if err != nil {
					t.Fatal(err)
				}
				for i := range all {
					if !reflect.DeepEqual(got[i], want[i]) {
						t.Fatalf("%v: candidate %d scores %v, and alone %v", numerics, i, got[i], want[i])
					}
				}
			}
		}
	})
}

// TestCarriedSameBits checks that neither threads nor kept activations change gradients or inputs,
// and that the head's input after calibration block by block is the one that scores are made of.
func TestCarriedSameBits(t *testing.T) {
	eachGemma4(t, func(t *testing.T, c *modeltest.Converted, windows [][]int32) {
		var gradients [2]map[string][]float32
		var grams [2][]Gram
		for i, o := range []Options{{Threads: 1}, {Threads: 3, Cache: 1 << 28}} {
			m, ck := loadMixture(t, c, o)
			gradients[i] = gradientsOf(t, m, windows)
			err := m.Calibrate(t.Context(), windows, 0, ck.Config().Layers+1, func(_ int, g []Gram) error {
				grams[i] = append(grams[i], g...)
				return nil
			}, nil)
			if err != nil {
				t.Fatal(err)
			}
			var covered []string
			for _, g := range grams[i] {
				covered = append(covered, g.Modules...)
			}
			for _, unit := range ck.Config().Matrices() {
				if slices.Contains(covered, unit.Name) != (unit.Block >= 0) {
					t.Errorf("calibration is wrong about whether %s has inputs", unit.Name)
				}
			}
		}
		if !reflect.DeepEqual(gradients[0], gradients[1]) || !reflect.DeepEqual(grams[0], grams[1]) {
			t.Error("the results depend on the options")
		}
		m, _ := loadMixture(t, c, Options{Threads: 2})
		squares, calibrated := 0.0, grams[0][len(grams[0])-1].Squares()[3]
		for _, w := range windows {
			w = append(slices.Clone(w), 0) // the last position predicts nothing
			teacher, err := m.Teach(t.Context(), [][]int32{w}, nil, nil)
			if err != nil {
				t.Fatal(err)
			}
			for p := range len(w) - 1 {
				x := float64(teacher.windows[windowDigest(w)].hidden.from(p).f32[3])
				squares += x * x
			}
		}
		if math.Abs(squares-calibrated) > 1e-4*squares {
			t.Errorf("the head has read squares of %g in calibration, want %g", calibrated, squares)
		}
	})
}

// TestCappedDivergence compares the gradient of the KL through capped logits with the change of the
// KL itself.
func TestCappedDivergence(t *testing.T) {
	c := modeltest.ConvertedFamilies()["gemma4"]
	m, ck := loadMixture(t, c, Options{Threads: 2})
	windows := [][]int32{c.Tokens}
	teacher, err := m.Teach(t.Context(), windows, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	const unit = "blk.5.ffn_up.weight"
	at := scaledUnit(t, ck, unit, -1)
	w := at.Weights.(*model.Matrix)
	grad := make([]float32, len(w.Data))
	_, err = m.Gradient(t.Context(), windows, model.Variant{unit: at}, Loss{Teacher: teacher}, func(name string) bool { return name == unit },
		func(p *Product) error { p.Rows(grad, 0, w.Rows); return nil })
	if err != nil {
		t.Fatal(err)
	}
	const step = 0.05
	var both []model.Variant
	squares := 0.0
	for i, name := range []string{"less", "more"} {
		moved := model.Decode(w)
		for j, g := range grad {
			moved.Data[j] += float32(2*i-1) * step * g
			squares += float64(g) * float64(g)
		}
		both = append(both, model.Variant{unit: {Name: name, Weights: moved}})
	}
	scores, err := m.Score(t.Context(), windows, teacher, both, nil)
	if err != nil {
		t.Fatal(err)
	}
	got := (scores[1].Windows[0].KL - scores[0].Windows[0].KL) / float64(len(c.Tokens)-1)
	if want := step * squares; want == 0 || math.Abs(got-want) > 0.01*want {
		t.Errorf("the KL changes by %g, and by %g according to its gradient", got, want)
	}
}

// TestUnreadKeys checks a folder that has keys and values for layers that reuse earlier ones, as
// Google's have.
func TestUnreadKeys(t *testing.T) {
	c := modeltest.ConvertedFamilies()["gemma4"]
	for name, shape := range c.Shapes {
		if strings.Contains(name, "layers.1.self_attn.") && strings.Contains(name, "language_model") {
			c.Shapes[strings.Replace(name, "layers.1.", "layers.5.", 1)] = shape
		}
	}
	m, ck := loadMixture(t, c, Options{Threads: 2})
	const unit = "blk.5.attn_v.weight"
	if idle := ck.Config().Idle(); len(idle) != 2 || !idle[unit] {
		t.Fatalf("idle: %v", idle)
	}
	probs, err := m.LogProbs(t.Context(), c.Tokens, model.Variant{unit: scaledUnit(t, ck, unit, 3)})
	if last := len(probs) - 1; err != nil || math.Abs(float64(probs[last])-c.LogProbs[last]) > 5e-5 {
		t.Errorf("got %v (%v), want %v", probs, err, c.LogProbs)
	}
}
