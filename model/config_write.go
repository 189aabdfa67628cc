package model

import (
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/internal/ordered"
)

// JSON returns the config.json of the configuration, with the names of transformers 4, which
// transformers 5 reads too. It fails if no class of transformers supports the configuration.
func (c Config) JSON() (ordered.Object, error) {
	f := familyOf(c.Arch)
	switch { // families that share a name in GGUF
	case f == &llama && c.SlidingWindow > 0:
		f = &mistral
	case f == &llama && c.QKVBias && !c.OutBias && !c.QKNorm:
		f = &qwen2
	case f == nil:
		return nil, fmt.Errorf("there is no class of transformers for architecture %q", c.Arch)
	}
	if f.json != nil {
		return f.json(c)
	}
	var o ordered.Object
	o.Set("architectures", []string{f.class})
	o.Set("model_type", f.name)
	o.Set("hidden_act", "silu")
	c.writeSizes(&o)
	o.Set("rope_theta", c.RopeTheta)
	scaling, err := c.ropeJSON()
	if err != nil {
		return nil, err
	}
	o.Set("rope_scaling", scaling)
	o.Set("tie_word_embeddings", c.TieEmbeddings)
	if c.SortedMLPs {
		o.Set("sorted_mlps", true)
	}
	if c.SortedHeads {
		o.Set("sorted_heads", true)
	}
	return o, f.write(c, &o)
}

// writeSizes sets the members that families with RMS norms share.
func (c Config) writeSizes(o *ordered.Object) {
	o.Set("hidden_size", c.Hidden)
	o.Set("intermediate_size", c.FFN)
	o.Set("num_hidden_layers", c.Layers)
	o.Set("num_attention_heads", c.Heads)
	o.Set("num_key_value_heads", c.KVHeads)
	o.Set("head_dim", c.HeadDim)
	o.Set("vocab_size", c.Vocab)
	o.Set("max_position_embeddings", c.MaxPositions)
	o.Set("rms_norm_eps", c.NormEps)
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
	if c.Arch != llama.name || c.Heads == was.Heads || c.Hidden%c.Heads == 0 {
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

// ropeJSON returns rope_scaling. GGUF files store the scaling of Llama 3 as one factor for each
// frequency, so this searches for the original parameters among those that models use.
func (c Config) ropeJSON() (any, error) {
	s := c.RopeScaling
	if s == nil {
		return nil, nil
	}
	var o ordered.Object
	llama3 := func(s *RopeScaling) ordered.Object {
		o.Set("rope_type", "llama3")
		o.Set("factor", s.Factor)
		o.Set("low_freq_factor", s.LowFreqFactor)
		o.Set("high_freq_factor", s.HighFreqFactor)
		o.Set("original_max_position_embeddings", s.OriginalMaxPositions)
		return o
	}
	switch s.Type {
	case "linear":
		o.Set("rope_type", "linear")
		o.Set("factor", s.Factor)
		return o, nil
	case "llama3":
		return llama3(s), nil
	case "yarn":
		o.Set("rope_type", "yarn")
		o.Set("factor", s.Factor)
		o.Set("original_max_position_embeddings", s.OriginalMaxPositions)
		o.Set("attention_factor", s.Attention)
		o.Set("beta_fast", s.BetaFast)
		o.Set("beta_slow", s.BetaSlow)
		if s.Fractional {
			o.Set("truncate", false)
		}
		return o, nil
	}
	want := c.InvFreq()
	for _, original := range []int{8192, 4096, 2048, 16384, 32768, 65536, 131072} {
		try := c
		try.RopeScaling = &RopeScaling{Type: "llama3", Factor: float64(slices.Max(s.Factors)), LowFreqFactor: 1, HighFreqFactor: 4, OriginalMaxPositions: original}
		if slices.EqualFunc(want, try.InvFreq(), func(a, b float32) bool { return a-b <= 1e-5*b && b-a <= 1e-5*b }) {
			return llama3(try.RopeScaling), nil
		}
	}
	return nil, fmt.Errorf("the factors of tensor rope_freqs.weight are not a rope_scaling that transformers has")
}
