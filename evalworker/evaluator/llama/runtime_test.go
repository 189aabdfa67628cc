package llama

import (
	"math"
	"path/filepath"
	"slices"
	"testing"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/llama/llamatest"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
)

// TestRuntimes: llama.cpp and the engine answer and score alike, also with more prompts than slots and
// with passages that are cut into several batches.
func TestRuntimes(t *testing.T) {
	open := func(path string) *model.Checkpoint {
		ck, err := model.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = ck.Close() })
		return ck
	}
	// The other model has another rotary base, which stands for a compression.
	shape := modeltest.Model{Layers: 2, Hidden: 32, Heads: 4, KVHeads: 2, HeadDim: 8, FFN: 64, Config: map[string]any{"max_position_embeddings": 1024}}
	original := open(modeltest.FolderOf(t, shape))
	shape.Config["rope_theta"] = 100
	path := filepath.Join(t.TempDir(), "other.gguf")
	if _, err := export.PlainGGUF(path, open(modeltest.FolderOf(t, shape)), packed.F32); err != nil {
		t.Fatal(err)
	}
	other := open(path)
	library, err := NewRuntime(t.Context(), Options{Folder: llamatest.Libraries(t), Getenv: func(string) string { return "" }}, 1)
	if err != nil {
		t.Fatal(err)
	}
	prompts, passage := text(3, 9, 1, 20, 5, 6, 2, 11, 4, 7, 30), evaluator.Passage{Tokens: text(700)[0], From: 100}
	type outcome struct {
		nll, kl, noise float64
		top            []int32
	}
	var got []outcome
	for _, rt := range []evaluator.Runtime{evaluator.EngineRuntime(evaluator.Options{Threads: 2}), library} {
		defer rt.Close()
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatalf("%v: %v", rt, err)
			}
		}
		mean := func(each []float64, err error) (sum float64) {
			t.Helper()
			if must(err); len(each) != 600 {
				t.Fatalf("%v: %d numbers for 600 tokens", rt, len(each))
			}
			for _, x := range each {
				sum += x / 600
			}
			return sum
		}
		var o outcome
		_, err := rt.Load(t.Context(), original)
		must(err)
		o.noise = mean(rt.Teach(t.Context(), passage, true))
		_, err = rt.Load(t.Context(), other)
		must(err)
		answers := make([][]int32, len(prompts))
		must(rt.Answer(t.Context(), prompts, 40, func(i int, token int32) bool {
			answers[i] = append(answers[i], token)
			return len(answers[i]) < 1+i*7%10
		}))
		for i, a := range answers { // each is what the model writes after that prompt alone
			top, err := rt.Top(t.Context(), evaluator.Passage{Tokens: slices.Concat(prompts[i], a), From: len(prompts[i])})
			if must(err); len(a) != 1+i*7%10 || !slices.Equal(a, top) {
				t.Errorf("%v: answer %d is %v, the most probable tokens %v", rt, i, a, top)
			}
		}
		o.top = slices.Concat(answers...)
		o.nll, err = rt.NLL(t.Context(), passage)
		must(err)
		o.kl = mean(rt.KL(t.Context(), passage))
		got = append(got, o)
	}
	if a, b := got[0], got[1]; !slices.Equal(a.top, b.top) || !near(a.nll, b.nll, 1e-3) || !near(a.kl, b.kl, 0.02) || a.kl < 0.01 || a.noise != 0 || math.Abs(b.noise) > a.kl/100 {
		t.Errorf("the engine has %+v, llama.cpp %+v", a, b)
	}
}
