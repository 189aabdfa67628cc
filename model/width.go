package model

import (
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/internal/fault"
)

// Width is the size of one block's sub-blocks.
type Width struct {
	Heads   int // query heads
	KVHeads int // key and value heads; divides Heads
	FFN     int // channels of the MLP
}

// Width returns the width of a block. The values for absent sub-blocks are unspecified.
func (c Config) Width(block int) Width {
	if c.Widths != nil {
		return c.Widths[block]
	}
	return Width{c.Heads, c.KVHeads, c.FFN}
}

// SetWidths sets the width of each block. It sets Heads, KVHeads and FFN to the maxima over the
// existing sub-blocks, and Widths to nil if all are equal.
func (c *Config) SetWidths(widths []Width) {
	var most Width
	for b, w := range widths {
		if c.hasHeads(b) {
			most.Heads, most.KVHeads = max(most.Heads, w.Heads), max(most.KVHeads, w.KVHeads)
		}
		if c.Has(b, MLP) {
			most.FFN = max(most.FFN, w.FFN)
		}
	}
	if most.Heads > 0 {
		c.Heads, c.KVHeads = most.Heads, most.KVHeads
	}
	if most.FFN > 0 {
		c.FFN = most.FFN
	}
	c.Widths = slices.Clone(widths)
	for b := range c.Widths { // normalise absent sub-blocks, so equal models have equal configurations
		w := &c.Widths[b]
		if !c.hasHeads(b) {
			w.Heads, w.KVHeads = c.Heads, c.KVHeads
		}
		if !c.Has(b, MLP) {
			w.FFN = c.FFN
		}
	}
	if !slices.ContainsFunc(c.Widths, func(w Width) bool { return w != Width{c.Heads, c.KVHeads, c.FFN} }) {
		c.Widths = nil
	}
}

// hasHeads reports whether a block has attention, and not a delta net or nothing in its place.
func (c Config) hasHeads(b int) bool {
	return c.Has(b, Attention) && (c.DeltaNet.Blocks == nil || !c.DeltaNet.Blocks[b])
}

// WidthDifference describes the first block that is narrower than others, for an error; "" if all are
// as wide. blocks are the numbers of the blocks in the model that people know.
func (c Config) WidthDifference(blocks []int) string {
	for b, w := range c.Widths {
		if w.FFN != c.FFN {
			return fmt.Sprintf("%s has %d channels and others %d", c.SubBlock(blocks[b], MLP), w.FFN, c.FFN)
		}
		if w.Heads != c.Heads || w.KVHeads != c.KVHeads {
			return fmt.Sprintf("%s has %d heads with %d of keys and values, others %d with %d", c.SubBlock(blocks[b], Attention), w.Heads, w.KVHeads, c.Heads, c.KVHeads)
		}
	}
	return ""
}

// checkWidths returns an error that names the first block with an invalid width.
func (c Config) checkWidths() error {
	if c.Widths == nil {
		if c.Heads%c.KVHeads != 0 {
			return fault.Malformed("%d attention heads are not a multiple of %d key-value heads", c.Heads, c.KVHeads)
		}
		return nil
	}
	if len(c.Widths) != c.Layers {
		return fault.Malformed("%d widths for %d layers", len(c.Widths), c.Layers)
	}
	for b, w := range c.Widths {
		switch {
		case w.Heads < 1 || w.Heads > c.Heads || w.KVHeads < 1 || w.KVHeads > c.KVHeads:
			return fault.Malformed("%d attention heads with %d key-value heads in layer %d, want 1 to %d with 1 to %d", w.Heads, w.KVHeads, b, c.Heads, c.KVHeads)
		case w.FFN < 1 || w.FFN > c.FFN:
			return fault.Malformed("feed-forward size is %d in layer %d, want 1 to %d", w.FFN, b, c.FFN)
		case c.Has(b, Attention) && w.Heads%w.KVHeads != 0:
			return fault.Malformed("%d attention heads are not a multiple of %d key-value heads in layer %d", w.Heads, w.KVHeads, b)
		}
	}
	return nil
}

// Narrows reports whether any sub-block of the model can have fewer heads or channels.
func (c Config) Narrows() bool { return slices.ContainsFunc(c.Branches(), c.CanNarrow) }

// CanNarrow reports whether a branch can lose KV heads or channels. That holds for an MLP, and for
// attention that shares its keys and values with no other block.
func (c Config) CanNarrow(br Branch) bool {
	for b := c.Layers - c.SharedKVLayers; b < c.Layers && br.Sub == Attention; b++ {
		if br.Block == b || br.Block == c.keysFrom(b) {
			return false
		}
	}
	return br.Kind == KindPlain
}

// Narrowed returns the configuration of the model with the widths of a candidate. Weights with
// fewer rows or columns than the model's make an MLP with fewer channels, equally many in gate, up
// and down, or attention with fewer heads: q and o have the same number, k and v a divisor of it.
// The computation does not depend on which channels or heads remain.
//
// Errors name the modules whose weights do not fit together. Modules of a dropped sub-block are not
// checked for this.
func (c Config) Narrowed(cand Variant) (Config, error) {
	widths := perLayer(c.Layers, c.Width)
	for _, br := range c.Branches() {
		if err := c.checkDroppedModules(br, cand); err != nil {
			return Config{}, err
		}
		if !slices.ContainsFunc(br.Modules, cand.resizes) {
			continue
		}
		if err := c.narrow(&widths[br.Block], br, cand); err != nil {
			return Config{}, err
		}
	}
	c.SetWidths(widths)
	return c, nil
}

// resizes reports whether the variant may give a module another shape.
func (v Variant) resizes(m Module) bool {
	r := v[m.Name]
	if r.Weights == nil || r.Bias != nil {
		return r.Bias != nil
	}
	rows, cols := r.Weights.Shape()
	return rows != m.Rows || cols != m.Cols
}

// drops reports whether the variant drops a unit.
func (v Variant) drops(unit string) bool {
	level, ok := v[unit]
	return ok && level.Weights == nil
}

// checkDroppedModules refuses a dropped module unless its branch is plain attention or an MLP, and
// makes up a whole sub-block.
func (c Config) checkDroppedModules(br Branch, cand Variant) error {
	for _, m := range br.Modules {
		if cand.drops(m.Name) && (!c.CanNarrow(br) || br.Sub == MLP && len(c.branchesOf(br.Block)) > len(Subs)) {
			return fault.Job("%s cannot be dropped alone: drop %s, or keep it", m.Name, br.Name)
		}
	}
	return nil
}

func wrongShape(m Module, w Weights) error {
	rows, cols := w.Shape()
	return fmt.Errorf("model: %s is %dx%d; the weights for it are %dx%d", m.Name, m.Rows, m.Cols, rows, cols)
}

// of returns the number that decides the size of a role's matrix, and what it counts.
func (w *Width) of(role Role) (n *int, what string) {
	switch {
	case role.Sub() == MLP:
		return &w.FFN, "channels"
	case role == K || role == V:
		return &w.KVHeads, "heads"
	}
	return &w.Heads, "heads"
}

// narrow sets w to the width of one branch.
func (c Config) narrow(w *Width, br Branch, cand Variant) error {
	narrower, setBy := *w, map[*int]string{}
	for _, m := range br.Modules {
		n, err := c.keptOf(br, m, cand)
		if err != nil {
			return err
		}
		number, what := narrower.of(m.Role)
		switch first := setBy[number]; {
		case n == 0 || cand.drops(br.Name) || !c.CanNarrow(br):
		case first == "":
			*number, setBy[number] = n, m.Name
		case *number != n:
			return fmt.Errorf("model: %s has %d %s and %s %d: the modules of %s must have as many",
				first, *number, what, m.Name, n, br.Name)
		}
		if m.Role == QKV {
			narrower.KVHeads = narrower.Heads * w.KVHeads / w.Heads
		}
	}
	if br.Sub == Attention && narrower.Heads%narrower.KVHeads != 0 {
		return fmt.Errorf("model: %s has %d query heads, which are not a multiple of its %d key and value heads",
			br.Name, narrower.Heads, narrower.KVHeads)
	}
	*w = narrower
	return nil
}

// keptOf returns how many heads or channels a module has in a candidate, or 0 if it does not say.
func (c Config) keptOf(br Branch, m Module, cand Variant) (int, error) {
	level, rows, cols, bias := cand[m.Name], m.Rows, m.Cols, m.Rows
	if level.Bias != nil {
		bias = len(level.Bias)
	}
	switch {
	case level.Weights != nil:
		rows, cols = level.Weights.Shape()
	case !cand.drops(m.Name):
	case !c.HasBias(m.Role) || m.Last():
		return 0, nil
	default: // Its output is the bias.
		rows = bias
	}
	n, most, fits := rows, m.Rows, cols == m.Cols
	if m.Last() {
		n, most, fits = cols, m.Cols, rows == m.Rows
	}
	w := c.Width(m.Block)
	all, _ := w.of(m.Role)
	steps := *all
	switch {
	case !c.CanNarrow(br):
		steps = 1
	case m.Role == QKV:
		steps = w.KVHeads
	}
	if !fits || n < 1 || n > most || n%(most/steps) != 0 {
		return 0, wrongShape(m, &Matrix{Rows: rows, Cols: cols})
	}
	if rows != bias && c.HasBias(m.Role) {
		return 0, fmt.Errorf("model: the weights for %s have %d rows and its bias %d", m.Name, rows, bias)
	}
	return *all * n / most, nil
}
