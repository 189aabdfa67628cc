package model

import (
	"slices"

	"github.com/paretopress/paretopress/internal/ordered"
)

// museGlimmer is the text model of Muse Glimmer. It normalizes its embeddings, has a norm after each
// branch and a gate on attention, and uses rotary positions only in layers with a sliding window.
//
// https://huggingface.co/docs/transformers/model_doc/muse_glimmer
var museGlimmer = family{
	types:   []string{"muse_glimmer", "muse_glimmer_text"},
	classes: []string{"MuseGlimmerForConditionalGeneration"}, gguf: "muse-glimmer",
	defaults: Config{
		KVHeads: 2, HeadDim: 128, MaxPositions: 131072, NormEps: 1e-5, RopeTheta: 1e4, SlidingWindow: 2048,
		PairedHeads: true, EmbeddingNorm: true, SeparateGate: true, NormAfter: true, NormAfterEps: glimmerAfterEps,
	},
	params: glimmerParams, block: denseBlock, container: &glimmerContainer,
	tensors: slices.Concat(baseTensors[:3], normsPlusOne(baseTensors[3:], attentionTensors, []tensorRow{
		{gguf: "attn_gate", checkpoint: "self_attn.gate_proj"},
		{gguf: "post_attention_norm", checkpoint: "post_attention_layernorm"},
		{gguf: "ffn_norm", checkpoint: "pre_feedforward_layernorm"},
		{gguf: "post_ffw_norm", checkpoint: "post_feedforward_layernorm"},
	}), mlpTensors("", "mlp")), // Only the last norm is stored as it is applied.
	mlx: &mlxFamily{settings: func(_ Config, o *ordered.Object) error {
		*o = nestText(*o, "muse_glimmer")
		return nil
	}},
}

var glimmerContainer = container{
	vllmClass: "MuseGlimmerForCausalLM",
	settings: `{"out_hidden_size": 4, "projector_hidden_size": 4, "vision_config": {"num_hidden_layers": 0, "hidden_size": 4,
		"num_attention_heads": 1, "merge_size": 1, "patch_size": 1, "patch_temporal": 1, "pos_emb_height": 1, "pos_emb_width": 1}}`,
	tensors: func(c Config) []TensorSpec {
		l := tensorList{Config: Config{LayerNorm: true}}
		l.add("model.vision_tower.patch_embedder.patch_embedding.weight", 4, 3)
		l.add("model.vision_tower.patch_embedder.position_embedding_table.weight", 1, 4)
		l.norm("model.vision_tower.ln_pre", 4)
		l.norm("model.vision_tower.ln_post", 4)
		l.add("model.vision_adapter.fc1.weight", 4, 4)
		l.add("model.vision_adapter.fc2.weight", 4, 4)
		l.add("model.vision_projection.weight", c.Hidden, 4)
		return l.all
	},
}

// glimmerAfterEps is the epsilon of the norms after the branches, which is a constant in llama.cpp.
const glimmerAfterEps = float64(float32(1e-8))

func glimmerParams(p *params) {
	p.common()
	p.dense()
	p.noBiases()
	p.wholeRotary()
	multiplier := 1 / p.LogitDivisor
	p.rows([]param{
		{json: "hidden_activation", only: "silu", other: "another activation"},
		{json: "final_logit_softcapping", gguf: "final_logit_softcapping", value: &p.LogitCap, def: 20.0, ggufDef: 30.0},
		{json: "output_multiplier", gguf: "logit_scale", value: &multiplier, def: 0.19611613513818404},
		{json: "sliding_window", gguf: "attention.sliding_window", value: &p.SlidingWindow, min: 1, max: maxWidth},
		{json: "qk_scale_factor", value: &p.QueryNormScale, def: 3.87},
		{json: "post_norm_eps", value: &p.NormAfterEps},
		{gguf: "rope.freq_base_swa", only: p.RopeTheta, optional: true},
	})
	p.LogitDivisor = 1 / multiplier
	if p.dir == fromGGUF { // checkTensors compares the other weights of these norms with this one.
		p.QueryNormScale = float64(p.vector("blk.0.attn_q_norm.weight")[0])
	}
	p.malformedIf(!positive(p.LogitCap) || !positive(multiplier) || !positive(p.QueryNormScale) || !positive(p.NormAfterEps),
		"final_logit_softcapping, output_multiplier, qk_scale_factor and post_norm_eps are %g, %g, %g and %g, want positive numbers",
		float32(p.LogitCap), float32(multiplier), float32(p.QueryNormScale), float32(p.NormAfterEps))
	p.notInLlamaCpp(p.dir == toGGUF && p.NormAfterEps != glimmerAfterEps, "a post_norm_eps other than 1e-8")
	p.notInLlamaCpp(p.dir == toGGUF && p.TieEmbeddings, "tie_word_embeddings")
	p.unsupportedIf(p.RopeScaling != nil, "rope scaling in architecture %s", p.Arch)
	if p.inJSON() {
		glimmerLayersJSON(p)
	} else {
		glimmerLayersGGUF(p)
	}
}

// glimmerLayersJSON lists which layers have a window and rotary positions. By default every fourth
// layer has neither, counting from the last one.
func glimmerLayersJSON(p *params) {
	if p.reading() {
		p.Unrotated = perLayer(p.Layers, func(b int) bool { return (p.Layers-1-b)%4 == 0 })
		p.Windowed = perLayer(p.Layers, p.Rotates)
	}
	p.Windowed = p.layerTypes("sliding_attention", p.Windowed)
	thetas := perLayer(p.Layers, func(b int) float64 { return map[bool]float64{true: p.RopeTheta}[p.Rotates(b)] })
	p.row(param{json: "layer_rope_theta", value: &thetas})
	p.malformedIf(len(thetas) != p.Layers, "layer_rope_theta has %d entries for %d layers", len(thetas), p.Layers)
	p.Unrotated = perLayer(p.Layers, func(b int) bool {
		p.notInLlamaCpp(thetas[b] != 0 && p.rounded(thetas[b]) != p.RopeTheta, "a layer_rope_theta other than 0 and rope_theta")
		return thetas[b] == 0
	})
}

// glimmerLayersGGUF lists the layers with a window, which are the ones that llama.cpp rotates. The
// first published files have the period of the pattern instead of a list.
func glimmerLayersGGUF(p *params) {
	if p.reading() && !p.file.IsArray(p.name(windowPatternKey)) {
		every := 0
		p.row(param{gguf: windowPatternKey, value: &every, ggufDef: 4, min: 1, max: maxLayers})
		p.Windowed = allButEvery(p.Layers, every)
	} else {
		p.windowPattern()
	}
	full := perLayer(p.Layers, func(b int) bool { return p.Window(b) == 0 })
	p.notInLlamaCpp(!p.reading() && !slices.Equal(p.Unrotated, full), "a layer_rope_theta that does not follow layer_types")
	p.Unrotated = full
}
