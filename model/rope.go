package model

import (
	"cmp"
	"math"

	"github.com/paretopress/paretopress/internal/exact"
	"github.com/paretopress/paretopress/internal/fault"
)

// RopeScaling changes the rotary frequencies to extend a model to more positions than it was first
// trained for.
type RopeScaling struct {
	Type   string  // linear, llama3, yarn, longrope or factors
	Factor float64 // divisor of every frequency (linear) or of the low ones (llama3, yarn)

	// For Llama 3: wavelengths below OriginalMaxPositions/HighFreqFactor are unchanged, those above
	// OriginalMaxPositions/LowFreqFactor are scaled, and those between are interpolated.
	LowFreqFactor, HighFreqFactor float64
	OriginalMaxPositions          int // for YaRN too

	// For YaRN: pairs that rotate more than BetaFast times within OriginalMaxPositions are
	// unchanged, those that rotate less than BetaSlow times are scaled, and those between are
	// interpolated, from whole pairs on unless Fractional is set. Queries and keys are multiplied
	// by Attention.
	BetaFast, BetaSlow float64
	Fractional         bool
	Attention          float64

	// Factors holds a divisor for each frequency (length HeadDim/2). GGUF files hold Llama 3's
	// scaling in this form, as tensor rope_freqs.weight.
	Factors []float32
	// For LongRoPE (Ding et al., arXiv 2402.13753): LongFactors replace Factors in texts that are
	// longer than OriginalMaxPositions. Attention applies to texts of any length.
	LongFactors []float32

	// QueryGrowth sharpens attention in long texts, as in Ministral 3. The query at position p is
	// multiplied by 1 + QueryGrowth·ln(1 + ⌊p/OriginalMaxPositions⌋).
	QueryGrowth float64
}

// InvFreq returns the rotary frequency of each rotated pair of a head, including
// RopeScaling: at position p, pair i is rotated by the angle p·InvFreq[i].
//
// Su et al., RoFormer, arXiv 2104.09864; Peng et al., YaRN, arXiv 2309.00071; Llama 3's scaling as
// in Hugging Face transformers.
func (c Config) InvFreq() []float32 {
	if c.RotaryDim > 0 {
		c.HeadDim = c.RotaryDim
	}
	f := make([]float32, c.HeadDim/2)
	for i := range f {
		f[i] = float32(exact.Exp(-float64(exact.Log(c.RopeTheta) * float64(2*i) / float64(c.HeadDim))))
	}
	s := c.RopeScaling
	if s == nil {
		return f
	}
	low, high := s.yarnRange(c.HeadDim, c.RopeTheta)
	for i := range f {
		switch s.Type {
		case "linear":
			f[i] /= float32(s.Factor)
		case "factors", "longrope":
			f[i] /= s.Factors[i]
		case "llama3":
			f[i] = float32(s.llama3(float64(f[i])))
		case "yarn":
			scaled := min(max((float64(i)-low)/(high-low), 0), 1) // share that is scaled
			f[i] = float32(float64(float64(f[i])/s.Factor*scaled) + float64(float64(f[i])*(1-scaled)))
		}
	}
	return f
}

// LongInvFreq returns the frequencies that replace those of [Config.InvFreq] in texts that are
// longer than RopeScaling.OriginalMaxPositions. It returns nil unless the model uses LongRoPE.
func (c Config) LongInvFreq() []float32 {
	if c.RopeScaling == nil || c.RopeScaling.LongFactors == nil {
		return nil
	}
	c.RopeScaling = &RopeScaling{Type: "factors", Factors: c.RopeScaling.LongFactors}
	return c.InvFreq()
}

// LocalInvFreq returns the frequencies of layers with a sliding window.
func (c Config) LocalInvFreq() []float32 {
	if c.LocalTheta > 0 {
		c.RopeTheta, c.RopeScaling, c.HeadDim = c.LocalTheta, nil, cmp.Or(c.LocalHeadDim, c.HeadDim)
	}
	return c.InvFreq()
}

func (s *RopeScaling) llama3(freq float64) float64 {
	context := float64(s.OriginalMaxPositions)
	wavelength := 2 * math.Pi / freq
	switch {
	case wavelength < context/s.HighFreqFactor:
		return freq
	case wavelength > context/s.LowFreqFactor:
		return freq / s.Factor
	}
	smooth := (context/wavelength - s.LowFreqFactor) / (s.HighFreqFactor - s.LowFreqFactor)
	return float64((1-smooth)*(freq/s.Factor)) + float64(smooth*freq)
}

// yarnRange returns the pairs between which YaRN interpolates.
func (s *RopeScaling) yarnRange(headDim int, theta float64) (low, high float64) {
	if s.Type != "yarn" {
		return 0, 1
	}
	pair := func(rotations float64) float64 {
		return float64(headDim) * exact.Log(float64(s.OriginalMaxPositions)/(2*math.Pi*rotations)) / (2 * exact.Log(theta))
	}
	low, high = pair(s.BetaFast), pair(s.BetaSlow)
	if !s.Fractional {
		low, high = math.Floor(low), math.Ceil(high)
	}
	low, high = max(low, 0), min(high, float64(headDim-1))
	if low == high {
		high += 0.001 // as in transformers and llama.cpp
	}
	return low, high
}

// yarnAttention returns the factor of queries and keys that YaRN recommends.
func yarnAttention(factor, scale float64) float64 {
	if factor <= 1 {
		return 1
	}
	return float64(0.1*scale*exact.Log(factor)) + 1
}

// RopeAttention returns the number by which queries and keys are multiplied when they are rotated.
func (c Config) RopeAttention() float32 {
	if s := c.RopeScaling; s != nil && (s.Type == "yarn" || s.Type == "longrope") {
		return float32(s.Attention)
	}
	return 1
}

// extendPositions raises the number of positions to what YaRN makes of the original ones: model
// cards tell users to add the scaling, but not to change the number.
func (c *Config) extendPositions() {
	if s := c.RopeScaling; s != nil && s.Type == "yarn" && s.Factor*float64(s.OriginalMaxPositions) < math.MaxInt32 {
		c.MaxPositions = max(c.MaxPositions, int(s.Factor*float64(s.OriginalMaxPositions)))
	}
}

func positive(x float64) bool { return x > 0 && x <= math.MaxFloat32 }

// checkFactors checks that there is a valid divisor for each rotary pair.
func checkFactors(name string, factors []float32, pairs int) error {
	if len(factors) != pairs {
		return fault.Malformed("%d %ss for %d rotary pairs", len(factors), name, pairs)
	}
	for i, f := range factors {
		if !positive(float64(f)) {
			return fault.Malformed("%s %d is %v, want a positive number", name, i, f)
		}
	}
	return nil
}

func (s *RopeScaling) check(headDim int) error {
	if s == nil {
		return nil
	}
	switch s.Type {
	case "linear":
		if !positive(s.Factor) {
			return fault.Malformed("linear rope scaling has factor %v, want a positive number", s.Factor)
		}
	case "llama3":
		if !positive(s.Factor) || !positive(s.LowFreqFactor) || !positive(s.HighFreqFactor) ||
			s.HighFreqFactor <= s.LowFreqFactor || s.OriginalMaxPositions < 1 {
			return fault.Malformed("llama3 rope scaling has factor %v, low %v, high %v, original positions %d",
				s.Factor, s.LowFreqFactor, s.HighFreqFactor, s.OriginalMaxPositions)
		}
	case "yarn":
		if !positive(s.Factor) || !positive(s.Attention) || !positive(s.BetaSlow) || !positive(s.BetaFast) || s.BetaFast < s.BetaSlow || s.OriginalMaxPositions < 1 {
			return fault.Malformed("yarn rope scaling has factor %v, beta %v to %v, attention factor %v, original positions %d",
				s.Factor, s.BetaFast, s.BetaSlow, s.Attention, s.OriginalMaxPositions)
		}
	case "factors":
		return checkFactors("rope factor", s.Factors, headDim/2)
	case "longrope":
		if !positive(s.Attention) || s.OriginalMaxPositions < 1 {
			return fault.Malformed("longrope scaling has attention factor %v, original positions %d", s.Attention, s.OriginalMaxPositions)
		}
		return cmp.Or(checkFactors("short_factor", s.Factors, headDim/2), checkFactors("long_factor", s.LongFactors, headDim/2))
	default:
		return fault.Unsupported("rope scaling of type %q", s.Type)
	}
	return nil
}
