package model

import (
	"slices"

	"github.com/paretopress/paretopress/internal/fault"
)

// Heads and channels can be left out of a sub-block one by one. Its portions are the channels of an
// MLP, or the KV heads of an attention, each with the query heads that share it: every matrix has as
// many rows for each of them or, if it is the last of the sub-block, as many columns.

// Branch returns the sub-block that a unit is or belongs to. ok is false for a unit outside the blocks,
// and for one that the model lacks.
func (c Config) Branch(unit string) (br Branch, ok bool) {
	b, in := BlockOf(unit)
	if !in || b < 0 || b >= c.Layers {
		return Branch{}, false
	}
	for _, br := range c.branchesOf(b) {
		if br.Name == unit || slices.ContainsFunc(br.Modules, func(m Module) bool { return m.Name == unit }) {
			return br, true
		}
	}
	return Branch{}, false
}

// Portions returns the number of portions of a sub-block in a block.
func (c Config) Portions(block int, sub Sub) int {
	w := c.Width(block)
	if sub == MLP {
		return w.FFN
	}
	return w.KVHeads
}

// Sharing returns the number of query heads that share a KV head.
func (c Config) Sharing() int { return c.Heads / c.KVHeads }

// Kept returns the shape of a module when its sub-block keeps n portions.
func (c Config) Kept(m Module, n int) (rows, cols int) {
	all := c.Portions(m.Block, m.Role.Sub())
	if m.Role.Last() {
		return m.Rows, m.Cols / all * n
	}
	return m.Rows / all * n, m.Cols
}

// Sorted reports whether the portions of each sub-block of a kind are in the order of their importance,
// so that a narrower one has the first.
func (c Config) Sorted(sub Sub) bool {
	if sub == MLP {
		return c.SortedMLPs
	}
	return c.SortedHeads
}

// Members lists the modules of a sub-block that can be narrowed, by its name.
func Members(subBlock string) []string {
	b, _ := BlockOf(subBlock)
	naming := &ggml
	if llamaNames.of(b, ggmlSubs[SubOf(subBlock)]) == subBlock {
		naming = &llamaNames
	}
	var names []string
	for _, role := range SubOf(subBlock).Roles() {
		names = append(names, naming.of(b, ggmlRoles[role]))
	}
	return names
}

// Part is what a narrower sub-block keeps of a module. The zero Part is all of it.
type Part struct {
	Rows, Cols []int     // nil: all
	Bias       []float32 // of the rows; nil: as the model has it
}

// Part returns the part of a module that belongs to some portions of its sub-block, in the given order.
func (c *Checkpoint) Part(module string, portions []int) (Part, error) {
	if !c.config.Narrows() {
		return Part{}, fault.Unsupported("heads and channels of architecture %s cannot be pruned individually", c.config.Arch)
	}
	w, err := Dense(c, module)
	if err != nil {
		return Part{}, err
	}
	b, _ := BlockOf(module)
	_, role := Split(module)
	inner, cols := w.Shape()
	if role.Last() {
		inner = cols
	}
	each := inner / c.config.Portions(b, role.Sub())
	index := make([]int, 0, each*len(portions))
	for _, k := range portions {
		for i := range each {
			index = append(index, k*each+i)
		}
	}
	if role.Last() {
		return Part{Cols: index}, nil
	}
	p := Part{Rows: index}
	if c.config.HasBias(role) {
		bias, err := c.Tensor(module + ".bias")
		if err != nil {
			return Part{}, err
		}
		all := make([]float32, inner)
		bias.DecodeRows(0, 1, all)
		for _, i := range index {
			p.Bias = append(p.Bias, all[i])
		}
	}
	return p, nil
}

// Weights returns the part of a module's weights in the checkpoint.
func (p Part) Weights(ck *Checkpoint, module string) (Weights, error) {
	return NewSlice(ck, module, p.Rows, p.Cols)
}
