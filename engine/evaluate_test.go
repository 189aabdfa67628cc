package engine

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"runtime"
	"sync"
	"testing"

	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/model"
)

// offspring returns random candidates with many common sub-blocks: each differs from an earlier one
// in a few units.
func (t *tiny) offspring(n int) []model.Variant {
	rng := rand.New(rand.NewPCG(5, 9))
	candidates := []model.Variant{nil}
	for len(candidates) < n {
		c := model.Variant{}
		for unit, l := range candidates[rng.IntN(len(candidates))] {
			c[unit] = l
		}
		for range 1 + rng.IntN(2) {
			layer := rng.IntN(t.Layers)
			if rng.IntN(4) == 0 {
				c[model.SubBlock(layer, model.Sub(rng.IntN(2)))] = model.Replacement{Name: "drop"}
				continue
			}
			sub := model.Sub(rng.IntN(2))
			module := model.SubBlock(layer, sub) + "." + string(sub.Roles()[rng.IntN(len(sub.Roles()))])
			shape := t.Shapes[module+".weight"]
			w := plain{shape[0], shape[1], make([]float32, shape[0]*shape[1])}
			step := rng.IntN(3)
			for i, x := range t.Weights[module+".weight"] {
				w.data[i] = float32(math.Round(float64(x)*float64(4+step))) / float32(4+step)
			}
			c[module] = model.Replacement{Name: fmt.Sprint("step-", step), Weights: w}
		}
		candidates = append(candidates, c)
	}
	return append(candidates, candidates[1]) // one is repeated
}

// TestSharing checks that scores are the same bit for bit whatever candidates share: one at a time
// without a cache, all at once, and with caches that hold everything, something and nothing, in
// both numerics.
func TestSharing(t *testing.T) {
	ctx := context.Background()
	for name, both := range map[string][]Numerics{"llama": {Exact, Fast}, "mistral": {Exact}, "qwen2": {Fast}} {
		for _, numerics := range both {
			t.Run(fmt.Sprint(name, "/", numerics), func(t *testing.T) {
				tiny := tinyModels()[name]
				windows := tiny.Windows(150, 33, 150, 2)
				candidates := tiny.offspring(10)
				alone := tiny.open(t, Options{Threads: 1, Numerics: numerics})
				teacher, err := alone.Teach(ctx, windows, nil, nil)
				if err != nil {
					t.Fatal(err)
				}
				var want []Outcome
				for _, c := range candidates {
					one, err := alone.Score(ctx, windows, teacher, []model.Variant{c}, nil)
					if err != nil {
						t.Fatal(err)
					}
					want = append(want, one...)
				}
				state := int64(4 * 150 * tiny.Hidden)
				for _, cache := range []int64{0, 1, state, 6 * state, 1 << 30} {
					m := tiny.open(t, Options{Threads: 2, Numerics: numerics, Cache: cache})
					for round := range 2 { // the second uses the cache of the first
						got, err := m.Score(ctx, windows, teacher, candidates, nil)
						if err != nil {
							t.Fatal(err)
						}
						if !reflect.DeepEqual(got, want) {
							t.Fatalf("cache of %d bytes, round %d: other scores", cache, round)
						}
						if m.decoded.used > cache/2 || m.states.used > cache/2 {
							t.Errorf("cache of %d bytes holds %d and %d", cache, m.decoded.used, m.states.used)
						}
					}
				}
			})
		}
	}
}

// TestSharedWork counts the sub-blocks that are computed.
func TestSharedWork(t *testing.T) {
	tiny := tinyModels()["llama"]
	windows := tiny.Windows(40)
	drop := func(units ...string) model.Variant {
		c := model.Variant{}
		for _, u := range units {
			c[u] = model.Replacement{Name: "drop"}
		}
		return c
	}
	with := func(c model.Variant, module string) model.Variant {
		c[module] = tiny.level(module)
		return c
	}
	candidates := []model.Variant{ // of 3 layers, 6 sub-blocks
		with(drop(), "model.layers.2.mlp.up_proj"), // 6
		with(drop(), "model.layers.1.mlp.up_proj"), // 3 more
		nil, // 1 more
		with(drop("model.layers.0.self_attn"), "model.layers.0.self_attn.q_proj"),                  // 5, as one is dropped
		with(drop("model.layers.0.self_attn"), "model.layers.2.mlp.gate_proj"),                     // 1 more
		with(drop("model.layers.2.mlp", "model.layers.2.self_attn"), "model.layers.2.mlp.up_proj"), // 0 more
	}
	count := func(cache int64, rounds int) int {
		m := tiny.open(t, Options{Threads: 1, Cache: cache})
		for range rounds {
			if _, err := m.Score(context.Background(), windows, nil, candidates, nil); err != nil {
				t.Fatal(err)
			}
		}
		return m.advanced
	}
	if got := count(1<<20, 1); got != 16 {
		t.Errorf("%d sub-blocks computed with a cache, want 16", got)
	}
	if got, want := count(1<<20, 2), 16+7; got != want { // the second round computes only what is not shared
		t.Errorf("%d sub-blocks computed in two rounds, want %d", got, want)
	}
	if got := count(0, 1); got <= 16 || got > 32 {
		t.Errorf("%d sub-blocks computed without a cache, want more than 16 and at most 32, those of each on its own", got)
	}
}

// TestFastIsDeterministic checks that fast scores do not depend on threads or splits, for each
// variant.
func TestFastIsDeterministic(t *testing.T) {
	defer useVariant(t, kernel.Active())
	for name, tiny := range tinyModels() {
		t.Run(name, func(t *testing.T) {
			windows := tiny.Windows(150, 2, 33)
			for _, variant := range kernel.Variants() {
				useVariant(t, variant)
				var want []WindowScore
				for _, split := range []struct{ threads, windows int }{{2, 1}, {1, 3}, {3, 2}} {
					if slowVariant(variant) && (name != "llama" || split.threads == 2) {
						continue
					}
					got := candidateScores(t, tiny.open(t, Options{Threads: split.threads, Numerics: Fast}), windows, split.windows)
					if want == nil {
						want = got
					}
					if !reflect.DeepEqual(got, want) {
						t.Fatalf("%s, %d threads, %d windows a call: %v, want %v", variant, split.threads, split.windows, got, want)
					}
				}
			}
		})
	}
}

// TestFastIsNearExact bounds the effect of rounding to bfloat16, in every variant. The unit
// roundoff is 2^-9, so a log-probability of the tiny models, whose logits are below 20, changes by
// about 2^-9·20 = 0.04 on average, and by more where attention is sharp.
func TestFastIsNearExact(t *testing.T) {
	defer useVariant(t, kernel.Active())
	for name, tiny := range tinyModels() {
		t.Run(name, func(t *testing.T) {
			window := tiny.Windows(100)[0]
			want, err := tiny.load(t, 2).LogProbs(context.Background(), window, nil)
			if err != nil {
				t.Fatal(err)
			}
			for _, variant := range kernel.Variants() {
				if slowVariant(variant) && name != "llama" && name != "gpt2" {
					continue
				}
				useVariant(t, variant)
				got, err := tiny.open(t, Options{Threads: 2, Numerics: Fast}).LogProbs(context.Background(), window, nil)
				if err != nil {
					t.Fatal(err)
				}
				mean := 0.0
				for i := range got {
					mean += math.Abs(float64(got[i]-want[i])) / float64(len(got))
				}
				if mean == 0 || mean > 0.1 {
					t.Errorf("%s: log-probabilities differ by %v in the mean", variant, mean)
				}
			}
		})
	}
}

// TestUnderCollection scores on several models concurrently while the garbage collector runs
// continuously, so kernels are preempted and stacks move. The bits must not change.
func TestUnderCollection(t *testing.T) {
	tiny := tinyModels()["llama"]
	windows := tiny.Windows(150, 33)
	candidates := tiny.offspring(4)
	for _, numerics := range []Numerics{Exact, Fast} {
		open := func() *Model { return tiny.open(t, Options{Threads: 2, Numerics: numerics, Cache: 1 << 18}) }
		want, err := open().Score(context.Background(), windows, nil, candidates, nil)
		if err != nil {
			t.Fatal(err)
		}
		stop := make(chan struct{})
		var collector, scorers sync.WaitGroup
		collector.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
					runtime.GC()
				}
			}
		})
		for range 3 {
			m := open()
			scorers.Go(func() {
				for range 10 {
					got, err := m.Score(context.Background(), windows, nil, candidates, nil)
					if err != nil || !reflect.DeepEqual(got, want) {
						t.Errorf("%v: other scores, error %v", numerics, err)
						return
					}
				}
			})
		}
		scorers.Wait()
		close(stop)
		collector.Wait()
	}
}
