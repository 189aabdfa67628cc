package engine

import (
	"context"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
)

func calibrate(t *testing.T, m *Model, windows [][]int32, from, to int) map[int][]Gram {
	t.Helper()
	blocks := make(map[int][]Gram)
	next := from
	err := m.Calibrate(context.Background(), windows, from, to, func(block int, grams []Gram) error {
		if block != next {
			t.Errorf("block %d is visited when %d is due", block, next)
		}
		next++
		blocks[block] = grams
		return nil
	}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if next != to {
		t.Errorf("blocks up to %d are visited, want %d", next, to)
	}
	return blocks
}

func TestGramsMatchReference(t *testing.T) {
	for _, name := range []string{"llama", "qwen3", "llama-tied", "gpt2", "gemma3"} {
		tiny := tinyModels()[name]
		m := tiny.load(t, 2)
		windows := tiny.Windows(testLengths...)
		tokens := 0
		var inputs []map[string]matrix
		for _, w := range windows {
			tokens += len(w)
			_, in := tiny.run(w)
			inputs = append(inputs, in)
		}
		for block, grams := range calibrate(t, m, windows, 0, tiny.Layers+1) {
			var modules []string
			for _, g := range grams {
				modules = append(modules, g.Modules...)
				if g.Tokens != tokens {
					t.Errorf("%v: %d tokens, want %d", g.Modules, g.Tokens, tokens)
				}
				for _, module := range g.Modules {
					compareGram(t, g, module, inputs)
				}
			}
			var want []string
			if block == tiny.Layers {
				want = []string{m.Config().HeadUnit()}
			}
			for _, module := range m.Config().Modules() {
				if module.Block == block {
					want = append(want, module.Name)
				}
			}
			if !slices.Equal(modules, want) {
				t.Errorf("block %d: Grams of %v, want %v", block, modules, want)
			}
		}
	}
}

// compareGram compares a Gram with the sum of the outer products of a module's inputs in float64.
func compareGram(t *testing.T, g Gram, module string, inputs []map[string]matrix) {
	t.Helper()
	peak := 0.0
	for _, in := range inputs {
		for _, x := range in[module] {
			for block := range slices.Chunk(x, 32) {
				sum := 0.0
				for _, v := range block {
					sum += math.Abs(v)
				}
				peak = max(peak, sum)
			}
		}
	}
	if math.Abs(float64(g.Peak)-peak) > 1e-4*peak {
		t.Errorf("%s: a peak of %v, want %v", module, g.Peak, peak)
	}
	for i := range g.Cols {
		for j := range g.Cols {
			var want, size float64
			for _, in := range inputs {
				for _, x := range in[module] {
					want += x[i] * x[j]
					size += math.Abs(x[i] * x[j])
				}
			}
			if got := float64(g.Sum[i*g.Cols+j]); math.Abs(got-want) > 1e-5*size {
				t.Fatalf("%s: element %d, %d of the Gram is %v, want %v", module, i, j, got, want)
			}
		}
	}
}

func TestGramsAreExact(t *testing.T) {
	defer useVariant(t, kernel.Active())
	tiny := tinyModels()["mistral"]
	windows := tiny.Windows(150, 64, 129, 300, 300, 300)
	want := calibrate(t, tiny.load(t, 1), windows, 0, 4)
	for _, variant := range kernel.Variants() {
		useVariant(t, variant)
		blocks, all := 4, []int{1, 2, 3} // the number of threads determines the size of a batch
		if slowVariant(variant) {
			blocks, all = 1, all[1:2]
		}
		for _, threads := range all {
			got := calibrate(t, tiny.load(t, threads), windows, 0, blocks)
			for block := range blocks {
				if !reflect.DeepEqual(got[block], want[block]) {
					t.Fatalf("%s, %d threads: other Grams in block %d", variant, threads, block)
				}
			}
		}
	}
}

// TestFastGrams checks that in fast numerics the sums do not depend on the size of a batch either,
// and are close to those of exact numerics: each of the two factors of a product is rounded by up
// to 2^-9 of its value, and the errors accumulate in the inputs of later modules.
func TestFastGrams(t *testing.T) {
	tiny := tinyModels()["llama"]
	windows := tiny.Windows(150, 64, 129, 33, 300, 301)
	exact := calibrate(t, tiny.load(t, 1), windows, 0, 4)
	defer useVariant(t, kernel.Active())
	for _, variant := range kernel.Variants() {
		useVariant(t, variant)
		blocks, others := 4, []int{2, 3}
		if slowVariant(variant) {
			blocks, others = 1, others[:1]
		}
		want := calibrate(t, tiny.open(t, Options{Threads: 1, Numerics: Fast}), windows, 0, blocks)
		for _, threads := range others {
			got := calibrate(t, tiny.open(t, Options{Threads: threads, Numerics: Fast}), windows, 0, blocks)
			if !reflect.DeepEqual(got, want) {
				t.Fatalf("%s, %d threads: other Grams", variant, threads)
			}
		}
		for block, grams := range want {
			for i, g := range grams {
				if peak := exact[block][i].Peak; math.Abs(float64(g.Peak/peak)-1) > 0.05 {
					t.Errorf("%s, %v: a peak of %v, in exact numerics %v", variant, g.Modules, g.Peak, peak)
				}
				var off, size float64
				for k, x := range g.Sum {
					y := exact[block][i].Sum[k]
					off += math.Pow(float64(x-y), 2)
					size += math.Pow(float64(y), 2)
				}
				if !(math.Sqrt(off/size) < 0x1p-7*float64(max(1, block))) {
					t.Errorf("%s, block %d, %v: off by %.1e of its norm", variant, block, g.Modules, math.Sqrt(off/size))
				}
			}
		}
	}
}

func TestCalibrateRange(t *testing.T) {
	tiny := tinyModels()["llama"]
	m := tiny.load(t, 2)
	windows := tiny.Windows(testLengths...)
	all := calibrate(t, m, windows, 0, 3)
	some := calibrate(t, m, windows, 1, 2)
	if !reflect.DeepEqual(some[1], all[1]) {
		t.Error("a block's Grams depend on the range of blocks")
	}
	for _, r := range [][2]int{{-1, 2}, {2, 1}, {0, 5}} {
		if m.Calibrate(context.Background(), windows, r[0], r[1], nil, nil) == nil {
			t.Errorf("blocks %v of 3 are accepted", r)
		}
	}
	failure := fmt.Errorf("visit failed")
	visits := 0
	err := m.Calibrate(context.Background(), windows, 0, 3, func(int, []Gram) error { visits++; return failure }, nil)
	if !errors.Is(err, failure) || visits != 1 {
		t.Errorf("error %v after %d visits, want %v after 1", err, visits, failure)
	}
}

// TestCalibrateThrough checks that blocks after one that is changed get the inputs that they have
// in a model with those weights, whether the block is visited or skipped.
func TestCalibrateThrough(t *testing.T) {
	tiny := tinyModels()["llama"]
	m := tiny.load(t, 2)
	windows := tiny.Windows(testLengths...)
	name := "model.layers.0.mlp.down_proj"
	other := tiny.clone()
	for i := range other.Weights[name+".weight"] {
		other.Weights[name+".weight"][i] *= -1.5
	}
	want := calibrate(t, other.load(t, 2), windows, 0, 3)
	dense := calibrate(t, m, windows, 0, 1)
	changed := model.Variant{name: tiny.levelOf(name+".weight", func(_ int, w float32) float32 { return -1.5 * w })}
	for _, from := range []int{0, 1} {
		got := map[int][]Gram{}
		var blocks []int
		err := m.Calibrate(t.Context(), windows, from, 3, func(block int, grams []Gram) error {
			got[block] = grams
			return nil
		}, func(block int) (model.Variant, error) {
			blocks = append(blocks, block)
			if block == 0 {
				return changed, nil
			}
			return nil, nil
		})
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(blocks, []int{0, 1}) {
			t.Errorf("from block %d: the levels of blocks %v are asked for", from, blocks)
		}
		if from == 0 && !reflect.DeepEqual(got[0], dense[0]) {
			t.Error("the inputs of a block depend on its own levels")
		}
		for block := 1; block < 3; block++ {
			if !reflect.DeepEqual(got[block], want[block]) {
				t.Errorf("from block %d: the Grams of block %d are not those behind the changed one", from, block)
			}
		}
	}
}

// The states of an MoE model hold each batch's routes after its rows, so the head must read them in
// the batches that the blocks wrote.
func TestHeadGramOfMixtureIgnoresBatches(t *testing.T) {
	ck, err := model.OpenAny(modeltest.ConvertedFamilies()["mixtral"].Folder(t))
	require.NoError(t, err)
	defer func() { _ = ck.Close() }()
	windows := slices.Repeat([][]int32{{1, 5, 2, 7, 3, 9, 4, 8}}, threadTokens/4)
	head := ck.Config().Layers
	gram := func(threads int) []float32 {
		m, err := Load(ck, Options{Threads: threads})
		require.NoError(t, err)
		defer m.Close()
		return calibrate(t, m, windows, head, head+1)[head][0].Sum
	}
	require.True(t, slices.Equal(gram(1), gram(4)), "the head's Gram matrix depends on the threads")
}
