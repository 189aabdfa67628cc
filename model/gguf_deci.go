package model

import (
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/model/gguf"
)

// GGUFDeci is the architecture of llama.cpp that extends llama by numbers of heads and a width of
// the MLP for each layer. Architecture llama reads such lists too, but gives every layer the heads
// and the width of the first (commit 0c1e5709, models/llama.cpp).
//
// A layer without heads has no attention. A layer without an MLP needs a narrow MLP of zeros,
// because llama.cpp (models/deci.cpp) also omits the attention if the width is 0. In the same way,
// attention with fewer heads, all zero, can stand for no attention, because llama.cpp takes the
// width of a head from the first layer. Both are read as absent sub-blocks if they are narrower
// than the widest in the model.
const GGUFDeci = "deci"

// Sizes of the all-zero placeholders for absent sub-blocks: an MLP of DeciFFN channels, attention
// with DeciHeads heads. They are the smallest that llama.cpp accepts; its kernels read 32 channels
// at a time.
const (
	DeciFFN   = 32
	DeciHeads = 1
)

// FitsDeci reports whether [GGUFDeci] has the parts of the model's blocks.
func (c Config) FitsDeci() bool {
	arch := c.GGUFArch()
	return (arch == llama.gguf || arch == qwen2.gguf) && !c.Listed() && c.Experts.Count == 0
}

// NeedsDeci reports whether a file with the blocks of c, which come from a model was, needs
// [GGUFDeci] because its own architecture has one width for all blocks, with attention and MLP in
// each. Qwen2's also wants the queries as wide as the hidden state.
func (c Config) NeedsDeci(arch string, was Config) bool {
	return c.Absent != nil || c.Widths != nil || arch == "qwen2" && (c.Heads < was.Heads || c.Heads*c.HeadDim != c.Hidden)
}

// GGUFArch returns the architecture with which llama.cpp loads the smaller model: the family's own,
// or [GGUFDeci]. If there is none, the error says which shape llama.cpp lacks and what to do.
func (r Reduced) GGUFArch() (string, error) {
	c, arch := r.Config, r.source.GGUFArch()
	switch single := slices.Index(c.Absent, true); {
	case c.FitsDeci() && c.NeedsDeci(arch, r.source):
		arch = GGUFDeci
	case single >= 0 && !c.inMTP(single/2):
		block := r.Blocks[single/2]
		return "", fmt.Errorf("only %s is dropped, but architecture %s of llama.cpp needs attention and MLP in every block: "+
			"drop all of block %d, or keep it", c.SubBlock(block, Sub(single%2)), arch, block)
	case c.Widths != nil && !c.family().layerWidths:
		return "", fmt.Errorf("%s, but architecture %s of llama.cpp needs one width for all layers: "+
			"give every layer the same width", c.WidthDifference(r.Blocks), arch)
	}
	switch err := c.CheckGGUF(); {
	case err != nil && r.source.CheckGGUF() == nil:
		return "", fmt.Errorf("%w: keep all blocks and heads, or write a Hugging Face checkpoint", err)
	case err != nil:
		return "", fmt.Errorf("%w: write a Hugging Face checkpoint, as run --deployable vllm does", err)
	case c.SlidingWindow > 0 && c.FullLayers > 0 && c.FullLayers < c.Layers:
		return "", fmt.Errorf("the first %d blocks have no sliding window but the others do, "+
			"which GGUF cannot express for architecture %s", c.FullLayers, arch)
	}
	return arch, nil
}

// DeciPlaceholders lists the tensors, by their names in the file, that [GGUFDeci] needs for absent
// sub-blocks: there a block without an MLP has no attention either, and the width of a head is derived
// from the first block.
func (c Config) DeciPlaceholders() (list []TensorSpec) {
	for b := range c.Layers - c.MTPLayers {
		add := func(part string, shape ...int) {
			list = append(list, TensorSpec{ggml.of(b, part) + weightSuffix, shape})
		}
		if inner := DeciHeads * c.HeadDim; b == 0 && !c.Has(b, Attention) {
			add(ggmlNorms[Attention], c.Hidden)
			add(ggmlRoles[Q], inner, c.Hidden)
			add(ggmlRoles[K], inner, c.Hidden)
			add(ggmlRoles[V], inner, c.Hidden)
			add(ggmlRoles[O], c.Hidden, inner)
		}
		if !c.Has(b, MLP) {
			add(ggmlNorms[MLP], c.Hidden)
			add(ggmlRoles[Gate], DeciFFN, c.Hidden)
			add(ggmlRoles[Up], DeciFFN, c.Hidden)
			add(ggmlRoles[Down], c.Hidden, DeciFFN)
		}
	}
	return list
}

// WriteDeci sets the keys of architecture deci with a number for each block.
func (c Config) WriteDeci(m *gguf.Metadata) {
	var heads, kvHeads, ffn []int
	for b := range c.Layers {
		w := c.Width(b)
		if !c.Has(b, Attention) {
			w.Heads, w.KVHeads = 0, 0
			if b == 0 { // llama.cpp takes the width of a head from the first layer
				w.Heads, w.KVHeads = DeciHeads, DeciHeads
			}
		}
		if !c.Has(b, MLP) {
			w.FFN = DeciFFN
		}
		heads, kvHeads, ffn = append(heads, w.Heads), append(kvHeads, w.KVHeads), append(ffn, w.FFN)
	}
	m.Set("deci.attention.head_count", heads)
	m.Set("deci.attention.head_count_kv", kvHeads)
	m.Set("deci.feed_forward_length", ffn)
	for _, key := range []string{"attention.key_length", "attention.value_length", "rope.dimension_count"} {
		m.Set("deci."+key, uint32(c.HeadDim))
	}
}

// findAbsent finds the sub-blocks that a file of architecture deci lacks, given each layer's width.
func (p *params) findAbsent(widths []Width) {
	var absent []bool
	for b, w := range widths {
		p.unsupportedIf(w.Heads > 0 && w.KVHeads == 0, "attention of layer %d without keys", b)
		p.unsupportedIf(w.Heads > 0 && w.FFN == 0, "layer %d has no feed-forward width, for which llama.cpp leaves its attention out", b)
		tensor := func(name string) Tensor { return p.tensors[ggml.of(b, name)] }
		absent = append(absent,
			w.Heads == 0 || w.Heads < p.Heads && tensor("attn_output.weight").isZero() && len(tensor("attn_output.bias").data) == 0,
			w.FFN == 0 || w.FFN < p.FFN && tensor("ffn_down.weight").isZero())
	}
	if slices.Contains(absent, true) {
		p.Absent = absent
	}
	p.SetWidths(widths)
}

// isZero reports whether a tensor has data and all its bytes are zero. In every format with scales
// this means that all weights are 0.
func (t Tensor) isZero() bool {
	return len(t.data) > 0 && !slices.ContainsFunc(t.data, func(b byte) bool { return b != 0 })
}
