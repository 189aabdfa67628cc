package evalworker

import (
	"context"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/builder"
	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/score"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
)

// TestRealModel rounds two blocks of SmolLM2-135M-Instruct, calibrated on a book, and judges them
// by another text. The bounds are what the present arithmetic reaches: they may only fall.
func TestRealModel(t *testing.T) {
	modeltest.Slow(t)
	most := map[string]float64{"cd-3b-g64": 0.0309, "sparsegpt-0.50": 0.0526}
	w := NewWorkbench(Options{})
	defer func() { _ = w.Close() }()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	const ref = "hf:HuggingFaceTB/SmolLM2-135M-Instruct"
	if _, err := w.host.Pool.Locate(ctx, ref, nil); err != nil {
		t.Skipf("the model cannot be downloaded: %v", err)
	}
	s, err := w.host.Pool.Acquire(t.Context(), evaluator.Key{Ref: ref, Numerics: evaluator.Exact})
	if err != nil {
		t.Fatal(err)
	}
	defer w.host.Pool.Release(s)
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		t.Skip(err)
	}
	book := filepath.Join(strings.TrimSpace(string(root)), "src/testdata/Isaac.Newton-Opticks.txt")
	read := func(name string, n int) [][]int32 {
		text, err := corpus.Read(name, "")
		if err != nil {
			t.Skip(err)
		}
		windows, err := text.Cut(s.Checkpoint, 512, n)
		if err != nil {
			t.Fatal(err)
		}
		return windows.Tokens
	}
	b, err := bank.Create(t.TempDir(), bank.Header{Model: s.Key.Digest, Operators: level.Versions(nil)})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = b.Close() }()
	var levels []level.Level
	for name := range most {
		l, err := level.Parse(name)
		if err != nil {
			t.Fatal(err)
		}
		levels = append(levels, l)
	}
	const first, last = 4, 6
	build := &builder.Builder{Bank: b, Checkpoint: s.Checkpoint, Threads: s.Threads, Edition: level.SecondEdition}
	need := map[string][]level.Level{}
	for _, m := range s.Config().Modules() {
		need[m.Name] = levels
	}
	err = s.Calibrate(t.Context(), read(book, 8), first, last, func(_ int, grams []evaluator.Gram) error {
		builder.Condition(grams)
		return build.Block(t.Context(), need, grams, func(string) {})
	}, nil)
	if err != nil {
		t.Fatal(err)
	}
	windows := read("", 4) // the text inside the program
	teacher, err := s.Teach(t.Context(), windows, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	for name, most := range most {
		v := model.Variant{}
		for _, m := range s.Config().Modules() {
			if m.Block < first || m.Block >= last {
				continue
			}
			weights, err := b.Weights(m.Name, name)
			if err != nil {
				t.Fatal(err)
			}
			v[m.Name] = model.Replacement{Name: name, Weights: weights}
		}
		outcomes, err := s.Score(t.Context(), windows, teacher, []model.Variant{v}, nil)
		if err != nil {
			t.Fatal(err)
		}
		var kl Score
		score.AddWindows(&kl, outcomes[0].Windows)
		got := kl.Means().KL.Value
		t.Logf("%s: %.6f", name, got)
		if got > most {
			t.Errorf("%s: KL %.6f on a text that it was not calibrated on, at most %.6f", name, got, most)
		}
	}
}
