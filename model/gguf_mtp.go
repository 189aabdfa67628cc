package model

import (
	"strings"

	"github.com/paretopress/paretopress/model/gguf"
)

// withoutAbsentMTP corrects the metadata of a GGUF file that declares an MTP head and has none.
// llama.cpp's converter writes such files of fine-tuned models, and older builds refuse them.
func (c *Checkpoint) withoutAbsentMTP(g *gguf.File) (*gguf.File, error) {
	prefix := g.Metadata.String("general.architecture") + "."
	headsKey, blocksKey := prefix+"nextn_predict_layers", prefix+"block_count"
	heads, declared, stored := most(g, headsKey), most(g, blocksKey), 0
	for _, t := range g.Tensors {
		if heads <= 0 || strings.Contains(t.Name, mtpPart) {
			return g, nil
		}
		if b, ok := BlockOf(t.Name); ok && b < maxLayers {
			stored = max(stored, b+1)
		}
	}
	// If somebody has corrected only block_count, the last block completes a period of a hybrid model.
	interval := most(g, prefix+"full_attention_interval")
	recounted := stored == declared && interval > 1 && stored%interval == 0
	if stored == 0 || stored != declared-heads && !recounted {
		return g, nil
	}
	blocks := make([]int, stored)
	for b := range blocks {
		blocks[b] = b
	}
	meta := g.With(map[string]any{headsKey: nil, blocksKey: uint32(stored)}).Metadata
	for i, e := range meta {
		perBlock := strings.HasPrefix(e.Key, prefix) && !strings.Contains(e.Key, "section")
		if shorter, ok := gguf.Pick(e.Value, stored+heads, blocks); ok && perBlock {
			meta[i].Value = shorter
		}
	}
	corrected, err := gguf.Parse(gguf.Header(meta, nil))
	if err != nil {
		return nil, err
	}
	first := *corrected
	corrected.Tensors, first.Tensors = g.Tensors, c.parts[0].Tensors
	// Recent builds do without the head, but would take the last block of a recounted file for it.
	c.parts[0], c.corrected = &first, recounted
	c.noteLostMTP("the file declares one (nextn_predict_layers) but has no weights for it")
	return corrected, nil
}
