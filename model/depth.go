package model

import (
	"slices"

	"github.com/paretopress/paretopress/internal/fault"
)

// WithBlocks returns the configuration of a model that has only some of the blocks, which are given
// in ascending order and renumbered from 0. Each keeps its kind, window and width. It fails if no
// block is left, or if a block would lose the one whose keys and values it reads. Whether a runtime
// can express the result is for [Config.CheckGGUF] and [Config.JSON] to say.
func (c Config) WithBlocks(blocks []int) (Config, error) {
	if len(blocks) == c.Layers {
		return c, nil
	}
	before := func(limit int) int { n, _ := slices.BinarySearch(blocks, limit); return n }
	out := c
	out.Layers, out.FullLayers = len(blocks), before(c.FullLayers)
	out.MTPLayers = out.Layers - before(c.Layers-c.MTPLayers)
	out.SharedKVLayers = out.Layers - before(c.Layers-c.SharedKVLayers)
	if out.Layers == out.MTPLayers {
		return c, fault.Job("every block is dropped: keep at least one")
	}
	out.Windowed, out.Unrotated = pick(c.Windowed, blocks), pick(c.Unrotated, blocks)
	out.DeltaNet.Blocks = pick(c.DeltaNet.Blocks, blocks)
	if windowed := pick(c.windowed(), blocks); !slices.Equal(windowed, out.windowed()) {
		out.Windowed, out.WindowEvery = windowed, 0
	}
	out.Absent = perLayer(2*len(blocks), func(i int) bool { return !c.Has(blocks[i/2], Sub(i%2)) })
	if !slices.Contains(out.Absent, true) {
		out.Absent = nil
	}
	out.SetWidths(pick(perLayer(c.Layers, c.Width), blocks))
	for _, b := range blocks {
		if from := c.keysFrom(b); !slices.Contains(blocks, from) {
			return c, fault.Job("block %d is dropped, but block %d reads its keys and values: keep it", from, b)
		}
	}
	if c.table != nil {
		out.table = c.tableOfBlocks(blocks)
	}
	return out, nil
}

// pick returns some elements of a list, or nil for a nil list.
func pick[T any](list []T, index []int) []T {
	if list == nil {
		return nil
	}
	return perLayer(len(index), func(i int) T { return list[index[i]] })
}

// tableOfBlocks returns the table of tensors for [Config.WithBlocks].
func (c Config) tableOfBlocks(blocks []int) *table {
	renumber := func(name string) (_ string, kept bool) {
		b, inside := BlockOf(name)
		at := slices.Index(blocks, b)
		return InBlock(name, func(int) int { return at }), !inside || at >= 0
	}
	out := &table{only: c.table.only}
	for _, t := range c.table.tensors {
		if name, kept := renumber(t.Name); kept {
			out.tensors = append(out.tensors, TensorSpec{name, t.Shape})
		}
	}
	for _, m := range c.table.matrices {
		name, kept := renumber(m.Name)
		if !kept {
			continue
		}
		m.Name, m.Tensor, m.Input = name, name, name
		if m.Block >= 0 { // The head follows the last block.
			m.Block, _ = slices.BinarySearch(blocks, m.Block)
		}
		if name == PerLayerEmbedding {
			m.Cols = len(blocks) * c.PerLayerDim
		}
		out.matrices = append(out.matrices, m)
	}
	return out
}
