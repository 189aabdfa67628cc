package model

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/ordered"
)

// ropeJSON is rope_scaling with the names of transformers 4 (type, later rope_type), or
// rope_parameters of transformers 5.
type ropeJSON struct {
	OldType   string   `json:"type"`
	Type      string   `json:"rope_type"`
	Theta     *float64 `json:"rope_theta"`
	Factor    *float64 `json:"factor"`
	Low       *float64 `json:"low_freq_factor"`
	High      *float64 `json:"high_freq_factor"`
	Positions *int     `json:"original_max_position_embeddings"`
	Partial   *float64 `json:"partial_rotary_factor"`
	Sections  *[]int   `json:"mrope_section"`

	// YaRN
	Attention *float64 `json:"attention_factor"`
	Scale     *float64 `json:"mscale"`
	ScaleAll  *float64 `json:"mscale_all_dim"`
	BetaFast  *float64 `json:"beta_fast"`
	BetaSlow  *float64 `json:"beta_slow"`
	Truncate  *bool    `json:"truncate"`

	QueryGrowth float64 `json:"llama_4_scaling_beta"`

	// LongRoPE
	Short      *[]float32 `json:"short_factor"`
	Long       *[]float32 `json:"long_factor"`
	ShortScale float64    `json:"short_mscale"`
	LongScale  float64    `json:"long_mscale"`
}

// kind returns the type of the scaling, "" for none.
func (r ropeJSON) kind() string { return cmp.Or(r.Type, r.OldType) }

// layerRopes is rope_parameters in a family whose sliding and full layers differ.
type layerRopes struct {
	Full    ropeJSON `json:"full_attention"`
	Sliding ropeJSON `json:"sliding_attention"`
}

// ropeSettings returns the key that transformers reads: rope_scaling, if somebody added it to a
// configuration that has rope_parameters.
func (p *params) ropeSettings() ropeJSON {
	var scaling, parameters ropeJSON
	p.get("rope_scaling", &scaling)
	p.get("rope_parameters", &parameters)
	if scaling == (ropeJSON{}) {
		return parameters
	}
	if theta := or(parameters.Theta, p.RopeTheta); theta != p.RopeTheta && scaling.Theta == nil && !p.has("rope_theta") {
		err := fault.Malformed("rope_scaling is set together with rope_parameters, whose rope_theta %v transformers then ignores", theta)
		p.fail(advise(err, "move the members of rope_scaling into rope_parameters"))
	}
	p.malformedIf(scaling.kind() == "", "rope_scaling has no rope_type")
	return scaling
}

// rotatedShare returns the share of a head that config.json rotates, given its default.
func (p *params) rotatedShare(share float64) float64 {
	p.get("partial_rotary_factor", &share)
	return or(p.ropeSettings().Partial, share)
}

// readRopeJSON sets the base and the scaling of the rotary frequencies.
func (p *params) readRopeJSON(r ropeJSON) {
	p.RopeTheta = p.rounded(or(r.Theta, p.RopeTheta))
	positions := or(r.Positions, 0)
	p.get("original_max_position_embeddings", &positions)
	switch kind := r.kind(); kind {
	case "", "default":
	case "dynamic": // changes the frequencies only beyond MaxPositions
	case "linear":
		p.RopeScaling = &RopeScaling{Type: kind, Factor: or(r.Factor, 0)}
	case "llama3": // with the defaults of Llama 3.1, as in llama.cpp's converter
		p.RopeScaling = &RopeScaling{
			Type: kind, Factor: or(r.Factor, 8), LowFreqFactor: or(r.Low, 1), HighFreqFactor: or(r.High, 4), OriginalMaxPositions: cmp.Or(positions, 8192),
		}
	case "yarn":
		p.RopeScaling = r.yarn(cmp.Or(positions, p.MaxPositions), p.MaxPositions)
	case "longrope":
		p.RopeScaling = p.longRopeOf(r, cmp.Or(positions, p.MaxPositions))
	default:
		p.fail(fault.Unsupported("rope scaling of type %q (want default, linear, dynamic, llama3, yarn or longrope)", kind))
	}
}

// yarn returns the scaling with the defaults of transformers.
func (r *ropeJSON) yarn(original, positions int) *RopeScaling {
	s := &RopeScaling{
		Type: "yarn", Factor: or(r.Factor, float64(positions)/float64(max(original, 1))), OriginalMaxPositions: original,
		BetaFast: cmp.Or(or(r.BetaFast, 0), 32), BetaSlow: cmp.Or(or(r.BetaSlow, 0), 1), Fractional: !or(r.Truncate, true),
	}
	scale, all := or(r.Scale, 0), or(r.ScaleAll, 0)
	switch {
	case r.Attention != nil:
		s.Attention = *r.Attention
	case scale != 0 && all != 0:
		s.Attention = yarnAttention(s.Factor, scale) / yarnAttention(s.Factor, all)
	default:
		s.Attention = yarnAttention(s.Factor, 1)
	}
	return s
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
	case "longrope":
		o.Set("rope_type", "longrope")
		o.Set("short_factor", s.Factors)
		o.Set("long_factor", s.LongFactors)
		o.Set("original_max_position_embeddings", s.OriginalMaxPositions)
		o.Set("factor", pythonFloat(float64(c.MaxPositions)/float64(s.OriginalMaxPositions)))
		o.Set("attention_factor", pythonFloat(s.Attention))
		return o, nil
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
	for _, original := range []int{8192, 4096, 2048, 16384, 32768, 65536, 131072, 1024, 512, 256, 128, 64, 32} {
		try := c
		try.RopeScaling = &RopeScaling{Type: "llama3", Factor: float64(slices.Max(s.Factors)), LowFreqFactor: 1, HighFreqFactor: 4, OriginalMaxPositions: original}
		if slices.EqualFunc(want, try.InvFreq(), func(a, b float32) bool { return a-b <= 1e-5*b && b-a <= 1e-5*b }) {
			return llama3(try.RopeScaling), nil
		}
	}
	return nil, fmt.Errorf("the factors of tensor rope_freqs.weight are not a rope_scaling that transformers has")
}
