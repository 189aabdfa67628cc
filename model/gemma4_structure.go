package model

import (
	"math"

	"github.com/paretopress/paretopress/internal/fault"
)

// PerLayerEmbedding is the unit of Gemma 4 that has an embedding of each token for each block:
// [Vocab x Layers*width], block after block in a row. It is looked up, like the embeddings.
const PerLayerEmbedding = "per_layer_token_embd.weight"

// Indices in [Branch.Tensors] of a branch of KindPerLayer. All blocks share these tensors.
const (
	PerLayerTable      = iota // PerLayerEmbedding
	PerLayerProjection        // [Layers*width, Hidden], of the token's ordinary embedding
	PerLayerNorm              // [width], of a block's part of that projection
)

// gemma4Structure reads the structure of a GGUF file of Gemma 4. c is its listing.
func gemma4Structure(m *ggufMeta, c Config, tensors map[string]Tensor) (_ Config, ok bool) {
	if c.Layers < 1 {
		return c, false
	}
	c.QKNorm, c.ValueNorm, c.NormAfter, c.Activation = true, true, true, GELU
	c.EmbeddingScale, c.AttentionScale = math.Sqrt(float64(c.Hidden)), 1
	c.NormEps, c.LogitCap = m.float("attention.layer_norm_rms_epsilon", -1), m.float("final_logit_softcapping", 30)
	c.RopeTheta, c.LocalTheta = m.float("rope.freq_base", 1e4), m.float("rope.freq_base_swa", localTheta)
	c.HeadDim, c.LocalHeadDim = m.headDim(""), m.headDim("_swa")
	c.SlidingWindow, c.MaxPositions = m.uint("attention.sliding_window", -1), m.uint("context_length", -1)
	heads, kvHeads := m.each("attention.head_count", c.Layers, nil), m.each("attention.head_count_kv", c.Layers, nil)
	channels, sliding := m.each("feed_forward_length", c.Layers, nil), m.each("attention.sliding_window_pattern", c.Layers, nil)
	own, perLayer := c.Layers-m.uint("attention.shared_kv_layers", 0), m.uint("embedding_length_per_layer_input", 0)
	var err error
	c.RopeScaling, err = ggufScaling("none", 0, tensors)
	if m.uint("block_count", -1) != c.Layers || m.uint("embedding_length", -1) != c.Hidden || err != nil || m.err != nil || m.checkKeys() != nil ||
		!m.g.IsArray(m.prefix+"attention.sliding_window_pattern") || own < 1 || c.SlidingWindow < 1 || c.LocalHeadDim > c.HeadDim ||
		!(c.LocalTheta > 0) || !(c.LogitCap >= 0 && c.LogitCap <= math.MaxFloat32) {
		return c, false
	}
	widths := make([]Width, c.Layers)
	for b := range widths {
		c.Windowed, widths[b] = append(c.Windowed, sliding[b] != 0), Width{heads[b], kvHeads[b], channels[b]}
	}
	if c.SetWidths(widths); c.check() != nil || c.Experts.Count > 0 && len(c.ExpertOutputs()) != c.Layers {
		return c, false
	}
	has := func(b int, part string) bool { _, ok := tensors[c.name(b, part)+weightSuffix]; return ok }
	var all []Branch
	for b := range c.Layers {
		attention := c.gemma4Attention(b, b < own, has(b, "attn_v"))
		if b >= own { // llama.cpp takes for granted that the last two layers with keys are one of each kind
			from := own - 1
			if c.Windowed[b] {
				from--
			}
			if from < 0 || c.Windowed[from] != c.Windowed[b] || widths[from].KVHeads != widths[b].KVHeads {
				return c, false
			}
			attention.KeysFrom = c.SubBlock(from, Attention)
		}
		all = append(append(all, attention), c.gemma4MLPs(b, has(b, "ffn_gate_up_exps"))...)
		if perLayer > 0 {
			all = append(all, c.perLayerBranch(b, perLayer))
		}
		if has(b, "layer_output_scale") {
			all[len(all)-1].Scale = c.name(b, "layer_output_scale")
		}
	}
	c.listed.branches = all
	return c, true
}

// headDim reads the width of the heads in layers of a kind, whose keys end in a suffix.
func (m *ggufMeta) headDim(suffix string) int {
	d := m.uint("attention.key_length"+suffix, -1)
	if d < 2 || d%2 != 0 || m.uint("attention.value_length"+suffix, d) != d || m.uint("rope.dimension_count"+suffix, d) != d {
		m.keep(fault.Unsupported("heads of keys, values and rotary positions that differ"))
	}
	return d
}

// gemma4Attention describes the attention of a block. Without a module of values, the output of the
// module of keys serves for both.
func (c Config) gemma4Attention(b int, keys, values bool) Branch {
	br := Branch{
		Name: c.SubBlock(b, Attention), Block: b, Sub: Attention,
		Norm: c.name(b, ggmlNorms[Attention]), After: c.name(b, ggmlAfter[Attention]), QNorm: c.name(b, "attn_q_norm"),
	}
	if keys {
		br.KNorm = c.name(b, "attn_k_norm")
	}
	c.HeadDim = c.HeadDimOf(b)
	for _, role := range Attention.Roles() {
		if role == Q || role == O || keys && (role == K || values) {
			rows, cols := c.Shape(role, c.Width(b))
			c.addModule(&br, ggmlRoles[role], role, rows, cols)
		}
	}
	return br
}

// gemma4MLPs describes the MLP of a block and the experts beside it, if there are any. fused says
// whether their gate and up are one stack.
func (c Config) gemma4MLPs(b int, fused bool) []Branch {
	mlp := Branch{Name: c.SubBlock(b, MLP), Block: b, Sub: MLP, Norm: c.name(b, ggmlNorms[MLP]), After: c.name(b, ggmlAfter[MLP])}
	for _, role := range MLP.Roles() {
		rows, cols := c.Shape(role, c.Width(b))
		c.addModule(&mlp, ggmlRoles[role], role, rows, cols)
	}
	n := c.Experts.Count
	if n == 0 {
		return []Branch{mlp}
	}
	experts := Branch{
		Name: c.name(b, "experts"), Block: b, Sub: MLP, Kind: KindExperts,
		Norm: c.name(b, "pre_ffw_norm_2"), Beside: c.name(b, "post_ffw_norm_2"), After: mlp.After,
		Tensors: []TensorSpec{
			ExpertsRouter:     {c.name(b, "ffn_gate_inp.weight"), []int{n, c.Hidden}},
			ExpertsRouterNorm: {c.name(b, "ffn_gate_inp.scale"), []int{c.Hidden}},
			ExpertsScales:     {c.name(b, "ffn_down_exps.scale"), []int{n}},
		},
	}
	mlp.Beside, mlp.After = c.name(b, "post_ffw_norm_1"), ""
	width := c.ExpertOutputs()[0].Cols
	if fused {
		c.addModule(&experts, "ffn_gate_up_exps", "gate_up_proj", n*2*width, c.Hidden).Count = n
	} else {
		c.addModule(&experts, "ffn_gate_exps", Gate, n*width, c.Hidden).Count = n
		c.addModule(&experts, "ffn_up_exps", Up, n*width, c.Hidden).Count = n
	}
	c.addModule(&experts, "ffn_down_exps", Down, n*c.Hidden, width).Count = n
	return []Branch{mlp, experts}
}

// perLayerBranch describes the branch that brings in a token's embedding for a block.
func (c Config) perLayerBranch(b, width int) Branch {
	br := Branch{
		Name: c.name(b, "per_layer"), Block: b, Sub: MLP, Kind: KindPerLayer, After: c.name(b, "post_norm"),
		Tensors: []TensorSpec{
			PerLayerTable:      {PerLayerEmbedding, []int{c.Vocab, c.Layers * width}},
			PerLayerProjection: {"per_layer_model_proj.weight", []int{c.Layers * width, c.Hidden}},
			PerLayerNorm:       {"per_layer_proj_norm.weight", []int{width}},
		},
	}
	c.addModule(&br, "inp_gate", Gate, width, c.Hidden)
	c.addModule(&br, "proj", Down, c.Hidden, width)
	return br
}
