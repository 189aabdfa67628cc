package model

import (
	"encoding/json"
	"maps"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model/gguf"
)

// readChanged reads the config.json of a tiny model after replacing some keys of its text model.
func readChanged(t *testing.T, tiny *modeltest.Converted, changes string) (*params, error) {
	t.Helper()
	config := maps.Clone(tiny.Config)
	text := config
	if inner, ok := config["text_config"].(map[string]any); ok {
		text = maps.Clone(inner)
		config["text_config"] = text
	}
	require.NoError(t, json.Unmarshal([]byte("{"+changes+"}"), &text))
	data, err := json.Marshal(config)
	require.NoError(t, err)
	data, _ = textConfig(data)
	return readConfig(data, nil)
}

func TestUnsupportedSettingsAreNamed(t *testing.T) {
	all := modeltest.ConvertedFamilies()
	for _, c := range []struct {
		family, changes, want string
		onlyInGGUF            bool
	}{
		{"granite", `"mlp_bias": true`, "mlp_bias", false},
		{"granite4", `"layer_types": ["mamba"]`, "Mamba layers", false},
		{"smollm3", `"no_rope_layers": [1, 0, 1, 0]`, "no_rope_layers", true},
		{"qwen3_vl", `"attention_bias": true`, "attention_bias", false},
		{"qwen3_vl_moe", `"mlp_only_layers": [0]`, "mlp_only_layers", false},
		{"mistral3", `"model_type": "mistral4"`, `architecture "mistral4"`, false},
		{"ministral3", `"rope_parameters": {"llama_4_scaling_beta": 0.1}`, "llama_4_scaling_beta", false},
		{"phi3", `"head_dim": 32`, "head_dim", true},
		{"phi3", `"lm_head_bias": true`, "lm_head_bias", false},
		{"phi4", `"rope_parameters": {"type": "longrope", "short_factor": [1]}`, "short_factor", false},
		{"phi4", `"rope_parameters": {"type": "longrope", "long_mscale": 1.2}`, "long_mscale", false},
		{"muse_glimmer", `"post_norm_eps": 1e-5`, "post_norm_eps", true},
		{"muse_glimmer", `"tie_word_embeddings": true`, "tie_word_embeddings", true},
		{"muse_glimmer", `"layer_rope_theta": [0, 0, 0, 0]`, "layer_rope_theta", true},
		{"muse_glimmer", `"layer_rope_theta": [5, 5, 5, 0]`, "layer_rope_theta", false},
	} {
		p, err := readChanged(t, all[c.family], c.changes)
		if c.onlyInGGUF {
			require.NoError(t, err, c.changes)
			err = p.CheckGGUF()
		}
		require.ErrorContains(t, err, c.want, c.changes)
	}
}

// Phi-4-mini names custom code, so any key that the family did not know would be refused.
func TestPublishedKeysOfPhi4Mini(t *testing.T) {
	p, err := readChanged(t, modeltest.ConvertedFamilies()["phi4"], `"auto_map": {"AutoModelForCausalLM": "own"},
		"full_attn_mod": 1, "interpolate_factor": 1, "lm_head_bias": false, "mlp_bias": false, "sliding_window": 262144,
		"rope_parameters": null, "rope_theta": 10000.0, "partial_rotary_factor": 0.25,
		"rope_scaling": {"type": "longrope", "short_factor": [1, 1], "long_factor": [1, 2.5]}`)
	require.NoError(t, err)
	require.Empty(t, p.warnings)
	require.Equal(t, []float32{1, 2.5}, p.RopeScaling.LongFactors)
}

func TestPublishedSectionsOfQwen3VL(t *testing.T) {
	p, err := readChanged(t, modeltest.ConvertedFamilies()["qwen3_vl"], `"head_dim": 128, "rope_parameters": null,
		"rope_theta": 5000000, "rope_scaling": {"rope_type": "default", "mrope_section": [24, 20, 20]}`)
	require.NoError(t, err)
	require.Equal(t, []int{24, 20, 20, 0}, throughGGUF(t, p.Config).RopeSections)
}

func TestGlimmerWindowPeriod(t *testing.T) {
	ck := openConverted(t, modeltest.ConvertedFamilies()["muse_glimmer"])
	meta := ck.Parts()[0].Metadata
	meta.Set("muse-glimmer."+windowPatternKey, uint32(2))
	g, err := gguf.Parse(gguf.Header(meta, nil))
	require.NoError(t, err)
	c, err := ggufConfig(g, ck.tensors)
	require.NoError(t, err)
	require.Equal(t, []bool{false, true, false, true}, c.Unrotated)
}

func TestGlimmerNormsMustBeConstant(t *testing.T) {
	ck := openConverted(t, modeltest.ConvertedFamilies()["muse_glimmer"])
	require.NoError(t, ck.checkTensors(ck.tensors))
	ck.tensors["blk.2.attn_k_norm.weight"] = ck.tensors["blk.2.attn_q_norm.weight"]
	require.ErrorContains(t, ck.checkTensors(ck.tensors), "blk.2.attn_k_norm.weight")
}
