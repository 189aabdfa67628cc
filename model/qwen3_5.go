package model

import (
	"slices"

	"github.com/paretopress/paretopress/internal/ordered"
)

// qwen35 is Qwen3.5 and its successors of the same build. Most blocks have a gated delta net, and the
// others have attention with a gate.
//
// https://huggingface.co/docs/transformers/model_doc/qwen3_5
var qwen35 = family{
	types: []string{"qwen3_5", "qwen3_5_text"}, classes: []string{"Qwen3_5ForCausalLM"}, gguf: "qwen35",
	defaults: Config{KVHeads: 4, HeadDim: 256, MaxPositions: 32768, NormEps: 1e-6, RopeTheta: 1e4, QKNorm: true, GatedAttention: true},
	params:   qwen35Params, block: qwen35Block, tensors: qwen35Tensors, mlx: &qwen35MLX,
}

// qwen35MoE is Qwen3.5 with experts, and with one more that all tokens share.
var qwen35MoE = family{
	types: []string{"qwen3_5_moe", "qwen3_5_moe_text"}, classes: []string{"Qwen3_5MoeForCausalLM"}, gguf: "qwen35moe",
	defaults: Config{
		KVHeads: 2, HeadDim: 256, MaxPositions: 32768, NormEps: 1e-6, RopeTheta: 1e4, QKNorm: true, GatedAttention: true,
		Experts: Experts{Count: 256, Used: 8}, ExpertFFN: 512,
	},
	params: qwen35Params, block: qwen35Block, tensors: qwen35Tensors, mlx: &qwen35MLX,
}

func qwen35Params(p *params) {
	p.common()
	p.noBiases()
	if p.Experts.Count > 0 {
		p.mixture("num_experts")
		p.row(param{
			json: "shared_expert_intermediate_size", gguf: "expert_shared_feed_forward_length",
			value: &p.SharedFFN, def: 512, ggufDef: 0, max: maxWidth,
		})
	}
	n, most := &p.DeltaNet, 1<<11
	p.rows([]param{
		{json: "output_gate_type", only: "silu|swish", optional: true, other: "another gate in the delta net"},
		{json: "attn_output_gate", only: true, optional: true, other: "attention without a gate"},
		{json: "linear_conv_kernel_dim", gguf: "ssm.conv_kernel", value: &n.Kernel, def: 4, min: 1, max: most},
		{json: "linear_key_head_dim", gguf: "ssm.state_size", value: &n.HeadDim, def: 128, min: 1, max: most},
		{json: "linear_num_key_heads", gguf: "ssm.group_count", value: &n.KeyHeads, def: 16, min: 1, max: most},
		{json: "linear_num_value_heads", gguf: "ssm.time_step_rank", value: &n.ValueHeads, def: 32, min: 1, max: most},
	})
	p.rows([]param{
		{json: "linear_value_head_dim", only: n.HeadDim, def: 128, other: "keys and values of different widths in the delta net"},
		{gguf: "ssm.inner_size", only: n.ValueHeads * n.HeadDim},
	})
	p.malformedIf(n.ValueHeads%n.KeyHeads != 0,
		"linear_num_value_heads is %d, not a multiple of linear_num_key_heads, %d", n.ValueHeads, n.KeyHeads)
	p.ropeSections(11, 11, 10)
	p.partialRotary(0.25)
	p.unsupportedIf(p.hasTensor(ropeFreqs), "tensor %s", ropeFreqs)
	p.mtpLayers()
	qwen35Layers(p)
}

// qwen35Layers lists which blocks have a delta net.
func qwen35Layers(p *params) {
	n, own := &p.DeltaNet, p.Layers-p.MTPLayers
	if p.dir == toGGUF {
		p.set("attention.recurrent_layers", n.Blocks)
		mixed := slices.Contains(n.Blocks[:own], true) && slices.Contains(n.Blocks[:own], false)
		p.notInLlamaCpp(!mixed, "a model without any full attention, or without any delta net")
	}
	p.row(param{
		json: "full_attention_interval", gguf: "full_attention_interval",
		value: &p.fullInterval, def: 4, ggufDef: 4, min: 1, max: maxLayers,
	})
	switch p.dir {
	case fromJSON:
		n.Blocks = append(p.layerTypes("linear_attention", allButEvery(own, p.fullInterval)), make([]bool, p.MTPLayers)...)
	case toJSON:
		p.layerTypes("linear_attention", n.Blocks[:own])
	case fromGGUF: // The tensors decide, since llama.cpp refuses a file whose keys disagree with them.
		p.ignore("attention.recurrent_layers")
		n.Blocks = perLayer(p.Layers, func(b int) bool { return p.tensors[ggml.of(b, "ssm_a")].Name != "" })
		n.Joined = p.hasTensor("attn_qkv_gate.weight")
	}
}

func qwen35Block(c Config, b int) []Branch {
	mixer, ffn := c.attention(b), c.mlp(b)
	if c.DeltaNet.Blocks[b] {
		mixer = c.deltaNet(b)
	}
	if c.Experts.Count > 0 {
		ffn = c.experts(b)
	}
	ffn.Norm = c.name(b, "post_attention_norm")
	return []Branch{mixer, ffn}
}

var qwen35Tensors = slices.Concat(
	normsPlusOne(baseTensors, attentionTensors),
	[]tensorRow{
		{gguf: "attn_qkv", checkpoint: "linear_attn.in_proj_qkv", rows: tiledChannels},
		{gguf: "attn_gate", checkpoint: "linear_attn.in_proj_z", rows: tiledValues},
		{gguf: "ssm_alpha", checkpoint: "linear_attn.in_proj_a", rows: tiledHeads},
		{gguf: "ssm_beta", checkpoint: "linear_attn.in_proj_b", rows: tiledHeads},
		{gguf: "ssm_conv1d", checkpoint: "linear_attn.conv1d", rows: tiledChannels, convolution: true, f32: true},
		{gguf: "ssm_a", checkpoint: "linear_attn.A_log", rows: tiledHeads, values: negativeExp},
		{gguf: "ssm_dt.bias", checkpoint: "linear_attn.dt_bias", rows: tiledHeads},
		{gguf: "ssm_norm", checkpoint: "linear_attn.norm"},
		{gguf: "ssm_out", checkpoint: "linear_attn.out_proj", cols: tiledValues},
		{gguf: "post_attention_norm", checkpoint: "post_attention_layernorm", values: plusOne},
	},
	mlpTensors("", "mlp"), routerTensors("mlp.gate"), expertTensors("mlp.experts"),
	[]tensorRow{{gguf: "ffn_gate_inp_shexp", checkpoint: "mlp.shared_expert_gate", f32: true}},
	mlpTensors("_shexp", "mlp.shared_expert"),
	normsPlusOne([]tensorRow{
		{gguf: "nextn.eh_proj", checkpoint: "mtp.fc"},
		{gguf: "nextn.enorm", checkpoint: "mtp.pre_fc_norm_embedding"},
		{gguf: "nextn.hnorm", checkpoint: "mtp.pre_fc_norm_hidden"},
		{gguf: "nextn.shared_head_norm", checkpoint: "mtp.norm"},
	}),
)

var qwen35MLX = mlxFamily{
	prefix: "language_model.", experts: "mlp.switch_mlp", appliedNorms: true,
	settings: func(c Config, o *ordered.Object) error {
		own := c.Layers - c.MTPLayers
		interval, ok := period(c.DeltaNet.Blocks[:own])
		o.Set("full_attention_interval", interval)
		o.Remove("mtp_num_hidden_layers")
		*o = nestText(*o, c.family().types[0])
		return c.notInMLX(!ok || interval > own, "layer_types without full attention at regular intervals")
	},
}
