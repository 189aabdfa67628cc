package model

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/ordered"
)

// gpt2 has LayerNorms, embeddings of positions, one matrix for queries, keys and values, MLPs without
// a gate, and biases everywhere.
//
// Radford et al., Language Models are Unsupervised Multitask Learners, 2019.
var gpt2 = family{
	name: "gpt2", class: "GPT2LMHeadModel", gguf: "gpt2", names: &ggml,
	folder: &folder{
		prefix: "transformer.", transposed: true, unread: []string{".attn.bias", ".attn.masked_bias"}, // causal masks
		names: names{
			block: "h.%d.",
			outside: map[string]string{
				ggmlEmbedding: "wte",
				ggmlPositions: "wpe",
				ggmlNorm:      "ln_f",
				ggmlHead:      "lm_head",
			},
			inside: map[string]string{
				"attn_norm":   "ln_1",
				"attn_qkv":    "attn.c_attn",
				"attn_output": "attn.c_proj",
				"ffn_norm":    "ln_2",
				"ffn_up":      "mlp.c_fc",
				"ffn_down":    "mlp.c_proj",
			},
		},
	},
	parse: parseGPT2,
	json:  gpt2JSON,
	metadata: func(m *ggufMeta, c *Config) {
		*c = gpt2Config(*c)
	},
}

// gpt2Config adds the structure that all models of the family have to the sizes of one.
func gpt2Config(c Config) Config {
	c.Arch, c.KVHeads, c.HeadDim = "gpt2", c.Heads, c.Hidden/max(c.Heads, 1)
	c.QKVBias, c.OutBias, c.MLPBias = true, true, true
	c.FusedQKV, c.Ungated, c.LayerNorm, c.LearnedPositions, c.Activation = true, true, true, true, GELU
	return c
}

func parseGPT2(data []byte) (Config, error) {
	var j struct {
		Layers     int      `json:"n_layer"`
		Hidden     int      `json:"n_embd"`
		Heads      int      `json:"n_head"`
		FFN        *int     `json:"n_inner"`
		Positions  *int     `json:"n_positions"`
		Vocab      int      `json:"vocab_size"`
		Epsilon    *float64 `json:"layer_norm_epsilon"`
		Activation *string  `json:"activation_function"`
		Tie        *bool    `json:"tie_word_embeddings"`
		Scale      *bool    `json:"scale_attn_weights"`
		ScaleLayer bool     `json:"scale_attn_by_inverse_layer_idx"`
		Cross      bool     `json:"add_cross_attention"`
	}
	if err := json.Unmarshal(data, &j); err != nil {
		return Config{}, fault.Malformed("%v", err)
	}
	activation := or(j.Activation, "gelu_new")
	switch {
	case !slices.Contains([]string{"gelu_new", "gelu_pytorch_tanh"}, activation):
		return Config{}, fault.Unsupported("activation_function %q (want gelu_new)", activation)
	case !or(j.Scale, true) || j.ScaleLayer:
		return Config{}, fault.Unsupported("an attention scale that does not follow from the head dimension")
	case j.Cross:
		return Config{}, fault.Unsupported("add_cross_attention")
	case j.Heads < 1 || j.Hidden%j.Heads != 0:
		return Config{}, fault.Malformed("n_embd is %d and n_head %d", j.Hidden, j.Heads)
	}
	c := gpt2Config(Config{
		Layers: j.Layers, Hidden: j.Hidden, Heads: j.Heads, FFN: cmp.Or(or(j.FFN, 0), 4*j.Hidden), Vocab: j.Vocab,
		MaxPositions: or(j.Positions, 1024), NormEps: or(j.Epsilon, 1e-5), TieEmbeddings: or(j.Tie, true),
	})
	return c, c.check()
}

func gpt2JSON(c Config) (ordered.Object, error) {
	var o ordered.Object
	o.Set("architectures", []string{"GPT2LMHeadModel"})
	o.Set("model_type", "gpt2")
	o.Set("activation_function", "gelu_new")
	o.Set("n_embd", c.Hidden)
	o.Set("n_inner", c.FFN)
	o.Set("n_layer", c.Layers)
	o.Set("n_head", c.Heads)
	o.Set("n_positions", c.MaxPositions)
	o.Set("vocab_size", c.Vocab)
	o.Set("layer_norm_epsilon", c.NormEps)
	o.Set("tie_word_embeddings", c.TieEmbeddings)
	return o, nil
}
