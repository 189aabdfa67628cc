package model

import (
	"cmp"
	"fmt"
	"slices"
)

// ownKeys begins the GGUF keys of this program, which runtimes ignore.
const ownKeys = "paretopress."

// common lists the parameters that every family with RMS norms and rotary positions has.
func (p *params) common() {
	p.sizes()
	p.headDim()
	p.normEps()
	p.ropeBase()
	p.ropeScaling()
}

// sizes lists the numbers that the shapes of the tensors follow from, and the activation.
func (p *params) sizes() {
	if p.Activation == SiLU {
		p.row(param{json: "hidden_act", only: "silu"})
	}
	p.rows([]param{
		{json: "num_hidden_layers", gguf: "block_count", value: &p.Layers, min: 1, max: maxLayers},
		{json: "max_position_embeddings", gguf: "context_length", value: &p.MaxPositions},
		{json: "hidden_size", gguf: "embedding_length", value: &p.Hidden, min: 1, max: maxWidth},
		{json: "vocab_size", value: &p.Vocab},
		{json: "tie_word_embeddings", value: &p.TieEmbeddings},
		{json: "intermediate_size", value: &p.FFN, optional: true},
		{json: "num_attention_heads", value: &p.Heads, min: 1, max: maxWidth},
	})
	p.row(param{json: "num_key_value_heads", value: &p.KVHeads, def: cmp.Or(p.KVHeads, p.Heads), null: p.Heads})
	if p.dir == fromGGUF {
		embedding, ok := p.tensors[ggmlEmbedding+weightSuffix]
		p.malformedIf(!ok, "tensor token_embd.weight is missing")
		p.Vocab, p.TieEmbeddings = embedding.Rows(), p.tensors[ggmlHead+weightSuffix].Name == ""
	}
	if !p.inJSON() {
		p.ggufWidths()
	}
}

// ggufWidths lists the heads and the MLP width, which a GGUF file may give for each layer.
func (p *params) ggufWidths() {
	p.Layers = max(p.Layers, 1) // WriteGGUF accepts an incomplete configuration.
	widths := perLayer(p.Layers, p.Width)
	if p.FFN > 0 || p.has("feed_forward_length") || p.Experts.Count == 0 { // An MoE model need not have it.
		p.eachLayer("feed_forward_length", func(b int) *int { return &widths[b].FFN })
	}
	p.eachLayer("attention.head_count", func(b int) *int { return &widths[b].Heads })
	kvHeads := "attention.head_count_kv"
	if p.reading() && !p.has(kvHeads) {
		kvHeads = "attention.head_count"
	}
	p.eachLayer(kvHeads, func(b int) *int { return &widths[b].KVHeads })
	if !p.reading() {
		return
	}
	p.Heads, p.KVHeads, p.FFN = 0, 0, 0
	p.SetWidths(widths)
	p.malformedIf(p.Heads < 1, "number of attention heads is %d", p.Heads)
	p.HeadDim = p.Hidden / cmp.Or(widths[0].Heads, p.Heads) // llama.cpp's default
	if p.prefix == GGUFDeci+"." {
		p.findAbsent(widths)
		return
	}
	p.unsupportedIf(p.Widths != nil && !p.of.layerWidths, "layers of different widths in architecture %s", p.of.gguf)
}

// eachLayer reads or writes a GGUF key that has one number for all layers, or a list.
func (p *params) eachLayer(key string, number func(layer int) *int) {
	list := perLayer(p.Layers, func(b int) int { return *number(b) })
	isList := slices.Min(list) != slices.Max(list)
	if p.reading() {
		isList = p.file.IsArray(p.name(key))
	}
	if isList {
		p.row(param{gguf: key, value: &list})
	} else {
		p.row(param{gguf: key, value: &list[0]})
		list = slices.Repeat(list[:1], p.Layers)
	}
	p.malformedIf(len(list) != p.Layers || slices.Min(list) < 0,
		"%s has %d numbers for %d layers, or one below 0", p.name(key), len(list), p.Layers)
	for b, n := range list {
		*number(b) = n
	}
}

// perLayer returns a value for each of n layers.
func perLayer[T any](n int, value func(layer int) T) []T {
	list := make([]T, n)
	for b := range list {
		list[b] = value(b)
	}
	return list
}

func (p *params) headDim() {
	ratio := p.Hidden / max(p.Heads, 1)
	p.row(param{
		json: "head_dim", gguf: "attention.key_length", value: &p.HeadDim,
		def: cmp.Or(p.HeadDim, ratio), null: ratio, ggufDef: p.HeadDim, min: 1, max: maxWidth,
	})
	p.row(param{gguf: "attention.value_length", only: p.HeadDim})
}

func (p *params) normEps() {
	p.row(param{json: "rms_norm_eps", gguf: "attention.layer_norm_rms_epsilon", value: &p.NormEps})
}

// vocabKey writes the size of the vocabulary, which llama.cpp's converter repeats for some families.
func (p *params) vocabKey() {
	if p.dir == toGGUF {
		p.set("vocab_size", p.Vocab)
	}
}

func (p *params) sorted() {
	p.rows([]param{
		{json: "sorted_mlps", gguf: ownKeys + "sorted_mlps", value: &p.SortedMLPs, optional: true},
		{json: "sorted_heads", gguf: ownKeys + "sorted_heads", value: &p.SortedHeads, optional: true},
	})
}

// attentionBias lists the key that gives a bias to all four matrices of attention.
func (p *params) attentionBias() {
	p.row(param{json: "attention_bias", value: &p.OutBias})
	if p.dir == fromJSON {
		p.QKVBias = p.OutBias
	}
	p.findBiases()
	p.unsupportedIf(p.dir == toJSON && p.QKVBias != p.OutBias,
		"attention with a bias on only some of its projections, which %s of transformers lacks", p.of.classes[0])
}

// findBiases looks for biases in the first attention of a GGUF file, which has no key for them.
func (p *params) findBiases() {
	if p.dir != fromGGUF {
		return
	}
	first := slices.Index(perLayer(p.Layers, func(b int) bool { return p.Has(b, Attention) }), true)
	has := func(part string) bool { return p.hasTensor(ggml.of(first, part) + biasSuffix) }
	p.QKVBias = p.QKVBias || has("attn_q") || has(fusedQKV)
	p.OutBias = has("attn_output")
}

// noBiases refuses biases in a family for which llama.cpp has none.
func (p *params) noBiases() {
	p.rows([]param{{json: "attention_bias", only: false, optional: true}, {json: "mlp_bias", only: false, optional: true}})
}

// dense refuses experts in a family that has none.
func (p *params) dense() {
	for _, key := range []string{"num_experts", "num_local_experts", "expert_count"} {
		n := 0
		p.unsupportedIf(p.reading() && p.get(key, &n) && n > 0, "mixture of experts (%s is %d)", p.name(key), n)
	}
}

// layerTypes reads or writes layer_types in config.json. is marks the layers of the type other, and
// the rest have full attention. The result is what config.json says, or else is.
func (p *params) layerTypes(other string, is []bool) []bool {
	names := map[bool]string{true: other, false: "full_attention"}
	types := perLayer(len(is), func(b int) string { return names[is[b]] })
	p.row(param{json: "layer_types", value: &types})
	p.malformedIf(len(types) != len(is), "layer_types has %d entries for %d layers", len(types), len(is))
	return perLayer(len(is), func(b int) bool {
		p.unsupportedIf(types[b] != other && types[b] != names[false], "layer type %q in layer_types", types[b])
		return types[b] == other
	})
}

// uniformWindow lists a sliding window in all layers, which only transformers and vLLM apply.
func (p *params) uniformWindow() {
	p.row(param{json: "sliding_window", gguf: "attention.sliding_window", value: &p.SlidingWindow, null: 0, optional: true})
	if p.SlidingWindow > 0 && p.SlidingWindow < p.MaxPositions {
		p.warnings = append(p.warnings, fmt.Sprintf("llama.cpp and mlx-lm ignore the sliding window of %d positions "+
			"in architecture %s: their results differ in longer texts", p.SlidingWindow, p.Arch))
	}
}

// windowPattern reads or writes the GGUF key that marks each layer with a sliding window.
func (p *params) windowPattern() {
	if p.dir == toGGUF {
		p.set(windowPatternKey, p.windowed())
		return
	}
	p.unsupportedIf(!p.file.IsArray(p.name(windowPatternKey)), "%s without an entry for each layer", p.name(windowPatternKey))
	marks := make([]int, p.Layers)
	p.eachLayer(windowPatternKey, func(b int) *int { return &marks[b] })
	p.Windowed = perLayer(p.Layers, func(b int) bool { return marks[b] != 0 })
}

const windowPatternKey = "attention.sliding_window_pattern"

// windowed marks the layers that have a sliding window.
func (c Config) windowed() []bool {
	return perLayer(c.Layers, func(b int) bool { return c.Window(b) > 0 })
}

// allButEvery marks all of n layers except every kth.
func allButEvery(n, k int) []bool { return perLayer(n, func(b int) bool { return (b+1)%k != 0 }) }

// period returns the k for which marks is allButEvery(len(marks), k), and whether there is one.
func period(marks []bool) (k int, ok bool) {
	k = cmp.Or(slices.Index(marks, false)+1, len(marks)+1)
	return k, slices.Equal(marks, allButEvery(len(marks), k))
}
