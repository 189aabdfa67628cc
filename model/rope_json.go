package model

import (
	"cmp"

	"github.com/paretopress/paretopress/internal/fault"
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
}

// kind returns the type of the scaling, "" for none.
func (r ropeJSON) kind() string { return cmp.Or(r.Type, r.OldType) }

// ropeMember returns the member that transformers reads: rope_scaling, if somebody added it to a
// configuration that has rope_parameters.
func (j *configJSON) ropeMember() *ropeJSON {
	if j.RopeScaling == nil || *j.RopeScaling == (ropeJSON{}) {
		return j.RopeParameters
	}
	return j.RopeScaling
}

// rotated returns the share of a head that is rotated, given its default.
func (j *configJSON) rotated(def float64) float64 {
	if r := j.ropeMember(); r != nil && r.Partial != nil {
		return *r.Partial
	}
	return or(j.PartialRotary, def)
}

// rope sets the base and the scaling of the rotary frequencies in c.
func (j *configJSON) rope(c *Config) error {
	r := j.ropeMember()
	if r == nil {
		return nil
	}
	if p := j.RopeParameters; r != p && p != nil && p.Theta != nil && r.Theta == nil && j.RopeTheta == nil && *p.Theta != c.RopeTheta {
		return advise(fault.Malformed("rope_scaling is set together with rope_parameters, whose rope_theta %v transformers then ignores", *p.Theta), "move the members of rope_scaling into rope_parameters")
	}
	c.RopeTheta = or(r.Theta, c.RopeTheta)
	positions := or(j.OriginalMax, or(r.Positions, 0))
	switch kind := r.kind(); kind {
	case "":
		if r != j.RopeParameters {
			return fault.Malformed("rope_scaling has no rope_type")
		}
	case "default":
	case "dynamic": // changes the frequencies only beyond MaxPositions
	case "linear":
		c.RopeScaling = &RopeScaling{Type: kind, Factor: or(r.Factor, 0)}
	case "llama3": // with the defaults of Llama 3.1, as in llama.cpp's converter
		c.RopeScaling = &RopeScaling{
			Type: kind, Factor: or(r.Factor, 8), LowFreqFactor: or(r.Low, 1), HighFreqFactor: or(r.High, 4), OriginalMaxPositions: cmp.Or(positions, 8192),
		}
	case "yarn":
		c.RopeScaling = r.yarn(cmp.Or(positions, c.MaxPositions), c.MaxPositions)
		c.extendPositions()
	default:
		return fault.Unsupported("rope scaling of type %q (default, linear, dynamic, llama3 and yarn are supported)", kind)
	}
	return nil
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
