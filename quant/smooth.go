package quant

import (
	"fmt"
	"math"
	"slices"

	"github.com/paretopress/paretopress/internal/exact"
	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/packed"
)

// smoothExponents is the number of values that SmoothQuant's α is chosen from: 0, 1/10, … 1.
const smoothExponents = 11

// Smooth is the level int8 after SmoothQuant, for inputs that are rounded to 8 bits too: every
// input feature is divided by a scale, and the column of the weights multiplied by it, so that a
// few large features no longer determine the steps of all others.
//
// The scale of column j is x_j^α / w_j^(1-α): x_j is the root mean square of the input and w_j the
// largest |w|, both over all modules that read the input, so that these share their scales and the
// norm before them can take over the division. An input that only one module reads comes from no
// norm and has scales of 1. α is the value of a grid with the least error of the outputs from
// rounding weights and inputs; if none improves on int8, all scales are 1. Scales are rounded to
// powers of 2: dividing by them then changes no bit but the exponent, in a norm of 16 bits as here.
//
// G. Xiao et al., SmoothQuant: Accurate and Efficient Post-Training Quantization for Large Language
// Models, arXiv 2211.10438. The authors take the largest |x| of each feature, which a Gram matrix
// does not have, and one α for the whole model.
type Smooth struct{}

// ParseSmooth reads the level name, which is smooth-int8.
func ParseSmooth(level string) (Smooth, error) {
	if level != "smooth-int8" {
		return Smooth{}, fmt.Errorf("quant: level %q: want smooth-int8", level)
	}
	return Smooth{}, nil
}

// String returns the level name.
func (Smooth) String() string { return "smooth-int8" }

// Fits returns nil: every matrix can have the level.
func (Smooth) Fits(rows, cols int) error { return nil }

// Bytes is the size of a rows x cols matrix, the factors of its columns included.
func (Smooth) Bytes(rows, cols int) int64 {
	return layoutInt8.Bytes(rows, cols) + packed.ScaledBytes(cols)
}

// Layout returns the layout of the integers.
func (Smooth) Layout() (packed.Layout, bool) { return layoutInt8, true }

// Build quantizes w (rows x cols, row-major), which it does not change. f is the factor of the
// module's Hessian. It returns an error if a weight is not finite, a scale does not fit in
// binary16, or f is missing or of another width.
func (s Smooth) Build(w []float32, rows, cols int, f *obs.Factor) (packed.Matrix, error) {
	if err := checkCalibrated(w, cols, f); err != nil {
		return nil, fmt.Errorf("quant: %v: %w", s, err)
	}
	factors := slices.Repeat([]float32{1}, cols)
	if len(f.Readers) > 1 {
		factors = smoothFactors(sampleRows(f.Readers, cols, awqRows), f.MeanSquares())
	}
	plain, err := Spec{method: INT8, layout: layoutInt8}.Build(divided(w, factors), rows, cols, nil)
	if err != nil {
		return nil, fmt.Errorf("quant: %v: %w", s, err)
	}
	return withFactors(plain, factors)
}

// smoothFactors returns the inverse scale of each column, a power of 2. w has rows of all modules
// that read the input, and squares its mean squares.
func smoothFactors(w []float32, squares []float64) []float32 {
	cols := len(squares)
	inputs, weights := inputSizes(squares), make([]float64, cols)
	for i, v := range w {
		weights[i%cols] = max(weights[i%cols], math.Abs(float64(v)))
	}
	largest := slices.Max(weights)
	for j, v := range weights {
		weights[j] = exact.Log(max(v/max(largest, math.SmallestNonzeroFloat32), awqLeast))
	}
	errorOf := func(factors []float32) float64 { return smoothError(w, factors, squares) }
	return bestFactors(inputs, weights, smoothExponents, smoothExponents-1, powerOf2, errorOf)
}

// powerOf2 returns the power of 2 whose logarithm is nearest to x's, which is positive.
func powerOf2(x float64) float32 {
	fraction, exponent := math.Frexp(x)
	if fraction < math.Sqrt2/2 {
		exponent--
	}
	return float32(math.Ldexp(1, exponent))
}

// smoothError estimates the squared error of the outputs when weights divided by the factors, and
// inputs times the factors, are rounded to 8 bits, each with an error that is uniform in a step.
// The step of a token follows from its largest input: for normal inputs with variances v, the mean
// square of that is at most (105·Σv⁴)^¼, by Jensen's inequality for the eighth moments.
func smoothError(w, factors []float32, squares []float64) float64 {
	cols := len(factors)
	energy, eighth := 0.0, 0.0 // Σ v and Σ v⁴
	for j, f := range factors {
		v := squares[j] * float64(f) * float64(f) // exact but for the first product
		energy += v
		eighth += float64(float64(v*v) * float64(v*v))
	}
	largestInput := math.Sqrt(math.Sqrt(105 * eighth))
	sum := 0.0
	for row := range slices.Chunk(w, cols) {
		norm, largest := 0.0, 0.0
		for j, x := range row {
			v := float64(x / factors[j])
			norm += float64(v * v)
			largest = max(largest, math.Abs(v))
		}
		sum += float64(largest*largest*energy) + float64(largestInput*norm)
	}
	return sum
}
