package model

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Reduced is the smaller model that a [Variant] makes of its source, as a file stores it.
type Reduced struct {
	// Config describes the smaller model. Blocks that lost both sub-blocks are gone, and the others
	// are renumbered. A sub-block that is dropped alone is Absent. An MTP head stays only if it has
	// the width of the other blocks, and a tied head is untied if it has a level of its own.
	Config Config
	// Blocks has the source's block for each block of Config.
	Blocks []int

	source  Config
	variant Variant
}

// Reduced returns the model that remains with the dropped and narrower sub-blocks of a variant. It
// reads no weights. It fails if the model lacks a unit, if weights have the wrong shape, or for the
// reasons of [Config.WithBlocks]. Whether a runtime loads the result is for the caller to check.
func (c Config) Reduced(v Variant) (Reduced, error) { return c.reduced(v, -1) }

// reduced keeps the block with the number needed even if it is empty.
func (c Config) reduced(v Variant, needed int) (Reduced, error) {
	r := Reduced{source: c, variant: v}
	if err := c.checkUnits(v); err != nil {
		return r, err
	}
	out, err := c.Narrowed(v)
	if err != nil {
		return r, err
	}
	if out.Absent, err = c.absentWith(v); err != nil {
		return r, err
	}
	out.SetWidths(perLayer(c.Layers, out.Width))
	for b := range c.Layers {
		if b == needed || out.Has(b, Attention) || out.Has(b, MLP) || c.inMTP(b) && out.Width(b) == c.Width(b) {
			r.Blocks = append(r.Blocks, b)
		}
	}
	if head, ok := v[c.OwnHeadUnit()]; ok && head.Name != v[c.EmbeddingUnit()].Name {
		out = out.Untied()
	}
	r.Config, err = out.WithBlocks(r.Blocks)
	return r, err
}

// checkUnits checks the names of a variant's units, and the weights of those outside the branches.
func (c Config) checkUnits(v Variant) error {
	matrices, subBlocks := map[string]Module{}, c.SubBlocks()
	for _, m := range append(c.Untied().Matrices(), c.BranchModules()...) {
		matrices[m.Name] = m
	}
	for _, unit := range slices.Sorted(maps.Keys(v)) {
		m, known := matrices[unit]
		switch level := v[unit]; {
		case !known && !slices.Contains(subBlocks, unit):
			return fmt.Errorf("the model has no linear module or sub-block %q", unit)
		case !known && level.Weights != nil:
			return fmt.Errorf("level %s of %s has weights; a sub-block can only be dropped", level.Name, unit)
		case !known || m.Part != "": // Narrowed checks the modules of branches.
		case level.Weights == nil:
			return fmt.Errorf("%s cannot be dropped: keep it", unit)
		case v.resizes(m):
			return wrongShape(m, level.Weights)
		}
	}
	return nil
}

// absentWith returns [Config.Absent] with the sub-blocks that have no effect in a variant.
func (c Config) absentWith(v Variant) ([]bool, error) {
	absent := perLayer(2*c.Layers, func(i int) bool { return !c.Has(i/2, Sub(i%2)) })
	for _, br := range c.Branches() {
		switch {
		case v.drops(br.Name) || c.Silent(br, v.drops):
			absent[2*br.Block+int(br.Sub)] = true
		case v.drops(br.KeysFrom):
			return nil, fmt.Errorf("%s is dropped, but %s reads its keys and values: keep it", br.KeysFrom, br.Name)
		}
	}
	if !slices.Contains(absent, true) {
		return nil, nil
	}
	return absent, nil
}

// Untied returns the configuration of the model with a head that has a tensor of its own.
func (c Config) Untied() Config {
	if c.TieEmbeddings && c.table != nil && c.Vocab > 0 {
		name := c.OwnHeadUnit()
		head := Module{Name: name, Tensor: name, Input: name, Block: c.Layers, Rows: c.Vocab, Cols: c.Hidden, Count: 1}
		own := *c.table
		own.tensors = append(slices.Clone(own.tensors), TensorSpec{name, head.Shape()})
		own.matrices = append(slices.Clone(own.matrices), head)
		for i, m := range own.matrices {
			if m.Name == c.EmbeddingUnit() {
				own.matrices[i].Block = -1
			}
		}
		c.table = &own
	}
	c.TieEmbeddings = false
	return c
}

// Source returns the source's name for a unit, sub-block or tensor of the smaller model.
func (r Reduced) Source(name string) string {
	if len(r.Blocks) == r.source.Layers {
		return name
	}
	return InBlock(name, func(block int) int { return r.Blocks[block] })
}

// Tensor returns the content of a tensor or unit of the smaller model, given the source's
// checkpoint. A vector is one row. If the variant has no level for it, the result has no Name, and
// its weights are a [Slice] of the checkpoint or, for a replaced bias, a [Matrix]. The weights of a
// dropped module are nil. It fails if the source has no such tensor.
func (r Reduced) Tensor(ck *Checkpoint, name string) (Replacement, error) {
	name = r.Source(name)
	if module, ok := strings.CutSuffix(name, biasSuffix); ok {
		if level, _ := r.level(module); level.Bias != nil {
			return Replacement{Weights: &Matrix{Rows: 1, Cols: len(level.Bias), Data: level.Bias}}, nil
		}
	}
	rows, cols := r.perLayerPart(name)
	if level, ok := r.level(name); ok {
		if cols != nil {
			level.Weights = ColsAt(level.Weights, cols)
		}
		return level, nil
	}
	if r.source.TieEmbeddings && IsHead(strings.TrimSuffix(name, weightSuffix)) {
		return r.Tensor(ck, r.source.EmbeddingUnit())
	}
	if t, ok := ck.tensors[name]; ok { // A listed model may have tensors of unknown types.
		return Replacement{Weights: Slice{t, rows, cols}}, ck.open()
	}
	t, err := ck.Tensor(name)
	return Replacement{Weights: Slice{Tensor: t}}, err
}

// level returns the variant's replacement for a matrix, whose name may end in ".weight" or not.
func (r Reduced) level(name string) (Replacement, bool) {
	if level, ok := r.variant[WeightOf(name)]; ok {
		return level, true
	}
	level, ok := r.variant[strings.TrimSuffix(name, weightSuffix)]
	return level, ok
}

// perLayerPart returns the rows and columns that remain of a tensor with a part for each block.
// Both are nil if all remain.
func (r Reduced) perLayerPart(name string) (rows, cols []int) {
	switch {
	case len(r.Blocks) == r.source.Layers:
	case name == PerLayerEmbedding:
		cols = appendRuns(nil, 0, r.source.PerLayerDim, r.Blocks)
	case name == perLayerProjection:
		rows = appendRuns(nil, 0, r.source.PerLayerDim, r.Blocks)
	}
	return rows, cols
}
