package shrink

import (
	"slices"

	"github.com/paretopress/paretopress/model"
)

// A slot is the index of a sub-block, as in [model.Config].Absent.
func slotOf(block int, sub model.Sub) int { return 2*block + int(sub) }

func subOf(slot int) model.Sub { return model.Sub(slot % 2) }

// subBlock describes what can be removed from a sub-block.
type subBlock struct {
	narrows bool  // Otherwise the whole sub-block is its only part.
	parts   int   // 0 if it is absent
	unit    int   // number of parts that are removed together
	each    int64 // parameters of a part
	fixed   int64 // other parameters, which go only with the whole sub-block
}

// subBlocks describes the sub-block in each slot of a model.
func subBlocks(c model.Config) []subBlock {
	all := slices.Repeat([]subBlock{{unit: 1}}, 2*c.Layers)
	for _, br := range c.Branches() {
		s := &all[slotOf(br.Block, br.Sub)]
		var size int64
		for _, m := range br.Modules {
			size += int64(m.Rows) * int64(m.Cols)
		}
		if !c.CanNarrow(br) {
			s.parts, s.fixed = max(s.parts, 1), s.fixed+size
			continue
		}
		s.narrows, s.parts = true, c.Portions(br.Block, br.Sub)
		s.each = size / int64(s.parts)
		if br.Sub == model.MLP {
			s.unit = bundle
		}
	}
	return all
}

// withParts returns the configuration of a model that has so many parts in each slot. Empty blocks
// keep their numbers until the model is written.
func withParts(c model.Config, parts []int) model.Config {
	widths := make([]model.Width, c.Layers)
	for b := range widths {
		widths[b] = c.Width(b)
	}
	absent := make([]bool, len(parts))
	for slot, s := range subBlocks(c) {
		switch w, n := &widths[slot/2], parts[slot]; {
		case n == 0:
			absent[slot] = true
		case s.narrows && subOf(slot) == model.MLP:
			w.FFN = n
		case s.narrows:
			w.Heads, w.KVHeads = w.Heads/w.KVHeads*n, n
		}
	}
	if slices.Contains(absent, true) {
		c.Absent = absent
	}
	c.SetWidths(widths)
	return c
}

// loads reports whether llama.cpp has an architecture for a configuration.
func loads(c model.Config) bool {
	r, err := c.Reduced(nil)
	if err == nil {
		_, err = r.GGUFArch()
	}
	return err == nil && keepsPattern(c, r.Blocks)
}

// keepsPattern reports whether some blocks have the kinds of attention that the model's first blocks
// have, and include every kind. Older versions of llama.cpp, such as b9222, infer the kind from the
// block's number, and crash if a KV cache has no layer.
func keepsPattern(c model.Config, blocks []int) bool {
	kind := func(b int) [2]bool { return [2]bool{c.Window(b) > 0, c.DeltaNet.Blocks != nil && c.DeltaNet.Blocks[b]} }
	kept := map[[2]bool]bool{}
	for b := range c.Layers {
		if b < len(blocks) && kind(blocks[b]) != kind(b) || b >= len(blocks) && !kept[kind(b)] {
			return false
		}
		kept[kind(b)] = true
	}
	return true
}

// canNarrowHidden reports whether a hidden dimension of zeros can be removed from a model without
// changing its predictions, and whether llama.cpp loads the result.
func canNarrowHidden(c model.Config) bool {
	special := slices.ContainsFunc(c.Branches(), func(br model.Branch) bool { return !c.CanNarrow(br) })
	if special || c.LayerNorm || c.NormAfter || c.EmbeddingNorm || c.OutBias || c.MLPBias || c.Hidden <= bundle {
		return false
	}
	c.Hidden -= bundle
	return loads(c)
}

// withoutMTP returns a model without its MTP head, which is not trained.
func withoutMTP(c model.Config) (model.Config, error) {
	return c.WithBlocks(sequence(c.Layers - c.MTPLayers))
}

// layers returns the number of blocks that are not empty.
func layers(c model.Config) (n int) {
	for b := range c.Layers {
		if c.Has(b, model.Attention) || c.Has(b, model.MLP) {
			n++
		}
	}
	return n
}

// embeddingRows returns the number of rows in the embeddings and the head.
func embeddingRows(c model.Config) int {
	rows := c.Vocab
	if !c.TieEmbeddings {
		rows += c.Vocab
	}
	if c.LearnedPositions {
		rows += c.MaxPositions
	}
	return rows
}

// parameters counts the weights in the matrices of a model. Unlike [model.Config.Parameters], it is
// also right for a configuration that no longer matches its file.
func parameters(c model.Config) int64 {
	n := int64(embeddingRows(c)) * int64(c.Hidden)
	n += int64(layers(c)*c.PerLayerDim) * int64(c.Vocab+c.Hidden)
	for _, s := range subBlocks(c) {
		n += s.parameters(s.parts)
	}
	return n
}

func (s subBlock) parameters(parts int) int64 {
	if parts == 0 {
		return 0
	}
	return s.fixed + s.each*int64(parts)
}
