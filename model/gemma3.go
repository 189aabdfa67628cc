package model

import (
	"fmt"
	"math"
	"slices"

	"github.com/paretopress/paretopress/internal/ordered"
)

// gemma3 has a norm after each branch too, GELU in the gate, embeddings that are scaled, and a
// sliding window with rotary frequencies of its own in most layers.
//
// Gemma Team, Gemma 3 Technical Report, arXiv 2503.19786.
var gemma3 = family{
	types: []string{"gemma3_text"}, classes: []string{"Gemma3ForCausalLM"}, gguf: "gemma3", units: moduleNames,
	defaults: Config{
		KVHeads: 4, HeadDim: 256, Vocab: 262208, MaxPositions: 131072, NormEps: 1e-6, RopeTheta: 1e6,
		TieEmbeddings: true, QKNorm: true, NormAfter: true, Activation: GELU,
	},
	params: func(p *params) {
		llamaParams(p)
		p.rows([]param{
			{json: "hidden_activation", only: "gelu_pytorch_tanh"},
			{json: "sliding_window", value: &p.SlidingWindow, def: 4096},
			{json: "attention_bias", only: false, optional: true},
			{json: "use_bidirectional_attention", only: false, optional: true},
			{json: "attn_logit_softcapping", only: 0.0, optional: true},
			{json: "final_logit_softcapping", only: 0.0, optional: true},
		})
		p.EmbeddingScale = math.Sqrt(float64(p.Hidden))
		gemma3Windows(p)
		gemma3Rope(p)
		gemma3Scale(p)
	},
	block: denseBlock,
	tensors: normsPlusOne(baseTensors, attentionTensors, mlpTensors("", "mlp"), []tensorRow{
		{gguf: "post_attention_norm", checkpoint: "post_attention_layernorm"},
		{gguf: "ffn_norm", checkpoint: "pre_feedforward_layernorm"},
		{gguf: "post_ffw_norm", checkpoint: "post_feedforward_layernorm"},
	}),
	mlx: &mlxFamily{settings: func(c Config, o *ordered.Object) error {
		o.Set("rope_global_base_freq", c.RopeTheta) // mlx-vlm ignores rope_theta.
		every, ok := period(c.windowed())
		o.Set("sliding_window_pattern", every)
		return c.notInMLX(!ok, "an irregular pattern of sliding windows")
	}},
}

// localTheta is the usual rotary base of Gemma's layers with a sliding window.
const localTheta = 1e4

// gemma3Windows lists which layers have a sliding window: usually all but every sixth.
func gemma3Windows(p *params) {
	switch {
	case p.dir == toGGUF:
		every, ok := period(p.windowed())
		p.notInLlamaCpp(!ok, "an irregular pattern of sliding windows")
		if p.SlidingWindow > 0 && !slices.Equal(p.windowed(), allButEvery(p.Layers, 6)) {
			p.set(windowPatternKey, every)
		}
	case p.dir == fromGGUF && p.file.IsArray(p.name(windowPatternKey)):
		p.windowPattern()
	case p.dir == toJSON || p.has("layer_types"):
		p.row(param{json: "sliding_window_pattern"})
		p.Windowed = p.layerTypes("sliding_attention", p.windowed())
	default:
		p.row(param{json: "sliding_window_pattern", gguf: windowPatternKey, value: &p.WindowEvery, def: 6, ggufDef: 6})
	}
	if every, ok := period(p.Windowed); ok && p.Windowed != nil {
		p.WindowEvery, p.Windowed = every, nil
	}
	p.unsupportedIf(p.dir == fromGGUF && p.Windowed != nil, "%s with an irregular pattern", p.name(windowPatternKey))
}

func gemma3Rope(p *params) {
	p.rows([]param{
		{json: "rope_global_base_freq"}, // mlx-vlm's copy of rope_theta
		{json: "rope_local_base_freq", value: &p.LocalTheta, def: localTheta},
		{gguf: "rope.freq_base_swa", value: &p.LocalTheta, ggufDef: localTheta, optional: true},
	})
	var ropes layerRopes
	if p.dir == fromJSON && p.get("rope_parameters", &ropes) {
		p.readRopeJSON(ropes.Full)
		p.extendPositions()
		p.LocalTheta = or(ropes.Sliding.Theta, p.LocalTheta)
	} else {
		p.ropeScaling()
	}
	if s := p.RopeScaling; s != nil && s.Type == "yarn" && p.dir == toGGUF {
		// llama.cpp would apply the difference to the layers with a sliding window too.
		p.notInLlamaCpp(math.Abs(s.Attention-yarnAttention(s.Factor, 1)) > 1e-4, "YaRN with an attention_factor of its own")
	}
}

// gemma3Scale lists the scale of attention. GGUF files lack it: llama.cpp recognizes the 27B model,
// whose scale does not follow from its head dimension, by its 62 blocks.
func gemma3Scale(p *params) {
	scalar, derived := float64(p.HeadDim), float64(p.HeadDim)
	if p.AttentionScale != 0 {
		scalar = math.Round(1 / (p.AttentionScale * p.AttentionScale))
	}
	if p.Layers == 62 && p.Hidden >= p.Heads {
		derived = float64(p.Hidden / p.Heads)
	}
	p.row(param{json: "query_pre_attn_scalar", value: &scalar, def: 256.0})
	if p.dir == fromGGUF {
		scalar = derived
	}
	if scalar != float64(p.HeadDim) {
		p.AttentionScale = 1 / math.Sqrt(scalar)
	}
	if p.dir == toGGUF && scalar != derived {
		p.fail(fmt.Errorf("architecture gemma3 of llama.cpp takes the scale of attention from the numbers of blocks and heads; "+
			"for %d and %d it is %.4g, and the model's is %.4g", p.Layers, p.Heads, 1/math.Sqrt(derived), 1/math.Sqrt(scalar)))
	}
}
