package main

import (
	"fmt"
	"slices"
)

// qwens are the shapes of the blocks of two models in the family of Qwen3.5.
var qwens = map[string]model{
	"qwen3.6-35b-a3b": {hidden: 2048, ffn: 512, heads: 16, kvHeads: 2, valueHeads: 32, experts: 256},
	"qwen3.8-27b":     {hidden: 5120, ffn: 17408, heads: 24, kvHeads: 4, valueHeads: 48},
}

// What all sizes of the family share.
const (
	qwenHeadDim = 256
	netHeadDim  = 128
	netKeyHeads = 16
	netKernel   = 4
	expertsUsed = 8
)

func (m model) qwenJSON() []byte {
	own := fmt.Sprintf(`"model_type": "qwen3_5_text", "intermediate_size": %d`, m.ffn)
	if m.experts > 0 {
		own = fmt.Sprintf(`"model_type": "qwen3_5_moe_text", "num_experts": %d, "num_experts_per_tok": %d, "moe_intermediate_size": %[3]d, "shared_expert_intermediate_size": %[3]d`,
			m.experts, expertsUsed, m.ffn)
	}
	return fmt.Appendf(nil, `{%s, "num_hidden_layers": %d, "hidden_size": %d, "vocab_size": %d, "num_attention_heads": %d, "num_key_value_heads": %d, "head_dim": %d,
 "linear_num_key_heads": %d, "linear_num_value_heads": %d, "linear_key_head_dim": %[10]d, "linear_value_head_dim": %[10]d, "linear_conv_kernel_dim": %d}`,
		own, m.layers, m.hidden, m.vocab, m.heads, m.kvHeads, qwenHeadDim, netKeyHeads, m.valueHeads, netHeadDim, netKernel)
}

// qwenLayer returns the tensors of layer l, whose names begin with p, but for its two norms.
func (m model) qwenLayer(p string, l int) []tensor {
	values, net := m.valueHeads*netHeadDim, p+"linear_attn."
	channels := 2*netKeyHeads*netHeadDim + values
	mixer := []tensor{
		of(net+"in_proj_qkv.weight", channels, m.hidden), of(net+"in_proj_z.weight", values, m.hidden),
		of(net+"in_proj_a.weight", m.valueHeads, m.hidden), of(net+"in_proj_b.weight", m.valueHeads, m.hidden),
		of(net+"conv1d.weight", channels, 1, netKernel), of(net+"A_log", m.valueHeads), of(net+"dt_bias", m.valueHeads),
		of(net+"norm.weight", netHeadDim), of(net+"out_proj.weight", m.hidden, values),
	}
	if l%4 == 3 {
		mixer = append(m.attention(p, qwenHeadDim, 2), of(p+"self_attn.q_norm.weight", qwenHeadDim), of(p+"self_attn.k_norm.weight", qwenHeadDim))
	}
	if m.experts == 0 {
		return append(mixer, m.mlp(p+"mlp.")...)
	}
	return slices.Concat(mixer, m.mlp(p+"mlp.shared_expert."), []tensor{
		of(p+"mlp.gate.weight", m.experts, m.hidden), of(p+"mlp.shared_expert_gate.weight", 1, m.hidden),
		of(p+"mlp.experts.gate_up_proj", m.experts, 2*m.ffn, m.hidden), of(p+"mlp.experts.down_proj", m.experts, m.hidden, m.ffn),
	})
}
