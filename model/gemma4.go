package model

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
)

// gemma4 is Gemma 4. Beyond Gemma 3, its layers with full attention have wider heads, late layers
// may reuse the keys and values of earlier ones, each layer may have an embedding of its own, and
// experts may run beside the MLP. Unlike Gemma 3's, its norms are stored as they are applied.
//
// https://huggingface.co/docs/transformers/model_doc/gemma4
var gemma4 = conversion{
	names:   []string{"gemma4", "gemma4_text", "gemma4_unified", "gemma4_unified_text"},
	classes: []string{"Gemma4ForCausalLM", "Gemma4ForConditionalGeneration", "Gemma4UnifiedForCausalLM", "Gemma4UnifiedForConditionalGeneration"},
	gguf:    "gemma4", kvHeads: 4, headDim: 256, positions: 131072, normEps: 1e-6, ropeTheta: 1e6, tied: true,
	describe: describeGemma4,
}

// gemma4JSON has the members of config.json that only this family has.
type gemma4JSON struct {
	Activation    string  `json:"hidden_activation"`
	Window        int     `json:"sliding_window"`
	Cap           float64 `json:"final_logit_softcapping"`
	Bidirectional string  `json:"use_bidirectional_attention"`
	PerLayer      int     `json:"hidden_size_per_layer_input"`
	PerLayerVocab int     `json:"vocab_size_per_layer_input"`
	KeysAreValues bool    `json:"attention_k_eq_v"` // in layers with full attention
	Shared        int     `json:"num_kv_shared_layers"`
	DoubleWide    bool    `json:"use_double_wide_mlp"` // in layers that share keys and values
	Mixture       bool    `json:"enable_moe_block"`
	ExpertsUsed   int     `json:"top_k_experts"`
	ExpertFFN     int     `json:"expert_intermediate_size"` // an older name

	// The heads of layers with full attention, in the older form and in the newer.
	FullHeadDim int                       `json:"global_head_dim"`
	FullKVHeads int                       `json:"num_global_key_value_heads"`
	Layers      map[string]map[string]int `json:"per_layer_config"`

	Rope *struct {
		Full    ropeJSON `json:"full_attention"`
		Sliding ropeJSON `json:"sliding_attention"`
	} `json:"rope_parameters"`
}

func describeGemma4(v *converter) {
	j := gemma4JSON{Activation: "gelu_pytorch_tanh", Window: 512, PerLayer: 256, PerLayerVocab: 262144, FullHeadDim: 512}
	if strings.HasPrefix(v.json.ModelType, "gemma4_unified") {
		j.Window, j.PerLayer = 1024, 0
	}
	v.read(&j)
	v.refuseIf(j.Activation != "gelu_pytorch_tanh", "hidden_activation %q", j.Activation)
	v.refuseIf(j.Bidirectional == "all", "attention to later tokens (use_bidirectional_attention)")
	v.refuseIf(j.PerLayer > 0 && j.PerLayerVocab != v.Vocab, "a vocab_size_per_layer_input other than vocab_size")
	full := v.fullLayers("sliding_attention", 6)
	full[v.Layers-1] = true // transformers sees to that
	headDim, kvHeads := j.fullHeads(v, full)
	shared, perLayer := v.within("num_kv_shared_layers", j.Shared, 0, v.Layers-1), v.within("hidden_size_per_layer_input", j.PerLayer, 0, maxWidth/v.Layers)
	v.set("attention.key_length", headDim)
	v.set("attention.value_length", headDim)
	v.set("attention.key_length_swa", v.HeadDim)
	v.set("attention.value_length_swa", v.HeadDim)
	v.set("attention.sliding_window", v.within("sliding_window", j.Window, 1, maxWidth))
	v.set("attention.shared_kv_layers", shared)
	v.set("embedding_length_per_layer_input", perLayer)
	v.set("final_logit_softcapping", j.Cap) // also 0, since llama.cpp's default is 30
	j.rotary(v, headDim)

	var experts, expertFFN int
	if j.Mixture {
		experts, expertFFN = v.mixture(0, j.ExpertsUsed), v.within("moe_intermediate_size", cmp.Or(v.json.ExpertFFN, j.ExpertFFN), 1, maxWidth)
		v.set("expert_feed_forward_length", expertFFN)
	}
	sliding, widths, heads := make([]bool, v.Layers), slices.Repeat([]int{v.FFN}, v.Layers), slices.Repeat([]int{v.KVHeads}, v.Layers)
	for b := range v.Layers {
		s, reuses, dim := v.block(b), b >= v.Layers-shared, v.HeadDim
		if sliding[b] = !full[b]; full[b] {
			dim, heads[b] = headDim, kvHeads
		}
		if reuses && j.DoubleWide {
			widths[b] *= 2
		}
		s.norm("attn_norm", "input_layernorm", v.Hidden)
		gemma4Attention(s, dim, heads[b], reuses, full[b] && j.KeysAreValues)
		s.norm("post_attention_norm", "post_attention_layernorm", v.Hidden)
		s.norm("ffn_norm", "pre_feedforward_layernorm", v.Hidden)
		s.mlp("", "mlp", widths[b])
		if j.Mixture {
			gemma4Experts(s, experts, expertFFN)
		}
		s.norm("post_ffw_norm", "post_feedforward_layernorm", v.Hidden)
		if perLayer > 0 {
			s.matrix("inp_gate", "per_layer_input_gate", perLayer, v.Hidden)
			s.matrix("proj", "per_layer_projection", v.Hidden, perLayer)
			s.norm("post_norm", "post_per_layer_input_norm", v.Hidden)
		}
		s.putF32("layer_output_scale.weight", layerScalar(s))
	}
	v.set("attention.sliding_window_pattern", sliding)
	if kvHeads != v.KVHeads {
		v.set("attention.head_count_kv", heads)
	}
	if j.DoubleWide {
		v.set("feed_forward_length", widths)
	}
	s := v.outside()
	s.norm("output_norm", "norm", v.Hidden)
	if perLayer > 0 {
		s.matrix("per_layer_token_embd", "embed_tokens_per_layer", v.Vocab, v.Layers*perLayer)
		s.matrix("per_layer_model_proj", "per_layer_model_projection", v.Layers*perLayer, v.Hidden)
		s.norm("per_layer_proj_norm", "per_layer_projection_norm", perLayer)
	}
}

// layerScalar returns the factor of a block's output. It is a buffer, which tools that save only
// parameters lose. transformers then takes 1.
func layerScalar(s scope) Tensor {
	const name = "layer_scalar"
	if s.stored == nil || s.has(name) {
		return s.take(name, 1)
	}
	const warning = "the checkpoint lacks layer_scalar tensors, so they count as 1, as in transformers: " +
		"if the base model has other values, copy them from there"
	if !slices.Contains(s.lost, warning) {
		s.lost = append(s.lost, warning)
	}
	one := vectorOf([]float32{1})
	one.Name = s.from + name // MLX exports need the tensor
	return one
}

// fullHeads returns the width of a head and the number of KV heads in layers with full attention.
// llama.cpp has one of each for all of them.
func (j *gemma4JSON) fullHeads(v *converter, full []bool) (headDim, kvHeads int) {
	headDim, kvHeads = j.FullHeadDim, v.KVHeads
	if j.KeysAreValues {
		kvHeads = cmp.Or(j.FullKVHeads, kvHeads)
	}
	if j.Layers != nil {
		own := make([]map[string]int, v.Layers)
		for number, members := range j.Layers {
			b, err := strconv.Atoi(number)
			if err != nil || b < 0 || b >= v.Layers {
				v.fail(fault.Malformed("per_layer_config has a layer %q", number))
				continue
			}
			own[b] = members
		}
		last := maps.Clone(own[v.Layers-1])
		for b, members := range own {
			v.refuseIf(full[b] && !maps.Equal(members, last) || !full[b] && len(members) > 0, "layers of one type that differ (per_layer_config)")
		}
		headDim, kvHeads = cmp.Or(last["head_dim"], v.HeadDim), cmp.Or(last["num_key_value_heads"], v.KVHeads)
		delete(last, "head_dim")
		delete(last, "num_key_value_heads")
		v.refuseIf(len(last) > 0, "%v in per_layer_config", slices.Sorted(maps.Keys(last)))
	}
	return v.within("the head dimension of full attention", headDim, 2, maxWidth/v.Heads), v.within("the key-value heads of full attention", kvHeads, 1, v.Heads)
}

// rotary sets the keys of rotary positions. Full attention turns only the first pairs of a head,
// which ggml can express by dividing the other frequencies by a huge number.
func (j *gemma4JSON) rotary(v *converter, headDim int) {
	quarter := 0.25
	full, sliding := ropeJSON{Type: "proportional", Partial: &quarter}, ropeJSON{Type: "default"}
	if j.Rope != nil {
		full, sliding = j.Rope.Full, j.Rope.Sliding
	}
	v.refuseIf(full.kind() != "proportional" || or(full.Factor, 1) != 1, "rope_type %q, or a factor, for full attention", full.kind())
	v.refuseIf(sliding.kind() != "default" || or(sliding.Partial, 1) != 1, "rope_type %q, or a partial_rotary_factor, for sliding attention", sliding.kind())
	v.set("rope.freq_base", or(full.Theta, 1e6))
	v.set("rope.freq_base_swa", or(sliding.Theta, 1e4))
	v.set("rope.dimension_count", headDim)
	v.set("rope.dimension_count_swa", v.HeadDim)
	turned := v.within("the rotated pairs of a head", int(float64(headDim)*or(full.Partial, 1)/2), 0, headDim/2)
	v.put(ropeFreqs, vectorOf(append(slices.Repeat([]float32{1}, turned), slices.Repeat([]float32{1e30}, headDim/2-turned)...)))
}

// gemma4Attention copies the attention of a block. A layer that reuses keys and values needs no
// matrices for them; if the folder has some they stay, as in the files of llama.cpp's converter.
func gemma4Attention(s scope, headDim, kvHeads int, reuses, keysAreValues bool) {
	s.matrix("attn_q", "self_attn.q_proj", s.Heads*headDim, s.Hidden)
	s.norm("attn_q_norm", "self_attn.q_norm", headDim)
	if !reuses || s.has("self_attn.k_proj.weight") {
		s.matrix("attn_k", "self_attn.k_proj", kvHeads*headDim, s.Hidden)
		s.norm("attn_k_norm", "self_attn.k_norm", headDim)
		if !keysAreValues {
			s.matrix("attn_v", "self_attn.v_proj", kvHeads*headDim, s.Hidden)
		}
	}
	s.matrix("attn_output", "self_attn.o_proj", s.Hidden, s.Heads*headDim)
}

// gemma4Experts copies the experts of a block. Gate and up stay one stack.
func gemma4Experts(s scope, count, width int) {
	s.norm("post_ffw_norm_1", "post_feedforward_layernorm_1", s.Hidden)
	s.norm("pre_ffw_norm_2", "pre_feedforward_layernorm_2", s.Hidden)
	s.putF32("ffn_gate_inp.weight", s.take("router.proj.weight", count, s.Hidden))
	s.putF32("ffn_gate_inp.scale", s.take("router.scale", s.Hidden))
	if s.has("experts.0.gate_proj.weight") {
		s.experts("experts", projections, count, width)
	} else {
		s.put("ffn_gate_up_exps.weight", s.take("experts.gate_up_proj", count, 2*width, s.Hidden))
		s.put("ffn_down_exps.weight", s.take("experts.down_proj", count, s.Hidden, width))
	}
	s.putF32("ffn_down_exps.scale", s.take("router.per_expert_scale", count))
	s.norm("post_ffw_norm_2", "post_feedforward_layernorm_2", s.Hidden)
}
