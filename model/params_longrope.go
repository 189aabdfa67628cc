package model

import (
	"math"

	"github.com/paretopress/paretopress/internal/exact"
)

// GGUF files store the two lists of LongRoPE's factors as tensors.
const (
	ropeShort = "rope_factors_short.weight"
	ropeLong  = "rope_factors_long.weight"
)

// longRope lists the parameters of a family whose only rope scaling is LongRoPE.
func (p *params) longRope() {
	s := or(p.RopeScaling, RopeScaling{Type: "longrope", OriginalMaxPositions: p.MaxPositions, Attention: 1})
	p.rows([]param{
		{
			json: "original_max_position_embeddings", gguf: "rope.scaling.original_context_length",
			value: &s.OriginalMaxPositions, def: 4096, ggufDef: p.MaxPositions, min: 2, max: math.MaxInt32,
		},
		{gguf: "rope.scaling.attn_factor", value: &s.Attention, ggufDef: 1.0, optional: p.RopeScaling == nil},
	})
	switch p.dir {
	case fromJSON:
		p.readLongRope(s)
	case toJSON:
		p.writeLongRope()
	case fromGGUF:
		if p.hasTensor(ropeShort) || s.Attention != 1 {
			s.Factors, s.LongFactors = p.vector(ropeShort), p.vector(ropeLong)
			p.RopeScaling = &s
		}
	}
}

func (p *params) readLongRope(s RopeScaling) {
	r := p.ropeSettings()
	p.RopeTheta = p.rounded(or(r.Theta, p.RopeTheta))
	switch r.kind() {
	case "", "default":
	case "longrope", "su", "yarn": // The first checkpoints of Phi-3 use the other two names for it.
		p.unsupportedIf(r.kind() == "yarn" && r.Short == nil, "YaRN, which transformers lacks for %s", p.Arch)
		p.RopeScaling = p.longRopeOf(r, s.OriginalMaxPositions)
	default:
		p.unsupportedIf(true, "rope scaling of type %q (default and longrope are supported for %s)", r.kind(), p.Arch)
	}
}

// longRopeOf returns the scaling that config.json describes, with the defaults of transformers.
func (p *params) longRopeOf(r ropeJSON, original int) *RopeScaling {
	p.notInLlamaCpp(r.ShortScale != 0 || r.LongScale != 0, "short_mscale or long_mscale")
	factor := or(r.Factor, float64(p.MaxPositions)/float64(original))
	return &RopeScaling{
		Type: "longrope", OriginalMaxPositions: original, Factors: or(r.Short, nil), LongFactors: or(r.Long, nil),
		Attention: p.rounded(or(r.Attention, longRopeAttention(factor, original))),
	}
}

func (p *params) writeLongRope() {
	var scaling map[string]any
	if s := p.RopeScaling; s != nil {
		scaling = map[string]any{"type": "longrope", "short_factor": s.Factors, "long_factor": s.LongFactors}
	}
	if p.ownLongRopeAttention() {
		scaling["attention_factor"] = pythonFloat(p.RopeScaling.Attention)
	}
	p.json.Set("rope_scaling", scaling)
	p.json.Remove("rope_parameters")
}

// longRopeAttention returns the usual factor of queries and keys for a context that is factor times
// as long as the original one.
func longRopeAttention(factor float64, original int) float64 {
	return math.Sqrt(1 + exact.Log(max(factor, 1))/exact.Log(float64(original)))
}

// ownLongRopeAttention reports whether the factor of queries and keys differs from the one that
// follows from the context lengths.
func (c Config) ownLongRopeAttention() bool {
	s := c.RopeScaling
	if s == nil || s.Type != "longrope" {
		return false
	}
	factor := float64(c.MaxPositions) / float64(s.OriginalMaxPositions)
	return math.Abs(s.Attention-longRopeAttention(factor, s.OriginalMaxPositions)) > 1e-6
}
