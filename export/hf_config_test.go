package export

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/engine"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/internal/ordered"
	"github.com/paretopress/paretopress/model"
)

// TestConfigKeeps checks that members, even unknown ones, keep their order and their form.
func TestConfigKeeps(t *testing.T) {
	const config = `{"zebra":{"b":1.50,"a":[1e-05,null]},"num_hidden_layers":1,"model_type":"llama","torch_dtype":"bfloat16",` +
		`"hidden_size":8,"num_attention_heads":2,"intermediate_size":12,"vocab_size":16,"name":"\u00e9<>"}`
	o, err := ordered.Parse([]byte(config))
	require.NoError(t, err)
	c, err := model.ParseConfig([]byte(config))
	require.NoError(t, err)
	_, written := write(t, tiny(t, c, o), nil, HFOptions{})
	got, err := written.ReadFile("config.json")
	require.NoError(t, err)
	require.Equal(t, config, squeeze(got))
}

func TestConfigShortens(t *testing.T) {
	o, err := ordered.Parse([]byte(`{"num_hidden_layers":5,"layer_types":["a","b","c","d","e"],"max_window_layers":3,
		"sliding_window":[1,2,3,4,5],"mlp_only_layers":[],"odd":[1,2,3,4,5]}`))
	require.NoError(t, err)
	keepLayers(&o, 5, []int{1, 3, 4})
	got, err := o.File()
	require.NoError(t, err)
	require.JSONEq(t, `{"num_hidden_layers":3,"layer_types":["b","d","e"],"max_window_layers":1,
		"sliding_window":[2,4,5],"mlp_only_layers":[],"odd":[1,2,3,4,5]}`, string(got))
}

// tiny writes a model of random weights with a given config.json and opens it.
func tiny(t *testing.T, c model.Config, config ordered.Object) *model.Checkpoint {
	t.Helper()
	dir := t.TempDir()
	m := modeltest.Model{
		Arch: c.Arch, Layers: c.Layers, Hidden: c.Hidden, Heads: c.Heads, KVHeads: c.KVHeads, HeadDim: c.HeadDim, FFN: c.FFN, Vocab: c.Vocab,
		Tied: c.TieEmbeddings, QKVBias: c.QKVBias, OutBias: c.OutBias, QKNorm: c.QKNorm, BF16: true,
	}
	m.Fill()
	m.Write(t, dir)
	data, err := config.File()
	if err != nil {
		t.Fatal(err)
	}
	for name, data := range map[string][]byte{"config.json": data, "generation_config.json": []byte("{}"), "merges.txt": {}} {
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return openModel(t, dir)
}

// logProbs returns the log probabilities on a window of tokens.
func logProbs(t *testing.T, ck *model.Checkpoint, c model.Variant) []float32 {
	t.Helper()
	m, err := engine.Load(ck, engine.Options{Threads: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	p, err := m.LogProbs(t.Context(), []int32{1, 5, 2, 9, 3, 3, 8, 0, 7, 4}, c)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// TestArchitectures checks for every architecture that the config.json of a configuration reads as
// the same configuration, and that a model with dropped sub-blocks computes the same after its
// export.
func TestArchitectures(t *testing.T) {
	base := model.Config{
		Layers: 4, Hidden: 8, Heads: 2, KVHeads: 1, HeadDim: 4, FFN: 12, Vocab: 16, MaxPositions: 64, NormEps: 1e-5, RopeTheta: 10000, TieEmbeddings: true,
	}
	for name, change := range map[string]func(c *model.Config){
		"llama": func(c *model.Config) { c.Arch = "llama"; c.QKVBias, c.OutBias = true, true },
		"linear": func(c *model.Config) {
			c.Arch = "llama"
			c.RopeScaling = &model.RopeScaling{Type: "linear", Factor: 2}
		},
		"llama3": func(c *model.Config) {
			c.Arch, c.TieEmbeddings = "llama", false
			c.RopeScaling = &model.RopeScaling{Type: "llama3", Factor: 8, LowFreqFactor: 1, HighFreqFactor: 4, OriginalMaxPositions: 8192}
		},
		"mistral":       func(c *model.Config) { c.Arch = "mistral"; c.SlidingWindow = 3 },
		"mistral full":  func(c *model.Config) { c.Arch = "mistral" },
		"qwen2":         func(c *model.Config) { c.Arch = "qwen2"; c.QKVBias = true },
		"qwen2 sliding": func(c *model.Config) { c.Arch = "qwen2"; c.QKVBias = true; c.SlidingWindow, c.FullLayers = 2, 2 },
		"qwen3":         func(c *model.Config) { c.Arch = "qwen3"; c.QKNorm = true; c.HeadDim = 6 },
	} {
		c := base
		change(&c)
		o, err := c.JSON()
		if err != nil {
			t.Fatal(err)
		}
		ck := tiny(t, c, o)
		if got := fmt.Sprintf("%+v", ck.Config()); got != fmt.Sprintf("%+v", c) && c.RopeScaling == nil {
			t.Errorf("%s: config.json reads as %s, want %+v", name, got, c)
		}
		cand := model.Variant{}
		for _, unit := range []string{"model.layers.1.mlp", "model.layers.1.self_attn", "model.layers.2.self_attn", "model.layers.3.mlp"} {
			cand[unit] = model.Replacement{Name: "drop"}
		}
		r, got := write(t, ck, cand, HFOptions{})
		if r.Changed != 0 || got.Config().Layers != 3 || got.Config().Window(1) != ck.Config().Window(2) {
			t.Errorf("%s: %+v, config %+v", name, r, got.Config())
		}
		if a, b := logProbs(t, got, nil), logProbs(t, ck, cand); !slices.Equal(a, b) {
			t.Errorf("%s: log probabilities %v, want %v", name, a, b)
		}
		if want := []string{"config.json", "generation_config.json", "merges.txt", "model.safetensors"}; !slices.Equal(r.Files, want) {
			t.Errorf("%s: files %v, want %v", name, r.Files, want)
		}
	}
}
