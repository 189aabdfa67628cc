package level

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"github.com/paretopress/paretopress/model"
)

// EvoPressLevels returns levels in the format of EvoPress's configuration files: a line "module:
// number" for each linear module, in forward order; see [Level.Number]. It fails on levels that
// such a file cannot express: dropped sub-blocks, levels of the embeddings or the head, and levels
// without a number.
//
// Sieberling et al., EvoPress, arXiv 2410.14649.
func (a Assignment) EvoPressLevels(c model.Config) ([]byte, error) {
	left := maps.Clone(a)
	var b bytes.Buffer
	for _, m := range c.Modules() {
		number, ok := a[m.Name].Number()
		if !ok || a[m.Name].rounded {
			return nil, fmt.Errorf("level %v of %s has no number in EvoPress's database", a[m.Name], m.Name)
		}
		delete(left, m.Name)
		fmt.Fprintf(&b, "%s: %d\n", m.Name, number)
	}
	for _, unit := range slices.Sorted(maps.Keys(left)) {
		return nil, fmt.Errorf("level %v of %s: an EvoPress level file can only list linear modules", left[unit], unit)
	}
	return b.Bytes(), nil
}

// EvoPressDrops returns levels of dropped sub-blocks in the format of EvoPress's drop files: a line
// "none", "attn", "mlp" or "attn+mlp" for each block. It fails on any other level.
func (a Assignment) EvoPressDrops(c model.Config) ([]byte, error) {
	left := maps.Clone(a)
	dropped := func(block int, sub model.Sub) bool {
		name := c.SubBlock(block, sub)
		delete(left, name)
		return a[name] == Drop
	}
	var b bytes.Buffer
	for i := range c.Layers - c.MTPLayers {
		attention, mlp := dropped(i, model.Attention), dropped(i, model.MLP)
		switch {
		case attention && mlp:
			b.WriteString("attn+mlp\n")
		case attention:
			b.WriteString("attn\n")
		case mlp:
			b.WriteString("mlp\n")
		default:
			b.WriteString("none\n")
		}
	}
	for _, unit := range slices.Sorted(maps.Keys(left)) {
		return nil, fmt.Errorf("level %v of %s: an EvoPress drop file can only list whole sub-blocks", left[unit], unit)
	}
	return b.Bytes(), nil
}
