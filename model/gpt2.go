package model

import (
	"cmp"
	"errors"

	"github.com/paretopress/paretopress/internal/ordered"
)

// gpt2 has LayerNorms, embeddings of positions, one matrix for queries, keys and values, MLPs without
// a gate, and biases everywhere.
//
// Radford et al., Language Models are Unsupervised Multitask Learners, 2019.
var gpt2 = family{
	types: []string{"gpt2"}, classes: []string{"GPT2LMHeadModel"}, gguf: "gpt2", units: moduleNames,
	defaults: Config{
		MaxPositions: 1024, TieEmbeddings: true, QKVBias: true, OutBias: true, MLPBias: true,
		FusedQKV: true, Ungated: true, LayerNorm: true, LearnedPositions: true, Activation: GELU,
	},
	aliases: map[string]string{
		"num_hidden_layers": "n_layer", "max_position_embeddings": "n_positions", "hidden_size": "n_embd",
		"intermediate_size": "n_inner", "num_attention_heads": "n_head", "num_key_value_heads": "",
	},
	params: func(p *params) {
		p.sizes()
		p.rows([]param{
			{json: "layer_norm_epsilon", gguf: "attention.layer_norm_epsilon", value: &p.NormEps, def: 1e-5},
			{json: "activation_function", only: "gelu_new|gelu_pytorch_tanh"},
			{json: "scale_attn_weights", only: true, optional: true},
			{json: "scale_attn_by_inverse_layer_idx", only: false, optional: true},
			{json: "add_cross_attention", only: false, optional: true},
			{json: "attn_pdrop"}, {json: "reorder_and_upcast_attn"},
			{gguf: "attention.key_length"}, {gguf: "attention.value_length"}, {gguf: "rope.dimension_count"}, {gguf: "rope.freq_base"},
		})
		p.vocabKey()
		if p.reading() {
			p.KVHeads, p.HeadDim, p.FFN = p.Heads, p.Hidden/p.Heads, cmp.Or(p.FFN, 4*p.Hidden)
		}
		p.malformedIf(p.Heads*p.HeadDim != p.Hidden, "n_embd is %d and n_head %d", p.Hidden, p.Heads)
	},
	block: denseBlock, blockPrefix: "transformer.h.",
	tensors: []tensorRow{
		{gguf: ggmlEmbedding, checkpoint: "transformer.wte"},
		{gguf: ggmlPositions, checkpoint: "transformer.wpe"},
		{gguf: ggmlNorm, checkpoint: "transformer.ln_f"},
		{gguf: ggmlHead, checkpoint: Head},
		{gguf: "attn_norm", checkpoint: "ln_1"},
		{gguf: "attn_qkv", checkpoint: "attn.c_attn", transposed: true},
		{gguf: "attn_output", checkpoint: "attn.c_proj", transposed: true},
		{gguf: "ffn_norm", checkpoint: "ln_2"},
		{gguf: "ffn_up", checkpoint: "mlp.c_fc", transposed: true},
		{gguf: "ffn_down", checkpoint: "mlp.c_proj", transposed: true},
	},
	mlx: &mlxFamily{settings: func(c Config, o *ordered.Object) error {
		o.Set("n_ctx", c.MaxPositions)
		return errors.Join(c.notInMLX(c.FFN != 4*c.Hidden, "n_inner"), c.notInMLX(!c.TieEmbeddings, "an untied output head"))
	}},
}
