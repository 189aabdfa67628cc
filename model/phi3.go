package model

import (
	"slices"

	"github.com/paretopress/paretopress/internal/ordered"
)

// phi3 is Phi-3, Phi-3.5, Phi-4 and Phi-4-mini. It is Llama with one matrix for queries, keys and
// values, and one for gate and up.
//
// https://huggingface.co/docs/transformers/model_doc/phi3
var phi3 = family{
	types: []string{"phi3"}, classes: []string{"Phi3ForCausalLM"}, gguf: "phi3",
	defaults: Config{MaxPositions: 4096, NormEps: 1e-5, RopeTheta: 1e4, FusedQKV: true, FusedGateUp: true},
	params: func(p *params) {
		p.sizes()
		p.dense()
		p.headDim()
		p.normEps()
		p.noBiases()
		p.ropeBase()
		p.longRope()
		p.partialRotary(1)
		p.uniformWindow()
		p.rows([]param{
			{gguf: "attention.sliding_window", value: &p.SlidingWindow, ggufDef: 0}, // Older runtimes need it even if it is 0.
			{json: "full_attn_mod", only: 1, optional: true},
			{json: "interpolate_factor", only: 1.0, optional: true},
			{json: "embd_pdrop"}, {json: "resid_pdrop"},
		})
		p.notInLlamaCpp(p.dir == toGGUF && p.Heads*p.HeadDim != p.Hidden, "heads that do not add up to the hidden size (head_dim)")
	},
	block: denseBlock,
	tensors: slices.Concat(baseTensors, []tensorRow{
		{gguf: "attn_qkv", checkpoint: "self_attn.qkv_proj"},
		{gguf: "attn_output", checkpoint: "self_attn.o_proj"},
		{gguf: "ffn_norm", checkpoint: "post_attention_layernorm"},
		{gguf: "ffn_up", checkpoint: "mlp.gate_up_proj"},
		{gguf: "ffn_down", checkpoint: "mlp.down_proj"},
	}),
	mlx: &mlxFamily{settings: func(c Config, _ *ordered.Object) error {
		return c.notInMLX(c.Heads*c.HeadDim != c.Hidden, "head_dim")
	}},
}
