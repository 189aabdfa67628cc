package model

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"slices"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/ordered"
)

// gemma3 has a norm after each branch too, GELU in the gate, embeddings that are scaled, and a
// sliding window with rotary frequencies of its own in most layers. Only its text models are
// supported.
//
// Gemma Team, Gemma 3 Technical Report, arXiv 2503.19786.
var gemma3 = family{
	name: "gemma3_text", class: "Gemma3ForCausalLM", gguf: "gemma3", names: &ggml,
	folder: &folder{
		normBias: 1,
		names: names{
			block: "model.layers.%d.",
			outside: map[string]string{
				ggmlEmbedding: "model.embed_tokens",
				ggmlNorm:      "model.norm",
				ggmlHead:      "lm_head",
			},
			inside: map[string]string{
				"attn_norm":           "input_layernorm",
				"attn_q":              "self_attn.q_proj",
				"attn_k":              "self_attn.k_proj",
				"attn_v":              "self_attn.v_proj",
				"attn_output":         "self_attn.o_proj",
				"attn_q_norm":         "self_attn.q_norm",
				"attn_k_norm":         "self_attn.k_norm",
				"post_attention_norm": "post_attention_layernorm",
				"ffn_norm":            "pre_feedforward_layernorm",
				"ffn_gate":            "mlp.gate_proj",
				"ffn_up":              "mlp.up_proj",
				"ffn_down":            "mlp.down_proj",
				"post_ffw_norm":       "post_feedforward_layernorm",
			},
		},
	},
	parse: parseGemma3,
	json:  gemma3JSON,
	metadata: func(m *ggufMeta, c *Config) {
		*c = gemma3Config(*c)
		c.LocalTheta, c.WindowEvery = m.float("rope.freq_base_swa", localTheta), m.windowEvery(c.Layers, windowEvery)
		c.AttentionScale = c.gemma3Scale()
	},
	keys: func(c Config, set func(key string, value any)) {
		if c.SlidingWindow == 0 {
			return
		}
		usual := c
		usual.WindowEvery = windowEvery
		for b := range c.Layers {
			if c.Window(b) != usual.Window(b) {
				set("attention.sliding_window_pattern", uint32(c.WindowEvery))
				break
			}
		}
		if c.LocalTheta != localTheta {
			set("rope.freq_base_swa", float32(c.LocalTheta))
		}
	},
}

// What llama.cpp takes for granted of the family.
const (
	localTheta  = 10000
	windowEvery = 6
)

// gemma3Scale returns the AttentionScale that llama.cpp gives a model of the family: it knows the
// one of 27B, whose scale is another, by the number of its blocks.
func (c Config) gemma3Scale() float64 {
	if c.Layers != 62 || c.Heads < 1 || c.Hidden < c.Heads {
		return 0
	}
	return 1 / math.Sqrt(float64(c.Hidden/c.Heads))
}

// CheckGGUF returns an error if llama.cpp would compute something else for a GGUF file of the
// model, because it derives the scale of attention from other numbers.
func (c Config) CheckGGUF() error {
	if c.Arch != gemma3.name {
		return nil
	}
	usual := 1 / math.Sqrt(float64(c.HeadDim))
	own, derived := cmp.Or(c.AttentionScale, usual), cmp.Or(c.gemma3Scale(), usual)
	if math.Abs(own-derived) <= 1e-6*own {
		return nil
	}
	return fmt.Errorf("architecture gemma3 of llama.cpp takes the scale of attention from the numbers of blocks and heads; for %d and %d it is %.4g, and the model's is %.4g",
		c.Layers, c.Heads, derived, own)
}

// windowEvery reads which blocks have no sliding window: every block of a number, or a list that
// says for each block whether it has one.
func (m *ggufMeta) windowEvery(layers, def int) int {
	const key = "attention.sliding_window_pattern"
	if !m.g.IsArray(m.prefix + key) {
		return m.uint(key, def)
	}
	list := m.each(key, layers, nil)
	if m.err != nil {
		return def
	}
	every, ok := regular(len(list), func(i int) bool { return list[i] == 0 })
	if !ok {
		m.keep(fault.Unsupported("%s with an irregular pattern", m.prefix+key))
	}
	return every
}

// regular returns the number n for which every nth of the layers is full, and whether there is one.
func regular(layers int, full func(layer int) bool) (every int, ok bool) {
	for every = 1; every <= layers && !full(every-1); every++ {
	}
	for i := range layers {
		if full(i) != ((i+1)%every == 0) {
			return every, false
		}
	}
	return every, true
}

// gemma3Config adds the structure that all models of the family have to the sizes of one.
func gemma3Config(c Config) Config {
	c.Arch, c.QKNorm, c.NormAfter, c.Activation = "gemma3_text", true, true, GELU
	c.EmbeddingScale = math.Sqrt(float64(c.Hidden))
	return c
}

// gemma3Text is the part of config.json that the family has.
type gemma3Text struct {
	Layers     int      `json:"num_hidden_layers"`
	Hidden     int      `json:"hidden_size"`
	Heads      int      `json:"num_attention_heads"`
	KVHeads    int      `json:"num_key_value_heads"`
	HeadDim    *int     `json:"head_dim"`
	FFN        int      `json:"intermediate_size"`
	Vocab      *int     `json:"vocab_size"`
	Positions  *int     `json:"max_position_embeddings"`
	Epsilon    *float64 `json:"rms_norm_eps"`
	Activation *string  `json:"hidden_activation"`
	Tie        *bool    `json:"tie_word_embeddings"`

	Scalar     *float64  `json:"query_pre_attn_scalar"`
	Window     *int      `json:"sliding_window"`
	Every      *int      `json:"sliding_window_pattern"`
	LayerTypes []string  `json:"layer_types"`
	Theta      *float64  `json:"rope_theta"`
	LocalTheta *float64  `json:"rope_local_base_freq"`
	Scaling    *ropeJSON `json:"rope_scaling"`
	Parameters *struct { // of transformers 5
		Full    ropeJSON `json:"full_attention"`
		Sliding ropeJSON `json:"sliding_attention"`
	} `json:"rope_parameters"`

	Bias          bool     `json:"attention_bias"`
	Bidirectional bool     `json:"use_bidirectional_attention"`
	SoftAttention *float64 `json:"attn_logit_softcapping"`
	SoftLogits    *float64 `json:"final_logit_softcapping"`
}

func parseGemma3(data []byte) (Config, error) {
	var j gemma3Text
	if err := json.Unmarshal(data, &j); err != nil {
		return Config{}, fault.Malformed("%v", err)
	}
	switch activation := or(j.Activation, "gelu_pytorch_tanh"); {
	case activation != "gelu_pytorch_tanh":
		return Config{}, fault.Unsupported("hidden_activation %q (want gelu_pytorch_tanh)", activation)
	case j.Bias || j.Bidirectional || j.SoftAttention != nil || j.SoftLogits != nil:
		return Config{}, fault.Unsupported("Gemma 3 with biases, attention in both directions or capped logits")
	}
	full := ropeJSON{Theta: j.Theta}
	if j.Scaling != nil {
		full = *j.Scaling
		full.Theta = j.Theta
	}
	local := or(j.LocalTheta, 10000)
	if p := j.Parameters; p != nil {
		full, local = p.Full, or(p.Sliding.Theta, local)
	}
	c := gemma3Config(Config{
		Layers: j.Layers, Hidden: j.Hidden, Heads: j.Heads, KVHeads: j.KVHeads, HeadDim: or(j.HeadDim, 256), FFN: j.FFN, Vocab: or(j.Vocab, 262208),
		MaxPositions: or(j.Positions, 131072), NormEps: or(j.Epsilon, 1e-6), TieEmbeddings: or(j.Tie, true),
		SlidingWindow: or(j.Window, 4096), RopeTheta: or(full.Theta, 1e6), LocalTheta: local,
	})
	switch full.kind() {
	case "", "default":
	case "linear":
		c.RopeScaling = &RopeScaling{Type: "linear", Factor: or(full.Factor, 0)}
	default:
		return Config{}, fault.Unsupported("rope scaling of type %q (default and linear are supported for Gemma 3)", full.kind())
	}
	if scalar := or(j.Scalar, 256); scalar != float64(c.HeadDim) {
		c.AttentionScale = 1 / math.Sqrt(scalar)
	}
	c.WindowEvery = or(j.Every, 6)
	if j.LayerTypes != nil {
		odd := func(kind string) bool { return kind != "full_attention" && kind != "sliding_attention" }
		var ok bool
		c.WindowEvery, ok = regular(len(j.LayerTypes), func(i int) bool { return j.LayerTypes[i] == "full_attention" })
		if !ok || len(j.LayerTypes) != c.Layers || slices.ContainsFunc(j.LayerTypes, odd) {
			return Config{}, fault.Unsupported("layer_types with an irregular pattern")
		}
	}
	return c, c.check()
}

func gemma3JSON(c Config) (ordered.Object, error) {
	var o ordered.Object
	o.Set("architectures", []string{"Gemma3ForCausalLM"})
	o.Set("model_type", "gemma3_text")
	o.Set("hidden_activation", "gelu_pytorch_tanh")
	c.writeSizes(&o)
	o.Set("tie_word_embeddings", c.TieEmbeddings)
	o.Set("sliding_window", c.SlidingWindow)
	types := make([]string, c.Layers)
	for i := range types {
		types[i] = map[bool]string{true: "full_attention", false: "sliding_attention"}[c.Window(i) == 0]
	}
	o.Set("layer_types", types)
	o.Set("rope_theta", c.RopeTheta)
	o.Set("rope_local_base_freq", c.LocalTheta)
	o.Set("rope_scaling", nil)
	if s := c.RopeScaling; s != nil {
		o.Set("rope_scaling", map[string]any{"rope_type": s.Type, "factor": s.Factor})
	}
	scalar := float64(c.HeadDim)
	if c.AttentionScale != 0 {
		scalar = math.Round(1 / (c.AttentionScale * c.AttentionScale))
	}
	o.Set("query_pre_attn_scalar", scalar)
	return o, nil
}
