package model

import (
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/internal/ordered"
)

// JSON returns the config.json of the configuration. It fails if no class of transformers supports
// the configuration. Whether all layers have the same width is for the caller to check.
func (c Config) JSON() (ordered.Object, error) { return c.UpdatedJSON(nil) }

// UpdatedJSON is like [Config.JSON], and keeps the other keys of an existing config.json.
func (c Config) UpdatedJSON(o ordered.Object) (ordered.Object, error) {
	f := c.family()
	switch { // Some families share a name in GGUF.
	case c.Listed() || f.arch() != c.Arch:
		return nil, fmt.Errorf("there is no class of transformers for architecture %q", c.Arch)
	case f == &llama && c.SlidingWindow > 0:
		f = &mistral
	case f == &llama && c.QKVBias && !c.OutBias && !c.QKNorm:
		f = &qwen2
	}
	p := &params{Config: c, of: f, dir: toJSON, json: slices.Clone(o)}
	p.set("architectures", f.classes[:1])
	p.set("model_type", f.textType())
	err := p.run()
	return p.json, err
}

// SetWidthsJSON sets the members of a config.json for the widths that all layers share, where they
// differ from the widths in was.
func (c Config) SetWidthsJSON(o *ordered.Object, was Config) {
	if c.FFN != was.FFN {
		o.Set("intermediate_size", c.FFN)
	}
	if c.Heads != was.Heads {
		o.Set("num_attention_heads", c.Heads)
		o.Set("num_key_value_heads", c.KVHeads)
		o.Set("head_dim", c.HeadDim) // no longer the hidden size divided by the number of heads
	}
}

// CheckHeads returns an error if transformers refuses the model because it has fewer heads than
// was: the heads of a Llama must divide the hidden size, whatever the size of a head. Other
// families have no such rule.
func (c Config) CheckHeads(was Config) error {
	if c.family() != &llama || c.Heads == was.Heads || c.Hidden%c.Heads == 0 {
		return nil
	}
	return fmt.Errorf("%d of %d attention heads, and transformers loads a Llama only if its heads divide the hidden size, %d", c.Heads, was.Heads, c.Hidden)
}

// LoadableGroups lists the numbers of KV heads, below the model's, for which CheckHeads has no error if
// the query heads that share them stay.
func (c Config) LoadableGroups() (groups []int) {
	for n := 1; n < c.KVHeads; n++ {
		fewer := c
		fewer.Heads = c.Sharing() * n
		if fewer.CheckHeads(c) == nil {
			groups = append(groups, n)
		}
	}
	return groups
}
