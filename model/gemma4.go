package model

import (
	"bytes"
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/paretopress/paretopress/internal/ordered"
)

// gemma4 is Gemma 4. Beyond Gemma 3, its layers with full attention have wider heads, late layers
// may reuse the keys and values of earlier ones, each layer may have an embedding of its own, and
// experts may run beside the MLP. Unlike Gemma 3's, its norms are stored as they are applied.
//
// https://huggingface.co/docs/transformers/model_doc/gemma4
var gemma4 = family{
	types:   []string{"gemma4", "gemma4_text", "gemma4_unified", "gemma4_unified_text"},
	classes: []string{"Gemma4ForCausalLM", "Gemma4UnifiedForCausalLM"}, gguf: "gemma4", layerWidths: true, endsInFull: true,
	defaults: Config{
		KVHeads: 4, HeadDim: 256, MaxPositions: 131072, NormEps: 1e-6, RopeTheta: 1e6, SlidingWindow: 512, PerLayerDim: 256,
		TieEmbeddings: true, QKNorm: true, ValueNorm: true, NormAfter: true, LayerScale: true, Activation: GELU, AttentionScale: 1,
	},
	aliases: map[string]string{"num_experts_per_tok": "top_k_experts"},
	params:  gemma4Params, block: gemma4Block, tensors: gemma4Tensors, ropeTensors: true,
	mlx: &mlxFamily{experts: "experts.switch_glu", settings: func(c Config, o *ordered.Object) error {
		return c.notInMLX(o.Get("per_layer_config") != nil, "a different number of key-value heads in layers with full attention")
	}},
}

func gemma4Params(p *params) {
	if bytes.Contains(p.json.Get("model_type"), []byte("unified")) {
		p.SlidingWindow, p.PerLayerDim = 1024, 0
	}
	p.sizes()
	p.headDim()
	p.normEps()
	p.ropeBase()
	p.noBiases()
	p.EmbeddingScale = math.Sqrt(float64(p.Hidden))
	p.row(param{json: "head_dim", gguf: "attention.key_length_swa", value: &p.LocalHeadDim, def: p.HeadDim, min: 2, max: maxWidth})
	p.rows([]param{
		{gguf: "attention.value_length_swa", only: p.LocalHeadDim},
		{json: "hidden_activation", only: "gelu_pytorch_tanh", other: "another activation"},
		{json: "use_bidirectional_attention", only: "vision|", optional: true, other: "attention to later tokens"},
		{json: "sliding_window", gguf: "attention.sliding_window", value: &p.SlidingWindow, min: 1, max: maxWidth},
		{json: "num_kv_shared_layers", gguf: "attention.shared_kv_layers", value: &p.SharedKVLayers, ggufDef: 0, max: p.Layers},
		{json: "hidden_size_per_layer_input", gguf: "embedding_length_per_layer_input", value: &p.PerLayerDim, ggufDef: 0, max: maxWidth / p.Layers},
		{json: "final_logit_softcapping", gguf: "final_logit_softcapping", value: &p.LogitCap, null: 0.0, ggufDef: 30.0},
		{json: "attention_k_eq_v", value: &p.KeysAreValues},
		{json: "vocab_size_per_layer_input"},
	})
	if p.PerLayerDim > 0 || !p.reading() {
		p.row(param{json: "vocab_size_per_layer_input", only: p.Vocab, def: 262144, other: "two sizes of the vocabulary"})
	}
	if p.inJSON() {
		gemma4LayersJSON(p)
	}
	gemma4Rope(p)
	gemma4Mixture(p)
	if !p.inJSON() {
		p.windowPattern()
	}
	if p.dir == fromGGUF {
		full := slices.Index(p.Windowed[:p.Layers-p.SharedKVLayers], false)
		p.KeysAreValues = full >= 0 && !p.hasTensor(ggml.of(full, "attn_v.weight"))
		p.LayerScale = p.hasTensor("layer_output_scale.weight")
	}
	checkGemma4(p)
}

func checkGemma4(p *params) {
	p.unsupportedIf(p.LocalHeadDim > p.HeadDim || p.LocalHeadDim%2 != 0,
		"heads of %d in sliding attention beside heads of %d in full attention", p.LocalHeadDim, p.HeadDim)
	valid := p.LocalTheta > 0 && p.LogitCap >= 0 && p.LogitCap <= math.MaxFloat32
	p.malformedIf(!valid, "the rotary base of sliding attention is %v, and the cap of the logits %v", p.LocalTheta, p.LogitCap)
	own := p.Layers - p.SharedKVLayers
	p.notInLlamaCpp(p.dir == toGGUF && own < 2, "a single layer with keys and values")
	for b := own; b < p.Layers; b++ {
		from := p.keysFrom(b)
		p.malformedIf(from < 0 || p.Width(from).KVHeads != p.Width(b).KVHeads, "layer %d shares keys and values, but no earlier layer has its kind", b)
		// llama.cpp takes for granted that the last two layers with keys are a sliding and a full one.
		assumed := map[bool]int{true: own - 2, false: own - 1}[p.Windowed[b]]
		p.notInLlamaCpp(!p.inJSON() && from != assumed, "layer %d with the keys and values of layer %d", b, from)
	}
}

// gemma4LayersJSON lists the keys of config.json from which the kind and width of each layer follow.
func gemma4LayersJSON(p *params) {
	last := p.Layers - 1
	if p.reading() {
		p.Windowed = allButEvery(p.Layers, 6)
	}
	p.Windowed = p.layerTypes("sliding_attention", p.Windowed)
	p.unsupportedIf(!p.reading() && p.Windowed[last], "a last layer with a sliding window, which transformers gives full attention")
	p.Windowed[last] = false

	ffn, localKV, fullKV := p.Width(0).FFN, p.Width(max(0, slices.Index(p.Windowed, true))).KVHeads, p.Width(last).KVHeads
	double := p.Width(last).FFN != ffn
	p.rows([]param{
		{json: "intermediate_size", value: &ffn},
		{json: "use_double_wide_mlp", value: &double},
		{json: "num_key_value_heads", value: &localKV},
		{json: "global_head_dim", value: &p.HeadDim, def: 512},
		{json: "num_global_key_value_heads"},
	})
	if p.KeysAreValues {
		p.row(param{json: "num_global_key_value_heads", value: &fullKV})
		fullKV = cmp.Or(fullKV, localKV)
	}
	gemma4PerLayerConfig(p, localKV, &fullKV)
	p.malformedIf(p.HeadDim < 2 || p.HeadDim > maxWidth, "the head dimension of full attention is %d", p.HeadDim)
	widths := perLayer(p.Layers, func(b int) Width {
		w := Width{p.Heads, fullKV, ffn}
		if p.Windowed[b] {
			w.KVHeads = localKV
		}
		if double && b >= p.Layers-p.SharedKVLayers {
			w.FFN *= 2
		}
		return w
	})
	p.unsupportedIf(!p.reading() && !slices.Equal(widths, perLayer(p.Layers, p.Width)), "layers of one type with different widths, which transformers lacks")
	p.SetWidths(widths)
}

// gemma4PerLayerConfig lists the newer key for the heads of the layers with full attention. It is
// written only if the older keys cannot express them.
func gemma4PerLayerConfig(p *params, localKV int, fullKV *int) {
	layers := map[int]map[string]int{}
	if !p.reading() {
		p.json.Remove("per_layer_config")
		for b, sliding := range p.Windowed {
			if !sliding && !p.KeysAreValues && *fullKV != localKV {
				layers[b] = map[string]int{"head_dim": p.HeadDim, "num_key_value_heads": *fullKV}
				p.set("per_layer_config", layers)
			}
		}
		return
	}
	if !p.get("per_layer_config", &layers) {
		return
	}
	full := layers[p.Layers-1]
	for b, sliding := range p.Windowed {
		p.notInLlamaCpp(!sliding && !maps.Equal(layers[b], full) || sliding && len(layers[b]) > 0, "layers of one type that differ (per_layer_config)")
	}
	for key := range full {
		p.notInLlamaCpp(key != "head_dim" && key != "num_key_value_heads", "%s in per_layer_config", key)
	}
	p.HeadDim, *fullKV = cmp.Or(full["head_dim"], p.LocalHeadDim), cmp.Or(full["num_key_value_heads"], localKV)
}

// gemma4Rope lists the parameters of rotary positions. Full attention rotates only the first pairs
// of a head, which ggml expresses by dividing the other frequencies by a huge number.
func gemma4Rope(p *params) {
	p.rows([]param{
		{gguf: "rope.freq_base_swa", value: &p.LocalTheta, ggufDef: localTheta},
		{gguf: "rope.dimension_count", only: p.HeadDim},
		{gguf: "rope.dimension_count_swa", only: p.LocalHeadDim},
	})
	pairs := p.HeadDim / 2
	factors := func(rotated int) []float32 {
		return append(slices.Repeat([]float32{1}, rotated), slices.Repeat([]float32{1e30}, pairs-rotated)...)
	}
	switch p.dir {
	case fromGGUF:
		p.ropeScaling()
	case fromJSON:
		var r layerRopes
		if !p.get("rope_parameters", &r) {
			r = layerRopes{ropeJSON{Type: "proportional", Partial: new(0.25)}, ropeJSON{Type: "default"}}
		}
		p.notInLlamaCpp(r.Full.kind() != "proportional" || or(r.Full.Factor, 1) != 1, "rope_type %q, or a factor, for full attention", r.Full.kind())
		p.notInLlamaCpp(r.Sliding.kind() != "default" || or(r.Sliding.Partial, 1) != 1,
			"rope_type %q, or a partial_rotary_factor, for sliding attention", r.Sliding.kind())
		rotated := int(float64(p.HeadDim) * or(r.Full.Partial, 1) / 2)
		p.malformedIf(rotated < 0 || rotated > pairs, "partial_rotary_factor is %v, want 0 to 1", or(r.Full.Partial, 1))
		p.RopeTheta, p.LocalTheta = p.rounded(or(r.Full.Theta, 1e6)), p.rounded(or(r.Sliding.Theta, localTheta))
		p.RopeScaling = &RopeScaling{Type: "factors", Factors: factors(rotated)}
	case toJSON:
		rotated := slices.IndexFunc(p.RopeFactors(), func(x float32) bool { return x != 1 })
		if rotated < 0 {
			rotated = pairs
		}
		p.unsupportedIf(p.RopeScaling != nil && !slices.Equal(p.RopeFactors(), factors(rotated)), "a rope scaling that transformers lacks for Gemma 4")
		p.setRopeParameters(map[string]map[string]any{
			"full_attention":    {"rope_type": "proportional", "rope_theta": pythonFloat(p.RopeTheta), "partial_rotary_factor": rotaryShare(rotated, pairs)},
			"sliding_attention": {"rope_type": "default", "rope_theta": pythonFloat(p.LocalTheta)},
		})
	}
}

func gemma4Mixture(p *params) {
	enabled := p.Experts.Count > 0 || p.hasTensor("ffn_down_exps.weight")
	p.row(param{json: "enable_moe_block", value: &enabled})
	if !enabled {
		p.rows([]param{{json: "num_experts"}, {json: "top_k_experts"}, {json: "moe_intermediate_size"}, {json: "expert_intermediate_size"}})
		return
	}
	if p.dir == fromJSON {
		p.get("expert_intermediate_size", &p.ExpertFFN)              // an older name
		p.FusedExperts = !p.hasTensor(".experts.0.gate_proj.weight") // as in llama.cpp's converter
	}
	p.mixture("num_experts")
}

// PerLayerEmbedding is the unit of Gemma 4 that has an embedding of each token for each block:
// [Vocab x Layers*width], block after block in a row. It is looked up, like the embeddings.
const PerLayerEmbedding = "per_layer_token_embd.weight"

const perLayerProjection = "per_layer_model_proj.weight"

// Indices in [Branch.Tensors] of a branch of KindPerLayer. All blocks share these tensors.
const (
	PerLayerTable      = iota // PerLayerEmbedding
	PerLayerProjection        // [Layers*width, Hidden], of the token's ordinary embedding
	PerLayerNorm              // [width], of a block's part of that projection
)

// Indices in [Branch.Tensors] of experts that run beside an MLP, after [ExpertsRouter].
const (
	ExpertsRouterNorm = iota + 1 // [Hidden]; over √Hidden, the weight of the router's own norm
	ExpertsScales                // [experts], factors of their outputs
)

func gemma4Block(c Config, b int) []Branch {
	all := denseBlock(c, b)
	if n := c.Experts.Count; n > 0 {
		all[1].Beside, all[1].After = c.name(b, "post_ffw_norm_1"), ""
		br := c.experts(b)
		br.Norm, br.Beside = c.name(b, "pre_ffw_norm_2"), c.name(b, "post_ffw_norm_2")
		br.Tensors = append(br.Tensors,
			TensorSpec{c.name(b, "ffn_gate_inp.scale"), []int{c.Hidden}}, TensorSpec{c.name(b, "ffn_down_exps.scale"), []int{n}})
		all = append(all, br)
	}
	if width := c.PerLayerDim; width > 0 {
		br := Branch{Name: c.SubBlock(b, MLP), Block: b, Sub: MLP, Kind: KindPerLayer, After: c.name(b, "post_norm")}
		br.Tensors = []TensorSpec{
			PerLayerTable:      {PerLayerEmbedding, []int{c.Vocab, c.Layers * width}},
			PerLayerProjection: {perLayerProjection, []int{c.Layers * width, c.Hidden}},
			PerLayerNorm:       {"per_layer_proj_norm.weight", []int{width}},
		}
		c.addModule(&br, "inp_gate", Gate, width, c.Hidden)
		c.addModule(&br, "proj", Down, c.Hidden, width)
		all = append(all, br)
	}
	if c.LayerScale {
		all[len(all)-1].Scale = c.name(b, "layer_output_scale")
	}
	return all
}

var gemma4Tensors = slices.Concat(baseTensors,
	[]tensorRow{
		{gguf: "attn_q", checkpoint: "self_attn.q_proj"},
		{gguf: "attn_q_norm", checkpoint: "self_attn.q_norm"},
		{gguf: "attn_k", checkpoint: "self_attn.k_proj"},
		{gguf: "attn_k_norm", checkpoint: "self_attn.k_norm"},
		{gguf: "attn_v", checkpoint: "self_attn.v_proj"},
		{gguf: "attn_output", checkpoint: "self_attn.o_proj"},
		{gguf: "post_attention_norm", checkpoint: "post_attention_layernorm"},
		{gguf: "ffn_norm", checkpoint: "pre_feedforward_layernorm"},
	},
	mlpTensors("", "mlp"),
	[]tensorRow{
		{gguf: "post_ffw_norm_1", checkpoint: "post_feedforward_layernorm_1"},
		{gguf: "pre_ffw_norm_2", checkpoint: "pre_feedforward_layernorm_2"},
		{gguf: "ffn_gate_inp", checkpoint: "router.proj", f32: true},
		{gguf: "ffn_gate_inp.scale", checkpoint: "router.scale"},
	},
	expertTensors("experts"),
	[]tensorRow{
		{gguf: "ffn_down_exps.scale", checkpoint: "router.per_expert_scale"},
		{gguf: "post_ffw_norm_2", checkpoint: "post_feedforward_layernorm_2"},
		{gguf: "post_ffw_norm", checkpoint: "post_feedforward_layernorm"},
		{gguf: "inp_gate", checkpoint: "per_layer_input_gate"},
		{gguf: "proj", checkpoint: "per_layer_projection"},
		{gguf: "post_norm", checkpoint: "post_per_layer_input_norm"},
		{gguf: "layer_output_scale.weight", checkpoint: "layer_scalar", buffer: true},
		{gguf: "per_layer_token_embd", checkpoint: "model.embed_tokens_per_layer"},
		{gguf: "per_layer_model_proj", checkpoint: "model.per_layer_model_projection"},
		{gguf: "per_layer_proj_norm", checkpoint: "model.per_layer_projection_norm"},
	},
)
