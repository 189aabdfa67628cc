package model

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/ordered"
)

// mlxSettings returns the config.json for mlx-lm. It spells out what the source leaves to the
// defaults of transformers, since mlx-lm has other defaults or none, and it has the names of
// transformers 4, since many of mlx-lm's models ignore the newer ones.
func (c *Checkpoint) mlxSettings(f mlxFamily) (o ordered.Object, err error) {
	data, err := c.ReadFile("config.json")
	if err == nil {
		o, err = ordered.Parse(data)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, key := range []string{"quantization", "quantization_config", "compression_config"} {
		o.Remove(key)
	}
	if v := c.converted; v != nil {
		v.writeSizes(&o)
		if v.json.FFN == 0 && f.prefix != "" { // mlx-lm does not ask for it
			o.Remove("intermediate_size")
		}
		o.Set("model_type", v.family.names[0])
		o.Set("tie_word_embeddings", c.config.TieEmbeddings)
	} else {
		own, err := c.config.JSON()
		if err != nil {
			return nil, err
		}
		for _, m := range own {
			o.Set(m.Key, m.Value)
		}
		o.Remove("rope_parameters")
	}
	if f.settings != nil {
		err = f.settings(c, &o)
	}
	s := c.config.RopeScaling
	if c.converted != nil {
		s = c.converted.RopeScaling
	}
	own := s != nil && s.Type == "yarn" && (s.Fractional || math.Abs(s.Attention-1-0.1*math.Log(s.Factor)) > 1e-4)
	return o, errors.Join(err, notInMLX(c, own, "YaRN with an attention_factor of its own or without truncate"))
}

// notInMLX refuses a model that has something which mlx-lm lacks.
func notInMLX(c *Checkpoint, has bool, what string) error {
	if !has {
		return nil
	}
	return fault.Unsupported("%s, which mlx-lm does not implement in architecture %s", what, c.config.Arch)
}

func mlxQwen(c *Checkpoint, _ *ordered.Object) error {
	return errors.Join(notInMLX(c, c.config.SlidingWindow > 0, "a sliding window"), notInMLX(c, c.config.OutBias, "attention_bias"))
}

func mlxGemma3(c *Checkpoint, o *ordered.Object) error {
	o.Set("rope_global_base_freq", c.config.RopeTheta) // mlx-vlm ignores rope_theta
	o.Set("sliding_window_pattern", c.config.WindowEvery)
	if c.config.SlidingWindow == 0 {
		o.Set("sliding_window_pattern", 1)
	}
	return nil
}

func mlxGPT2(c *Checkpoint, o *ordered.Object) error {
	o.Set("n_ctx", c.config.MaxPositions)
	return errors.Join(notInMLX(c, c.config.FFN != 4*c.config.Hidden, "n_inner"), notInMLX(c, !c.config.TieEmbeddings, "an untied output head"))
}

// spell sets members of config.json to the values of keys of the GGUF file, where it has them. The
// pairs are a member and its key.
func (v *converter) spell(o *ordered.Object, pairs ...string) {
	for pair := range slices.Chunk(pairs, 2) {
		value, ok := v.keys[pair[1]]
		if x, float := value.(float64); float {
			value = pythonFloat(x)
		}
		if ok {
			o.Set(pair[0], value)
		}
	}
}

// pythonFloat returns a JSON value that Python reads as a float. transformers, which loads the
// tokenizer, refuses 30 where it expects 30.0.
func pythonFloat(x float64) any {
	if x == math.Trunc(x) {
		return json.Number(fmt.Sprintf("%.1f", x))
	}
	return x
}

// mlxMixture sets the members that the older mixtures share. count names the number of experts.
func mlxMixture(c *Checkpoint, o *ordered.Object, count string) error {
	v := c.converted
	scaling, err := v.ropeJSON()
	err = errors.Join(err, notInMLX(c, scaling != nil && v.family != &graniteMoE, "rope_scaling"))
	o.Remove("rope_parameters")
	o.Set("rope_scaling", scaling)
	v.spell(o, "rope_theta", "rope.freq_base", count, "expert_count", "num_experts_per_tok", "expert_used_count", "moe_intermediate_size", "expert_feed_forward_length")
	return err
}

func mlxGranite(c *Checkpoint, o *ordered.Object) error {
	o.Set("attention_bias", false)
	c.converted.spell(o, "attention_multiplier", "attention.scale", "embedding_multiplier", "embedding_scale", "residual_multiplier", "residual_scale", "logits_scaling", "logit_scale")
	// mlx-vlm 0.8.6 applies embedding_multiplier to the prompt but not to generated tokens. Only RMS
	// norms read the residual stream, so dividing all of it by the multiplier gives an equal model.
	if s, _ := c.config.Structure(); s.EmbeddingScale > 0 && s.EmbeddingScale != 1 {
		o.Set("embedding_multiplier", pythonFloat(1))
		o.Set("residual_multiplier", pythonFloat(cmp.Or(s.ResidualScale, 1)/s.EmbeddingScale))
		o.Set("rms_norm_eps", s.NormEps/(s.EmbeddingScale*s.EmbeddingScale))
	}
	return mlxMixtral(c, o)
}

func mlxMixtral(c *Checkpoint, o *ordered.Object) error {
	v := c.converted
	return errors.Join(mlxMixture(c, o, "num_local_experts"), notInMLX(c, v.HeadDim*v.Heads != v.Hidden, "head_dim"))
}

func mlxQwen3MoE(c *Checkpoint, o *ordered.Object) error {
	o.Set("decoder_sparse_step", 1)
	o.Set("mlp_only_layers", []int{})
	return mlxMixture(c, o, "num_experts")
}

func mlxQwen35(c *Checkpoint, o *ordered.Object) error {
	v := c.converted
	v.spell(o, "num_experts", "expert_count", "num_experts_per_tok", "expert_used_count", "moe_intermediate_size", "expert_feed_forward_length",
		"shared_expert_intermediate_size", "expert_shared_feed_forward_length", "linear_conv_kernel_dim", "ssm.conv_kernel",
		"linear_key_head_dim", "ssm.state_size", "linear_value_head_dim", "ssm.state_size", "linear_num_key_heads", "ssm.group_count", "linear_num_value_heads", "ssm.time_step_rank")
	o.Remove("mtp_num_hidden_layers")
	rope, err := ordered.Parse(o.Get("rope_parameters"))
	if err != nil {
		rope, _ = ordered.Parse(o.Get("rope_scaling")) // or there is none
	}
	rope.Set("rope_theta", v.RopeTheta)
	rope.Set("partial_rotary_factor", v.json.rotated(0.25))
	if rope.Get("mrope_section") == nil { // mlx-vlm requires it, although it has no effect on text
		pairs := int(float64(v.HeadDim)*v.json.rotated(0.25)) / 2
		rope.Set("mrope_section", []int{(pairs + 2) / 3, (pairs + 1) / 3, pairs / 3})
	}
	if rope.Get("rope_type") == nil && rope.Get("type") == nil {
		rope.Set("rope_type", "default")
	}
	o.Remove("rope_scaling")
	o.Set("rope_parameters", rope)
	recurrent := v.keys["attention.recurrent_layers"].([]bool)
	interval, ok := regular(v.Layers, func(b int) bool { return !recurrent[b] })
	o.Set("full_attention_interval", interval)
	*o = nestText(*o, v.family.names[0])
	return notInMLX(c, !ok || interval > v.Layers, "layer_types without full attention at regular intervals")
}

// nestText moves the settings of a text model into text_config, as a multimodal checkpoint has them.
// mlx-lm reads both forms of Qwen3.5's config.json, but mlx-vlm only this one.
func nestText(text ordered.Object, modelType string) (outer ordered.Object) {
	for _, m := range slices.Clone(text) {
		switch m.Key {
		case "architectures", "dtype", "torch_dtype":
			outer.Set(m.Key, m.Value)
			text.Remove(m.Key)
		case "model_type", "tie_word_embeddings", "vocab_size", "bos_token_id", "eos_token_id", "pad_token_id":
			outer.Set(m.Key, m.Value)
		}
	}
	text.Set("model_type", modelType+"_text")
	outer.Set("text_config", text)
	return outer
}

func mlxGemma4(c *Checkpoint, o *ordered.Object) error {
	v := c.converted
	o.Set("model_type", "gemma4_text")
	o.Set("architectures", v.family.classes[:1])
	v.spell(o, "global_head_dim", "attention.key_length", "sliding_window", "attention.sliding_window", "num_kv_shared_layers", "attention.shared_kv_layers",
		"hidden_size_per_layer_input", "embedding_length_per_layer_input", "final_logit_softcapping", "final_logit_softcapping", "moe_intermediate_size", "expert_feed_forward_length")
	if string(o.Get("final_logit_softcapping")) == "0.0" {
		o.Set("final_logit_softcapping", nil)
	}
	o.Set("vocab_size_per_layer_input", v.Vocab)
	o.Set("use_double_wide_mlp", string(o.Get("use_double_wide_mlp")) == "true")
	var types []string
	for _, sliding := range v.keys["attention.sliding_window_pattern"].([]bool) {
		types = append(types, map[bool]string{true: "sliding_attention", false: "full_attention"}[sliding])
	}
	o.Set("layer_types", types)
	o.Remove("per_layer_config")
	heads, differ := v.keys["attention.head_count_kv"].([]int)
	if differ {
		o.Set("num_global_key_value_heads", heads[v.Layers-1])
	}
	return notInMLX(c, differ && string(o.Get("attention_k_eq_v")) != "true", "a different number of key-value heads in layers with full attention")
}
