package model

import (
	"cmp"
	"math"
	"slices"

	"github.com/paretopress/paretopress/internal/ordered"
)

func (p *params) ropeBase() {
	p.row(param{json: "rope_theta", gguf: "rope.freq_base", value: &p.RopeTheta, ggufDef: 1e4})
}

// wholeRotary lists the parameters of a family that rotates whole heads.
func (p *params) wholeRotary() {
	p.row(param{gguf: "rope.dimension_count", only: p.HeadDim})
	p.unsupportedIf(p.dir == fromJSON && p.rotatedShare(1) != 1, "partial_rotary_factor")
}

// partialRotary lists the parameters of a family that rotates the beginning of each head. share is
// transformers' default for partial_rotary_factor.
func (p *params) partialRotary(share float64) {
	n := cmp.Or(p.RotaryDim, p.HeadDim)
	p.row(param{gguf: "rope.dimension_count", value: &n, ggufDef: p.HeadDim})
	switch p.dir {
	case fromJSON:
		n = int(float64(p.HeadDim) * p.rotatedShare(share))
	case toJSON:
		if p.has("partial_rotary_factor") || !p.has("rope_parameters") {
			p.json.Set("partial_rotary_factor", rotaryShare(n, p.HeadDim))
		}
	}
	p.malformedIf(n < 2 || n > p.HeadDim || n%2 != 0, "the rotated part of a head is %d, want an even number from 2 to %d", n, p.HeadDim)
	if n != p.HeadDim {
		p.RotaryDim = n
	}
}

// rotaryShare returns a partial_rotary_factor from which transformers, which rounds down, gets n.
func rotaryShare(n, headDim int) float64 {
	share := float64(n) / float64(headDim)
	if int(float64(headDim)*share) < n {
		return math.Nextafter(share, 1)
	}
	return share
}

// ropeSections lists the sections that divide a head's pairs among a picture's time, height and
// width. For text they have no effect, as long as they cover all pairs. def is transformers' default.
func (p *params) ropeSections(def ...int) {
	if p.dir == fromJSON {
		p.RopeSections = or(p.ropeSettings().Sections, def)
		p.RopeSections = append(p.RopeSections, make([]int, max(0, 4-len(p.RopeSections)))...)
	}
	p.row(param{gguf: "rope.dimension_sections", value: &p.RopeSections})
	s := p.RopeSections
	p.malformedIf(len(s) != 4 || s[0] < 1 || slices.Min(s) < 0 || slices.Max(s) > maxWidth,
		"the rotary sections (mrope_section) are %v, want at most 4 numbers of pairs", s)
	switch p.dir {
	case toJSON: // Only the newer form of these keys has the sections.
		rope := p.ropeParameters()
		rope.Set("partial_rotary_factor", rotaryShare(cmp.Or(p.RotaryDim, p.HeadDim), p.HeadDim))
		rope.Set("mrope_section", s[:3])
		rope.Set("mrope_interleaved", true)
		p.setRopeParameters(rope)
	case fromGGUF: // ggml deals the pairs out to three sections in turn, and does not rotate the rest.
		rotated := p.HeadDim
		p.get("rope.dimension_count", &rotated)
		for i := range min(rotated, p.HeadDim) / 2 {
			at := i % (s[0] + s[1] + s[2] + s[3])
			// The published sections of Qwen3-VL leave out two pairs that turn too slowly to matter.
			turns := math.Pow(p.RopeTheta, -2*float64(i)/float64(rotated)) > 1e-5
			p.unsupportedIf(at >= 3*s[at%3] && turns, "pairs of a head outside rope.dimension_sections")
		}
	}
}

// ropeParameters joins the base and the scaling that have been written, for setRopeParameters.
func (p *params) ropeParameters() ordered.Object {
	rope, _ := ordered.Parse(p.json.Get("rope_scaling")) // null without a scaling
	if rope == nil {
		rope.Set("rope_type", "default")
	}
	rope.Set("rope_theta", pythonFloat(p.RopeTheta))
	return rope
}

// setRopeParameters writes the key that has replaced rope_theta and rope_scaling in transformers 5.
func (p *params) setRopeParameters(rope any) {
	p.json.Remove("rope_theta")
	p.json.Remove("rope_scaling")
	p.json.Set("rope_parameters", rope)
}

// ropeScaling lists the parameters that extend the context.
func (p *params) ropeScaling() {
	switch p.dir {
	case fromJSON:
		p.readRopeJSON(p.ropeSettings())
	case toJSON:
		scaling, err := p.ropeJSON()
		p.fail(err)
		p.json.Set("rope_scaling", scaling)
		p.json.Remove("rope_parameters")
	case fromGGUF:
		p.readRopeKeys()
	case toGGUF:
		p.writeRopeKeys()
	}
	p.extendPositions()
}

// writeRopeKeys writes the GGUF keys of a scaling. Its factors go into [Config.RopeTensors].
func (p *params) writeRopeKeys() {
	s := p.RopeScaling
	if s == nil {
		return
	}
	p.notInLlamaCpp(p.RopeTensors() != nil && !p.of.ropeTensors, "rope scaling of type %q", s.Type)
	if p.RopeFactors() == nil {
		p.ropeKeys(*s)
	}
}

// ropeKeys reads or writes the GGUF keys of a linear, YaRN or LongRoPE scaling.
func (p *params) ropeKeys(s RopeScaling) *RopeScaling {
	p.row(param{gguf: "rope.scaling.type", value: &s.Type, ggufDef: "none"})
	if s.Type == "longrope" {
		p.rows([]param{
			{gguf: "rope.scaling.original_context_length", value: &s.OriginalMaxPositions, ggufDef: p.MaxPositions},
			{gguf: "rope.scaling.attn_factor", value: &s.Attention, ggufDef: 1.0},
		})
		return &s
	}
	p.row(param{gguf: "rope.scaling.factor", value: &s.Factor, ggufDef: 0.0})
	if s.Type != "yarn" {
		p.row(param{gguf: "rope.scaling.attn_factor", only: 1.0, optional: true})
		return &s
	}
	recommended := yarnAttention(s.Factor, 1) // llama.cpp multiplies attn_factor by it.
	if p.of.yarnMultiplier {
		multiplier := 0.0
		if s.Attention == 1 {
			multiplier = 1
		}
		p.row(param{gguf: "rope.scaling.yarn_log_multiplier", value: &multiplier, optional: true})
		recommended /= yarnAttention(s.Factor, multiplier)
	}
	factor, truncate := float64(float32(s.Attention/recommended)), !s.Fractional
	usual := s.BetaFast == 32 && s.BetaSlow == 1 && !p.of.yarnMultiplier
	p.rows([]param{
		{gguf: "rope.scaling.original_context_length", value: &s.OriginalMaxPositions, ggufDef: p.MaxPositions},
		{gguf: "rope.scaling.attn_factor", value: &factor, ggufDef: 1.0, optional: true},
		{gguf: "rope.scaling.yarn_beta_fast", value: &s.BetaFast, ggufDef: 32.0, optional: usual},
		{gguf: "rope.scaling.yarn_beta_slow", value: &s.BetaSlow, ggufDef: 1.0, optional: usual},
		{gguf: "rope.scaling.yarn_truncate", value: &truncate, ggufDef: true, optional: true},
	})
	s.Attention, s.Fractional = recommended*factor, !truncate
	return &s
}

// ropeFreqs is the tensor with a divisor for each rotary frequency.
const ropeFreqs = "rope_freqs.weight"

// readRopeKeys reads the scaling of a GGUF file from its keys, or else from the tensor ropeFreqs.
func (p *params) readRopeKeys() {
	s := p.ropeKeys(RopeScaling{})
	p.get("rope.scale_linear", &s.Factor) // its old name
	_, hasFreqs := p.tensors[ropeFreqs]
	p.unsupportedIf(!slices.Contains([]string{"none", "linear", "yarn", "longrope"}, s.Type),
		"rope scaling of type %q (linear, yarn and longrope are supported, and tensor %s)", s.Type, ropeFreqs)
	p.unsupportedIf(s.Type != "none" && hasFreqs, "%s rope scaling together with tensor %s", s.Type, ropeFreqs)
	switch {
	case s.Type == "longrope":
		p.unsupportedIf(!p.hasTensor(ropeShort), "longrope scaling without tensor %s", ropeShort)
		s.Factors, s.LongFactors = p.vector(ropeShort), p.vector(ropeLong)
		p.RopeScaling = s
	case s.Type != "none":
		p.RopeScaling = s
	case s.Factor > 0 && s.Factor != 1:
		p.RopeScaling = &RopeScaling{Type: "linear", Factor: s.Factor}
	case hasFreqs:
		p.RopeScaling = &RopeScaling{Type: "factors", Factors: p.vector(ropeFreqs)}
	}
}
