package model

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/internal/exact"
	"github.com/paretopress/paretopress/internal/fault"
)

// qwen35 is Qwen3.5 and its successors of the same build. Most blocks have a gated delta net
// (S. Yang et al., arXiv 2412.06464), the others attention with a gate.
var qwen35 = conversion{
	names: []string{"qwen3_5", "qwen3_5_text"}, classes: []string{"Qwen3_5ForCausalLM", "Qwen3_5ForConditionalGeneration"}, gguf: "qwen35",
	kvHeads: 4, headDim: 256, positions: 32768, normEps: 1e-6, ropeTheta: 1e4, mtp: true,
	describe: func(v *converter) { describeQwen35(v, func(s scope) { s.mlp("", "mlp", v.FFN) }) },
}

// qwen35MoE is Qwen3.5 with experts, and with one more that all tokens share.
var qwen35MoE = conversion{
	names: []string{"qwen3_5_moe", "qwen3_5_moe_text"}, classes: []string{"Qwen3_5MoeForCausalLM", "Qwen3_5MoeForConditionalGeneration"}, gguf: "qwen35moe",
	kvHeads: 2, headDim: 256, positions: 32768, normEps: 1e-6, ropeTheta: 1e4, mtp: true,
	describe: func(v *converter) {
		j := struct {
			Shared int `json:"shared_expert_intermediate_size"`
		}{512}
		v.read(&j)
		count, width := v.mixture(256, 8), v.within("moe_intermediate_size", cmp.Or(v.json.ExpertFFN, 512), 1, maxWidth)
		shared := v.within("shared_expert_intermediate_size", j.Shared, 1, maxWidth)
		v.set("expert_feed_forward_length", width)
		v.set("expert_shared_feed_forward_length", shared)
		describeQwen35(v, func(s scope) {
			s.putF32("ffn_gate_inp.weight", s.take("mlp.gate.weight", count, v.Hidden))
			s.experts("mlp.experts", projections, count, width)
			s.putF32("ffn_gate_inp_shexp.weight", s.take("mlp.shared_expert_gate.weight", 1, v.Hidden))
			s.mlp("_shexp", "mlp.shared_expert", shared)
		})
	},
}

// deltaNetJSON has the sizes of a gated delta net.
type deltaNetJSON struct {
	Kernel     int `json:"linear_conv_kernel_dim"`
	KeyDim     int `json:"linear_key_head_dim"`
	ValueDim   int `json:"linear_value_head_dim"`
	KeyHeads   int `json:"linear_num_key_heads"`
	ValueHeads int `json:"linear_num_value_heads"`
}

// describeQwen35 describes both forms of the family; ffn copies a block's MLP or its experts.
func describeQwen35(v *converter, ffn func(scope)) {
	j := struct {
		Interval int    `json:"full_attention_interval"`
		Heads    int    `json:"mtp_num_hidden_layers"`
		Gated    *bool  `json:"attn_output_gate"`
		Gate     string `json:"output_gate_type"` // of the delta net
	}{Interval: 4, Gate: "silu"}
	v.read(&j)
	v.refuseIf(j.Gate != "silu" && j.Gate != "swish", "output_gate_type %q", j.Gate)
	v.refuseIf(!or(j.Gated, true), "attention without a gate (attn_output_gate)")
	net := readDeltaNet(v)
	qwen35Rotary(v)
	interval := v.within("full_attention_interval", j.Interval, 1, maxLayers)
	full := v.fullLayers("linear_attention", interval)

	// Fine-tuning with transformers loses the heads, and leaves their number in config.json.
	heads := min(1, v.within("mtp_num_hidden_layers", j.Heads, 0, maxLayers-v.Layers))
	if v.stored != nil {
		for heads = 0; v.has(fmt.Sprintf("mtp.layers.%d.input_layernorm.weight", heads)); heads++ {
		}
	}
	v.refuseIf(heads > 1, "%d MTP heads", heads)
	recurrent := make([]bool, v.Layers+heads)
	for b := range recurrent {
		s := v.block(b)
		s.normBias = 1
		if b >= v.Layers {
			s.from = "mtp.layers.0."
		}
		s.norm("attn_norm", "input_layernorm", v.Hidden)
		if recurrent[b] = b < v.Layers && !full[b]; recurrent[b] {
			net.copy(s)
		} else {
			s.normedAttention(2) // each head's gate follows its query
		}
		s.norm("post_attention_norm", "post_attention_layernorm", v.Hidden)
		ffn(s)
		if b >= v.Layers {
			s.from = "mtp."
			s.matrix("nextn.eh_proj", "fc", v.Hidden, 2*v.Hidden)
			s.norm("nextn.enorm", "pre_fc_norm_embedding", v.Hidden)
			s.norm("nextn.hnorm", "pre_fc_norm_hidden", v.Hidden)
			s.norm("nextn.shared_head_norm", "norm", v.Hidden)
			v.set("block_count", b+1)
			v.set("nextn_predict_layers", heads)
		}
	}
	v.set("attention.recurrent_layers", recurrent)
	v.set("full_attention_interval", interval)
	s := v.outside()
	s.normBias = 1
	s.norm("output_norm", "norm", v.Hidden)
}

// qwen35Rotary sets the keys of rotary positions, which turn only the beginning of a head. The
// sections divide its pairs among a picture's time, height and width.
func qwen35Rotary(v *converter) {
	sections := []int{11, 11, 10}
	if r := v.json.ropeMember(); r != nil && r.Sections != nil {
		sections = *r.Sections
	}
	if len(sections) > 4 || slices.ContainsFunc(sections, func(n int) bool { return n < 0 || n > maxWidth }) {
		v.fail(fault.Malformed("mrope_section is %v, want at most 4 numbers of pairs", sections))
		return
	}
	v.set("rope.dimension_sections", append(sections, 0, 0, 0, 0)[:4])
	v.set("rope.dimension_count", v.within("the rotated part of a head", int(float64(v.HeadDim)*v.json.rotated(0.25)), 2, v.HeadDim))
}

// readDeltaNet reads the sizes and sets their keys.
func readDeltaNet(v *converter) deltaNetJSON {
	n := deltaNetJSON{Kernel: 4, KeyDim: 128, ValueDim: 128, KeyHeads: 16, ValueHeads: 32}
	v.read(&n)
	const most = 1 << 11
	n = deltaNetJSON{
		v.within("linear_conv_kernel_dim", n.Kernel, 1, most), v.within("linear_key_head_dim", n.KeyDim, 1, most), v.within("linear_value_head_dim", n.ValueDim, 1, most),
		v.within("linear_num_key_heads", n.KeyHeads, 1, most), v.within("linear_num_value_heads", n.ValueHeads, 1, most),
	}
	if n.ValueHeads%n.KeyHeads != 0 {
		v.fail(fault.Malformed("linear_num_value_heads is %d, not a multiple of linear_num_key_heads, %d", n.ValueHeads, n.KeyHeads))
	}
	v.refuseIf(n.KeyDim != n.ValueDim, "keys and values of different widths in the delta net")
	v.set("ssm.conv_kernel", n.Kernel)
	v.set("ssm.state_size", n.KeyDim)
	v.set("ssm.group_count", n.KeyHeads)
	v.set("ssm.time_step_rank", n.ValueHeads)
	v.set("ssm.inner_size", n.ValueHeads*n.ValueDim)
	return n
}

// tiled returns the order of numbers in GGUF files, of which each value head has width after the
// first skip. In a folder the value heads of one key head are neighbours; ggml repeats all key
// heads in turn.
func (n deltaNetJSON) tiled(skip, width int) func(int) int {
	return func(i int) int {
		if i < skip {
			return i
		}
		head := (i - skip) / width
		return skip + (head%n.KeyHeads*(n.ValueHeads/n.KeyHeads)+head/n.KeyHeads)*width + (i-skip)%width
	}
}

// copy copies the delta net of a block.
func (n deltaNetJSON) copy(s scope) {
	s.from += "linear_attn."
	qk, values := 2*n.KeyHeads*n.KeyDim, n.ValueHeads*n.ValueDim
	channels, wide, single := n.tiled(qk, n.ValueDim), n.tiled(0, n.ValueDim), n.tiled(0, 1)
	s.put("attn_qkv.weight", s.take("in_proj_qkv.weight", qk+values, s.Hidden).withRows(channels))
	s.put("attn_gate.weight", s.take("in_proj_z.weight", values, s.Hidden).withRows(wide))
	s.put("ssm_alpha.weight", s.take("in_proj_a.weight", n.ValueHeads, s.Hidden).withRows(single))
	s.put("ssm_beta.weight", s.take("in_proj_b.weight", n.ValueHeads, s.Hidden).withRows(single))
	convolution := s.take("conv1d.weight", qk+values, 1, n.Kernel)
	convolution.Shape = []int{qk + values, n.Kernel}
	s.putF32("ssm_conv1d.weight", convolution.withRows(channels))
	decay := s.take("A_log", n.ValueHeads).mapped(func(x float32) float32 { return -float32(exact.Exp(float64(x))) })
	s.putF32("ssm_a", decay.withColumns(single))
	s.putF32("ssm_dt.bias", s.take("dt_bias", n.ValueHeads).withColumns(single))
	s.normBias = 0 // unlike the family's other norms
	s.norm("ssm_norm", "norm", n.ValueDim)
	s.put("ssm_out.weight", s.take("out_proj.weight", s.Hidden, values).withColumns(wide))
}
