package engine

import (
	"context"
	"errors"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/model"
)

// TestExact checks that a score is the same bit for bit for every kernel variant, number of threads
// and split of the windows into calls. The Go variant, which takes a hundred times as long as the
// others, does one split, and the long window in one family.
func TestExact(t *testing.T) {
	active := kernel.Active()
	defer useVariant(t, active)
	for name, tiny := range tinyModels() {
		t.Run(name, func(t *testing.T) {
			windows := tiny.Windows(150, 2, 33)
			useVariant(t, active)
			want := candidateScores(t, tiny.load(t, 1), windows, 1)
			for _, variant := range kernel.Variants() {
				useVariant(t, variant)
				splits, from := []struct{ threads, windows int }{{2, 1}, {1, 3}, {3, 2}}, 0
				if slowVariant(variant) {
					if splits = splits[:1]; name != "llama" {
						from = 1
					}
				}
				for _, split := range splits {
					got := candidateScores(t, tiny.load(t, split.threads), windows[from:], split.windows)
					if !slices.Equal(got, want[from:]) {
						t.Fatalf("%s, %d threads, %d windows a call: %v, want %v", variant, split.threads, split.windows, got, want)
					}
				}
			}
		})
	}
}

// slowVariant reports whether a variant is the one in Go, which takes a hundred times as long, on a
// machine that has another.
func slowVariant(name string) bool { return name == "go" && len(kernel.Variants()) > 1 }

func useVariant(t *testing.T, name string) {
	t.Helper()
	if err := kernel.Use(name); err != nil {
		t.Fatal(err)
	}
}

// candidateScores scores a candidate with a coarse module and a dropped sub-block against the dense
// model, size windows a call.
func candidateScores(t *testing.T, m *Model, windows [][]int32, size int) []WindowScore {
	t.Helper()
	ctx := context.Background()
	var scores []WindowScore
	for part := range slices.Chunk(windows, size) {
		teacher, err := m.Teach(ctx, part, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		module := m.branches[1].modules[0]
		coarse := plain{module.rows, module.cols, make([]float32, module.rows*module.cols)}
		module.dense.DecodeRows(0, module.rows, coarse.data)
		for i, w := range coarse.data {
			coarse.data[i] = float16.DecodeBF16(float16.EncodeBF16(w)) * 0.75
		}
		scores = append(scores, score(t, m, part, teacher, model.Variant{
			module.name:        {Name: "coarse", Weights: coarse},
			m.branches[2].name: {Name: "drop"},
		})...)
	}
	return scores
}

func TestOwnTeacherHasNoDivergence(t *testing.T) {
	for name, tiny := range tinyModels() {
		t.Run(name, func(t *testing.T) {
			m := tiny.load(t, 2)
			windows := tiny.Windows(testLengths...)
			teacher, err := m.Teach(context.Background(), windows, nil, nil)
			if err != nil {
				t.Fatal(err)
			}
			slices.Reverse(windows)
			windows = append(windows, windows[0])
			for i, s := range score(t, m, windows, teacher, nil) {
				if s.KL != 0 || s.NLL == 0 {
					t.Errorf("window %d: KL %v, NLL %v", i, s.KL, s.NLL)
				}
			}
		})
	}
}

// TestScoreContinuations compares the scores of continuations with the log-probabilities of their
// tokens, which are rounded to 24 bits.
func TestScoreContinuations(t *testing.T) {
	ctx := context.Background()
	tiny := tinyModels()["llama"]
	m := tiny.load(t, 2)
	windows := tiny.Windows(400, 33, 2, 512)
	starts := []int{399, 20, 1, 130}
	candidates := []model.Variant{nil, {"model.layers.1.mlp": {Name: "drop"}}}
	outcomes, err := m.ScoreContinuations(ctx, windows, starts, candidates, nil)
	if err != nil {
		t.Fatal(err)
	}
	for i, c := range candidates {
		for j, w := range windows {
			probs, err := m.LogProbs(ctx, w, c)
			if err != nil {
				t.Fatal(err)
			}
			want := 0.0
			for _, p := range probs[starts[j]-1:] {
				want -= float64(p)
			}
			if got := outcomes[i].Windows[j]; got.Tokens != len(w)-starts[j] || math.Abs(got.NLL-want) > want/(1<<24) {
				t.Errorf("candidate %d, window %d: %+v, want %v", i, j, got, want)
			}
		}
	}
}

func TestProgress(t *testing.T) {
	tiny := tinyModels()["llama"]
	m := tiny.load(t, 1)
	var done []int
	windows := tiny.Windows(400, 100, 400, 2)
	if _, err := m.Score(context.Background(), windows, nil, []model.Variant{nil}, func(n int) { done = append(done, n) }); err != nil {
		t.Fatal(err)
	}
	if want := []int{2, 4}; !slices.Equal(done, want) {
		t.Errorf("progress %v, want %v", done, want)
	}
}

func TestCancel(t *testing.T) {
	tiny := tinyModels()["llama"]
	m := tiny.load(t, 2)
	windows := tiny.Windows(slices.Repeat([]int{512}, 200)...)
	ctx, cancel := context.WithCancel(context.Background())
	var stopped time.Time
	_, err := m.Score(ctx, windows, nil, []model.Variant{nil}, func(n int) {
		if n > 10 {
			t.Errorf("%d windows done after the context was cancelled", n)
		}
		if stopped.IsZero() {
			stopped = time.Now()
			cancel()
		}
	})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("error %v, want %v", err, context.Canceled)
	}
	if _, err := m.Teach(ctx, windows, nil, nil); !errors.Is(err, context.Canceled) {
		t.Errorf("Teach: error %v, want %v", err, context.Canceled)
	}
	if _, err := m.LogProbs(ctx, windows[0], nil); !errors.Is(err, context.Canceled) {
		t.Errorf("LogProbs: error %v, want %v", err, context.Canceled)
	}
	err = m.Calibrate(ctx, windows, 0, 1, func(int, []Gram) error { return nil }, nil)
	if !errors.Is(err, context.Canceled) {
		t.Errorf("Calibrate: error %v, want %v", err, context.Canceled)
	}
	// The model can still be used.
	if _, err := m.Score(context.Background(), windows[:1], nil, []model.Variant{nil}, nil); err != nil {
		t.Error(err)
	}
}

// TestPositions compares what an outcome says of single positions with the log-probabilities of all
// tokens there, one after the other.
func TestPositions(t *testing.T) {
	ctx := context.Background()
	tiny := tinyModels()["llama"]
	m := tiny.open(t, Options{Threads: 1, Cache: 1 << 26})
	windows := tiny.Windows(5, 3)
	teacher, err := m.Teach(ctx, windows, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	dropped := model.Variant{"model.layers.1.mlp": {Name: "drop"}}
	outcomes, err := m.Score(ctx, windows, teacher, []model.Variant{nil, dropped}, nil)
	if err != nil {
		t.Fatal(err)
	}
	// probs returns the log-probabilities of every token after the first n of a window.
	probs := func(window []int32, n int, v model.Variant) []float64 {
		out := make([]float64, m.Config().Vocab)
		for token := range out {
			p, err := m.LogProbs(ctx, append(slices.Clone(window[:n]), int32(token)), v)
			if err != nil {
				t.Fatal(err)
			}
			out[token] = float64(p[n-1])
		}
		return out
	}
	for i, w := range windows {
		if same := outcomes[0].SameTop[i]; same != len(w)-1 {
			t.Errorf("window %d: the model has its own most probable token at %d of %d positions", i, same, len(w)-1)
		}
		same := 0
		for n := 1; n < len(w); n++ {
			p, q, kl := probs(w, n, nil), probs(w, n, dropped), 0.0
			for token := range p {
				kl += math.Exp(p[token]) * (p[token] - q[token])
			}
			if got := float64(outcomes[1].KL[i][n-1]); math.Abs(got-kl) > 1e-5 {
				t.Errorf("window %d: the KL divergence after %d tokens is %v, want %v", i, n, got, kl)
			}
			if slices.Index(p, slices.Max(p)) == slices.Index(q, slices.Max(q)) {
				same++
			}
		}
		if got := outcomes[1].SameTop[i]; got != same || same == len(w)-1 {
			t.Errorf("window %d: the same token at %d positions, want %d, less than all", i, got, same)
		}
	}
}
