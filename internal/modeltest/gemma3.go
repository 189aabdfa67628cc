package modeltest

import (
	"fmt"
	"math"
	"strings"
)

// gemma3 sets the weights of a model of architecture gemma3_text, under ggml's names.
func (t *Model) gemma3(add func(name string, mean, deviation float64, shape ...int)) {
	in, q, kv := math.Sqrt(1/float64(t.Hidden)), t.Heads*t.HeadDim, t.KVHeads*t.HeadDim
	norm := func(name string, n int) {
		add(name+".weight", 1, 0.2, n)
		for i, w := range t.Weights[name+".weight"] { // exact when 1 is taken away
			t.Weights[name+".weight"][i] = float32(math.Round(float64(w)*1024)) / 1024
		}
	}
	add("token_embd.weight", 0, in, t.Vocab, t.Hidden)
	for l := range t.Layers {
		p := fmt.Sprintf("blk.%d.", l)
		norm(p+"attn_norm", t.Hidden)
		add(p+"attn_q.weight", 0, 2*in, q, t.Hidden)
		add(p+"attn_k.weight", 0, 2*in, kv, t.Hidden)
		add(p+"attn_v.weight", 0, in, kv, t.Hidden)
		add(p+"attn_output.weight", 0, in, t.Hidden, q)
		norm(p+"attn_q_norm", t.HeadDim)
		norm(p+"attn_k_norm", t.HeadDim)
		norm(p+"post_attention_norm", t.Hidden)
		norm(p+"ffn_norm", t.Hidden)
		add(p+"ffn_gate.weight", 0, in, t.FFN, t.Hidden)
		add(p+"ffn_up.weight", 0, in, t.FFN, t.Hidden)
		add(p+"ffn_down.weight", 0, in, t.Hidden, t.FFN)
		norm(p+"post_ffw_norm", t.Hidden)
	}
	norm("output_norm", t.Hidden)
}

// gemma3Config returns the members of config.json that differ from Llama's.
func (t *Model) gemma3Config() map[string]any {
	return map[string]any{
		"architectures": []string{"Gemma3ForCausalLM"}, "model_type": "gemma3_text", "hidden_activation": "gelu_pytorch_tanh",
		"num_hidden_layers": t.Layers, "hidden_size": t.Hidden, "intermediate_size": t.FFN, "vocab_size": t.Vocab,
		"num_attention_heads": t.Heads, "num_key_value_heads": t.KVHeads, "head_dim": t.HeadDim, "query_pre_attn_scalar": t.HeadDim,
		"rms_norm_eps": t.NormEps, "rope_theta": t.Theta, "rope_local_base_freq": LocalTheta, "max_position_embeddings": t.positions(),
		"sliding_window": t.Window, "sliding_window_pattern": WindowEvery, "tie_word_embeddings": true,
	}
}

// What the tiny Gemma has in layers with a sliding window, and which layers have none.
const (
	LocalTheta  = 300.0
	WindowEvery = 2
)

// gemma3Names are the names in Hugging Face folders; the first that fits counts.
var gemma3Names = strings.NewReplacer(
	"blk.", "model.layers.", "post_attention_norm", "post_attention_layernorm", "post_ffw_norm", "post_feedforward_layernorm",
	"attn_norm", "input_layernorm", "attn_q_norm", "self_attn.q_norm", "attn_k_norm", "self_attn.k_norm",
	"attn_q", "self_attn.q_proj", "attn_k", "self_attn.k_proj", "attn_v", "self_attn.v_proj", "attn_output", "self_attn.o_proj",
	"ffn_norm", "pre_feedforward_layernorm", "ffn_gate", "mlp.gate_proj", "ffn_up", "mlp.up_proj", "ffn_down", "mlp.down_proj",
	"token_embd", "model.embed_tokens", "output_norm", "model.norm",
)
