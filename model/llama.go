package model

import (
	"errors"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/ordered"
)

// llama is the architecture of Llama 2 and 3 and of SmolLM2.
//
// Touvron et al., Llama 2, arXiv 2307.09288.
var llama = family{
	name: "llama", class: "LlamaForCausalLM", gguf: "llama", names: &llamaNames, pairs: true, positions: 2048,
	read: func(j *configJSON, c *Config) error {
		if j.MLPBias {
			return fault.Unsupported("mlp_bias")
		}
		c.QKVBias, c.OutBias = j.AttentionBias, j.AttentionBias
		return nil
	},
	write: func(c Config, o *ordered.Object) error {
		if c.QKVBias != c.OutBias {
			return errors.New("attention with a bias on only some of its projections: no Llama-like class of transformers supports that")
		}
		o.Set("attention_bias", c.QKVBias)
		o.Set("mlp_bias", false)
		return nil
	},
}

// llamaNames are Hugging Face's names for Llama and the families that were built like it.
var llamaNames = names{
	block: "model.layers.%d.",
	outside: map[string]string{
		ggmlEmbedding: Embedding,
		ggmlNorm:      "model.norm",
		ggmlHead:      Head,
	},
	inside: map[string]string{
		"attn":        "self_attn",
		"attn_norm":   "input_layernorm",
		"attn_q":      "self_attn.q_proj",
		"attn_k":      "self_attn.k_proj",
		"attn_v":      "self_attn.v_proj",
		"attn_output": "self_attn.o_proj",
		"attn_q_norm": "self_attn.q_norm",
		"attn_k_norm": "self_attn.k_norm",
		"ffn":         "mlp",
		"ffn_norm":    "post_attention_layernorm",
		"ffn_gate":    "mlp.gate_proj",
		"ffn_up":      "mlp.up_proj",
		"ffn_down":    "mlp.down_proj",
	},
}
