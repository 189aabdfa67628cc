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

// Members lists the modules of a sub-block of the Llama family, by its name. [Config.Branch] has
// those of any model.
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
	br, _ := c.config.Branch(module)
	at := slices.IndexFunc(br.Modules, func(m Module) bool { return m.Name == module })
	if at < 0 || !c.config.CanNarrow(br) {
		return Part{}, fault.Unsupported("the heads and channels of %s cannot be pruned individually", module)
	}
	m := br.Modules[at]
	index := c.config.indexOf(m, portions)
	if m.Last() {
		return Part{Cols: index}, nil
	}
	if !c.config.HasBias(m.Role) {
		return Part{Rows: index}, nil
	}
	bias, err := c.Tensor(BiasOf(module))
	if err != nil {
		return Part{}, err
	}
	return Part{Rows: index, Bias: pick(Decode(bias.Weights()).Data, index)}, nil
}

// indexOf returns the rows of a module, or the columns of a last one, that belong to some portions.
func (c Config) indexOf(m Module, portions []int) (index []int) {
	w, joined := c.Width(m.Block), []int{m.Rows}
	switch {
	case m.Last():
		joined = []int{m.Cols}
	case m.Role == QKV:
		joined = []int{w.Heads * c.HeadDim, w.KVHeads * c.HeadDim, w.KVHeads * c.HeadDim}
	case m.Role.Sub() == MLP: // The matrix may hold both gate and up.
		joined = slices.Repeat([]int{w.FFN}, m.Rows/w.FFN)
	}
	first := 0
	for _, n := range joined {
		index = appendRuns(index, first, n/c.Portions(m.Block, m.Role.Sub()), portions)
		first += n
	}
	return index
}

// appendRuns divides the numbers from first on into runs of a length, and appends some of the runs.
func appendRuns(index []int, first, length int, runs []int) []int {
	for _, run := range runs {
		for i := range length {
			index = append(index, first+run*length+i)
		}
	}
	return index
}

// Weights returns the part of a module's weights in the checkpoint.
func (p Part) Weights(ck *Checkpoint, module string) (Weights, error) {
	return NewSlice(ck, module, p.Rows, p.Cols)
}
