package quant

import (
	"math"

	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/packed"
)

// Activations is a format of 8 bits for the inputs of a module. Each token has a scale of its own,
// found when it is computed (dynamic): max|x|/127 for integers, max|x|/448 for FP8 E4M3 numbers.
// Numbers are rounded to the nearest, ties to even. So vLLM runs W8A8 and W4A8 models.
//
// G. Xiao et al., SmoothQuant: Accurate and Efficient Post-Training Quantization for Large Language
// Models, arXiv 2211.10438, section 2; P. Micikevicius et al., FP8 Formats for Deep Learning, arXiv
// 2209.05433.
type Activations struct {
	format  string
	factors string // of the features, little-endian binary16; empty: none
}

// The formats of activations.
var (
	ActivationsINT8 = Activations{format: "int8"}
	ActivationsFP8  = Activations{format: "fp8"}
)

// For returns the format for the inputs of a module with the given weights. If their columns have
// factors, as [Smooth] gives it, the inputs are multiplied by these before they are rounded.
func (a Activations) For(w packed.Matrix) Activations {
	if s, ok := w.(*packed.Scaled); ok {
		a.factors = string(s.Factors())
	}
	return a
}

// String returns int8 or fp8.
func (a Activations) String() string { return a.format }

// Round rounds the input features of one token in place. If one is NaN or infinite, some become
// NaN.
func (a Activations) Round(x []float32) {
	if a.factors == "" {
		a.round(x)
		return
	}
	for j := range x {
		x[j] *= a.factor(j)
	}
	a.round(x)
	for j := range x {
		x[j] /= a.factor(j)
	}
}

// factor returns the factor of a feature.
func (a Activations) factor(j int) float32 {
	return float16.DecodeF16(uint16(a.factors[2*j]) | uint16(a.factors[2*j+1])<<8)
}

// round rounds the features of one token, which have no factors any more.
func (a Activations) round(x []float32) {
	most := largest(x)
	if most == 0 {
		return
	}
	if a.format == ActivationsFP8.format {
		scale := activationScale(most, packed.MaxE4M3)
		for i, v := range x {
			x[i] = scale * packed.DecodeE4M3(packed.EncodeE4M3(v/scale))
		}
		return
	}
	kernel.RoundTo(x, activationScale(most, int8Top))
}

// largest returns the largest magnitude, which is NaN if a number is.
func largest(x []float32) float32 {
	// Magnitudes are ordered like their bits, with NaN above all. Integers compare much faster.
	const sign = 1 << 31
	var most uint32
	for _, v := range x {
		most = max(most, math.Float32bits(v)&^sign)
	}
	return math.Float32frombits(most)
}

// activationScale returns the scale with which the largest number becomes top.
func activationScale(largest, top float32) float32 {
	return max(largest/top, math.SmallestNonzeroFloat32)
}
