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
		if c.Has(b, Attention) {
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
		if !c.Has(b, Attention) {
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

// Narrows reports whether the sub-blocks of the model can have fewer heads and channels.
func (c Config) Narrows() bool { return !c.FusedQKV && !c.Ungated && !c.GGUFLayout() }

// Narrowed returns the configuration of the model with the widths of a candidate. Weights with
// fewer rows or columns than the model's make an MLP with fewer channels, equally many in gate, up
// and down, or attention with fewer heads: q and o have the same number, k and v a divisor of it.
// The computation does not depend on which channels or heads remain.
//
// Errors name the modules whose weights do not fit together. Modules of a dropped sub-block are not
// checked for this.
func (c Config) Narrowed(cand Variant) (Config, error) {
	widths := make([]Width, c.Layers)
	for b := range widths {
		widths[b] = c.Width(b)
	}
	for _, br := range c.Branches() {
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

// narrow sets w to the width of one sub-block.
func (c Config) narrow(w *Width, br Branch, cand Variant) error {
	sub, step, what := br.Sub, 1, "channels"
	if sub == Attention {
		step, what = c.HeadDim, "heads"
	}
	unit := br.Name
	_, dropped := cand[unit]
	var of [2]struct { // q and o, or the MLP; k and v
		module string
		n      int
	}
	for _, m := range br.Modules {
		rows, cols, bias := m.Rows, m.Cols, m.Rows
		if l, ok := cand[m.Name]; ok {
			if l.Bias != nil {
				bias = len(l.Bias)
			}
			switch {
			case l.Weights != nil:
				rows, cols = l.Weights.Shape()
			case !c.HasBias(m.Role) || m.Role.Last():
				continue
			default: // its output is the bias
				rows = bias
			}
		}
		n, most, rest := rows, m.Rows, cols == m.Cols
		if m.Role.Last() {
			n, most, rest = cols, m.Cols, rows == m.Rows
		}
		if m.Role == QKV && n < most { // its rows are heads of three kinds
			rest = false
		}
		if !rest || n < 1 || n > most || n%step != 0 {
			return fmt.Errorf("model: %s is %dx%d; the weights for it are %dx%d", m.Name, m.Rows, m.Cols, rows, cols)
		}
		if rows != bias && c.HasBias(m.Role) {
			return fmt.Errorf("model: the weights for %s have %d rows and its bias %d", m.Name, rows, bias)
		}
		kind := 0
		switch m.Role {
		case QKV:
			continue
		case K, V:
			kind = 1
		}
		switch first := of[kind]; {
		case first.module == "":
			of[kind].module, of[kind].n = m.Name, n/step
		case first.n != n/step && !dropped:
			return fmt.Errorf("model: %s has %d %s and %s %d: the modules of %s must have as many", first.module, first.n, what, m.Name, n/step, unit)
		}
	}
	switch {
	case dropped:
	case sub == MLP && of[0].n > 0:
		w.FFN = of[0].n
	case sub == Attention:
		if of[0].n > 0 {
			w.Heads = of[0].n
		}
		if of[1].n > 0 {
			w.KVHeads = of[1].n
		}
		if w.Heads%w.KVHeads != 0 {
			return fmt.Errorf("model: %s has %d query heads, which are not a multiple of its %d key and value heads", unit, w.Heads, w.KVHeads)
		}
	}
	return nil
}
