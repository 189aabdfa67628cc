package export

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
)

// TestCheckpointOfEveryFamily checks that an exported checkpoint predicts what its candidate does.
func TestCheckpointOfEveryFamily(t *testing.T) {
	for _, family := range modeltest.Checkpoints() {
		ck := openModel(t, family.Write(t))
		file := filepath.Join(t.TempDir(), "model.gguf")
		_, err := GGUF(file, ck, nil, GGUFOptions{})
		require.NoError(t, err)
		c, drop := ck.Config(), model.Replacement{Name: "drop"}
		last := c.Layers - c.MTPLayers - 1
		for name, test := range map[string]struct {
			source *model.Checkpoint
			cand   model.Variant
		}{
			"plain":         {ck, nil},
			"from GGUF":     {openModel(t, file), nil},
			"simulated":     {ck, candidate(t, ck, map[string]string{"*": "rtn-3b-g32"})},
			"no first MLP":  {ck, model.Variant{c.SubBlock(0, model.MLP): drop}},
			"no last block": {ck, model.Variant{c.SubBlock(last, model.Attention): drop, c.SubBlock(last, model.MLP): drop}},
			"narrower":      {ck, halfMLPs(t, ck)},
		} {
			t.Run(family.Name+"/"+name, func(t *testing.T) {
				_, got := write(t, test.source, test.cand, HFOptions{Dtype: "F32"})
				assert.InDeltaSlice(t, logProbs(t, test.source, test.cand), logProbs(t, got, nil), 1e-4)
			})
		}
	}
}

// halfMLPs returns a variant in which each dense MLP has half its channels.
func halfMLPs(t *testing.T, ck *model.Checkpoint) model.Variant {
	cand := model.Variant{}
	for _, br := range ck.Config().Branches() {
		if br.Sub != model.MLP || br.Kind != model.KindPlain {
			continue
		}
		for _, m := range br.Modules {
			dense, err := model.Dense(ck, m.Name)
			require.NoError(t, err)
			half := model.Replacement{Name: "half", Weights: narrow{dense, m.Rows / 2, m.Cols}}
			if m.Last() {
				half.Weights = narrow{dense, m.Rows, m.Cols / 2}
			} else if ck.Config().MLPBias {
				half.Bias = values(t, ck, model.BiasOf(m.Name))[:m.Rows/2]
			}
			cand[m.Name] = half
		}
	}
	return cand
}

// TestQuantizedCheckpointOfEveryFamily gives a level to all modules for which the search would
// propose it. The checkpoint must have the counted size and the candidate's predictions.
func TestQuantizedCheckpointOfEveryFamily(t *testing.T) {
	for _, family := range modeltest.Checkpoints() {
		ck := openModel(t, family.Write(t))
		for name, runtime := range map[string]string{"rtn-4b-g32": RuntimeVLLM, "int8": RuntimeVLLM, "nf4": RuntimeTransformers} {
			t.Run(family.Name+"/"+name, func(t *testing.T) {
				o := HFOptions{Format: FormatCompressed, Runtime: runtime, Dtype: "F32"}
				sizes, err := HFBytes(ck, o)
				if runtime == RuntimeTransformers && (ck.Config().Experts.Count > 0 || family.Name == "gpt2") {
					require.ErrorContains(t, err, "use --deployable vllm")
					return
				}
				require.NoError(t, err)
				l, err := level.Parse(name)
				require.NoError(t, err)
				cand, total := model.Variant{}, sizes.Fixed
				for _, m := range sizes.Modules() {
					n, err := sizes.Level(m, l)
					if err == nil {
						cand[m.Name] = built(t, ck, m.Name, name)
					} else {
						n = sizes.Dense(m)
					}
					total += n
				}
				require.NotEmpty(t, cand)
				_, got := write(t, ck, cand, o)
				assert.Equal(t, total, got.FileBytes())
				assert.InDeltaSlice(t, logProbs(t, ck, cand), logProbs(t, got, nil), 1e-4)
			})
		}
	}
}

func TestCheckpointRefusesWhatVLLMDoes(t *testing.T) {
	all := modeltest.Checkpoints()
	for _, test := range []struct{ family, units, level, want string }{
		{"gpt2", "*", "fp8", "only with packed integers"},
		{"mixtral", "_exps.weight*", "fp8", "no kernel for these experts"},
		{"mixtral", "down_exps.weight*", "rtn-4b-g32", "vllm fuses"},
		{"qwen3_5", "attn_gate.weight*", "int8", "vllm fuses"},
	} {
		at := slices.IndexFunc(all, func(c modeltest.Checkpoint) bool { return c.Name == test.family })
		ck := openModel(t, all[at].Write(t))
		cand := candidate(t, ck, map[string]string{test.units: test.level})
		_, err := HFPlan(ck, cand, HFOptions{Format: FormatCompressed, Runtime: RuntimeVLLM})
		assert.ErrorContains(t, err, test.want, "%s: %s at %s", test.family, test.units, test.level)
	}
}

func TestKeepsGroups(t *testing.T) {
	heads := model.StoredTensor{Shape: []int{1, 8}, Cols: []int{0, 1, 4, 5, 2, 3, 6, 7}}
	for span, want := range map[int]bool{2: true, 4: false, 8: true} {
		assert.Equal(t, want, keepsGroups(heads, span), "groups of %d", span)
	}
}

// TestCheckpointWithFewerExperts compares a checkpoint with the GGUF file that keeps the same experts.
func TestCheckpointWithFewerExperts(t *testing.T) {
	for _, family := range modeltest.Checkpoints() {
		ck, keep := openModel(t, family.Write(t)), map[int][]int{}
		c := ck.Config()
		if c.Experts.Count == 0 {
			continue
		}
		t.Run(family.Name, func(t *testing.T) {
			for b := range c.Layers {
				for e := range c.Experts.Count {
					keep[b] = append(keep[b], e)
				}
				keep[b] = slices.Delete(keep[b], b%2, b%2+1)
			}
			file := filepath.Join(t.TempDir(), "model.gguf")
			_, err := FewerExperts(file, ck, keep, GGUFOptions{})
			require.NoError(t, err)
			whole := filepath.Join(t.TempDir(), "whole.gguf")
			_, err = GGUF(whole, ck, nil, GGUFOptions{})
			require.NoError(t, err)
			smaller, err := openModel(t, whole).WithExperts(keep)
			require.NoError(t, err)
			_, got := write(t, smaller, nil, HFOptions{Dtype: "F32"})
			assert.InDeltaSlice(t, logProbs(t, openModel(t, file), nil), logProbs(t, got, nil), 1e-4)
		})
	}
}

func TestCacheScalesOfEveryFamily(t *testing.T) {
	for _, family := range modeltest.Checkpoints() {
		ck, peak := openModel(t, family.Write(t)), model.CachePeaks{Keys: []float32{7}, Values: []float32{14}}
		_, got := write(t, ck, nil, HFOptions{Runtime: RuntimeVLLM, Cache: slices.Repeat([]model.CachePeaks{peak}, ck.Config().Layers)})
		assert.Contains(t, got.CachePeaks(), peak, family.Name)
		assert.Len(t, got.CachePeaks(), got.Config().Layers, family.Name)
	}
}
