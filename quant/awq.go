package quant

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/exact"
	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/packed"
)

// The searches of AWQ.
const (
	awqExponents = 20   // α = 0, 1/20, … 19/20
	awqShares    = 10   // of a group's range that clipping keeps: 1, 0.95, … 0.55
	awqRows      = 512  // most rows, of all modules that read an input, that α is chosen by
	awqLeast     = 1e-4 // floor of the sizes of inputs, relative to the largest, and of weights
)

// AWQ is a level of Activation-aware Weight Quantization: integers in groups, each weight rounded
// by itself, after every column was multiplied by a scale that grows with its input.
//
// The scale of column j is x_j^α / w_j^(1-α): x_j is the root mean square of the input, w_j the
// mean of |w| over the largest |w| of the same group. α is the value of a grid with the least
// squared error of the outputs, Δ·G·Δᵀ with G the Gram matrix of the inputs; if no α improves on
// plain rounding, all scales are 1. w_j and the error are taken over all modules that read the
// input, so that these share their scales and the inverse could become part of the norm before
// them. Then the range of each group is clipped where that lowers the error of its own weights.
//
// J. Lin et al., AWQ: Activation-aware Weight Quantization for LLM Compression and Acceleration,
// arXiv 2306.00978. The authors take the mean magnitude of inputs, which a Gram matrix does not
// have, sample tokens where this samples rows, and do not clip q and k.
type AWQ struct {
	plain Spec // what the scaled weights are rounded by
}

// ParseAWQ reads a level name with the layouts of [Parse], such as awq-4b-g128 or awq-3b-gall-sym.
func ParseAWQ(level string) (AWQ, error) {
	layout, ok := strings.CutPrefix(level, "awq-")
	plain, err := Parse(string(RTN) + "-" + layout)
	if !ok || err != nil {
		return AWQ{}, fmt.Errorf("quant: level %q: want bits of 2 to 8 and a group size, as in awq-4b-g128 or awq-3b-gall-sym", level)
	}
	return AWQ{plain}, nil
}

// String returns the level name.
func (a AWQ) String() string { return "awq-" + a.plain.layout.String() }

// Fits returns nil: every matrix can have the level.
func (a AWQ) Fits(rows, cols int) error { return a.plain.Fits(rows, cols) }

// Bytes is the size of a rows x cols matrix, the factors of its columns included.
func (a AWQ) Bytes(rows, cols int) int64 { return a.plain.Bytes(rows, cols) + packed.ScaledBytes(cols) }

// Build quantizes w (rows x cols, row-major), which it does not change. f is the factor of the
// module's Hessian. It returns an error if a weight is not finite, a scale does not fit in
// binary16, or f is missing or of another width.
func (a AWQ) Build(w []float32, rows, cols int, f *obs.Factor) (packed.Matrix, error) {
	if f == nil {
		return nil, fmt.Errorf("quant: %v needs calibration", a)
	}
	if f.Cols() != cols {
		return nil, fmt.Errorf("quant: %v: the Gram matrix has %d columns, the weights have %d", a, f.Cols(), cols)
	}
	if err := obs.Finite(w, cols); err != nil {
		return nil, fmt.Errorf("quant: %v: %w", a, err)
	}
	readers := f.Readers
	if readers == nil {
		readers = []obs.Weights{matrix{w, cols}}
	}
	factors := a.factors(sampleRows(readers, cols, awqRows), f)
	scaled := divided(w, factors)
	for rows := range slices.Chunk(scaled, awqRows*cols) {
		if err := a.clip(rows, factors, f.Gram()); err != nil {
			return nil, fmt.Errorf("quant: %v: %w", a, err)
		}
	}
	plain, err := a.plain.Build(scaled, rows, cols, nil)
	if err != nil {
		return nil, fmt.Errorf("quant: %v: %w", a, err)
	}
	return withFactors(plain, factors)
}

// withFactors returns a matrix whose columns have factors, which are binary16 numbers.
func withFactors(plain packed.Matrix, factors []float32) (packed.Matrix, error) {
	stored := make([]byte, 0, packed.ScaledBytes(len(factors)))
	for _, v := range factors {
		stored = binary.LittleEndian.AppendUint16(stored, float16.EncodeF16(v))
	}
	return packed.NewScaled(plain, stored)
}

// factors returns the inverse scale of each column, a binary16 number. w has rows of all modules
// that read the input.
func (a AWQ) factors(w []float32, f *obs.Factor) []float32 {
	stored := func(x float64) float32 { return float16.DecodeF16(float16.EncodeF16(float32(x))) }
	errorOf := func(factors []float32) float64 { return a.outputError(w, factors, f.Gram()) }
	return bestFactors(inputSizes(f.MeanSquares()), a.weightSizes(w, f.Cols()), awqExponents, awqExponents, stored, errorOf)
}

// bestFactors returns the inverses of the scales x^α / w^(1-α) with the least error, for the first
// n values of α = 0, 1/steps, 2/steps, …, or ones if these are no worse. inputs and weights have
// the logarithms of x and w for each column, and stored rounds a factor.
func bestFactors(inputs, weights []float64, n, steps int, stored func(float64) float32, errorOf func(factors []float32) float64) []float32 {
	best := slices.Repeat([]float32{1}, len(inputs))
	least := errorOf(best)
	logs, factors := make([]float64, len(inputs)), make([]float32, len(inputs))
	for k := range n {
		alpha := float64(k) / float64(steps)
		for j := range logs {
			logs[j] = float64(alpha*inputs[j]) - float64((1-alpha)*weights[j])
		}
		middle := (slices.Min(logs) + slices.Max(logs)) / 2 // becomes 1, so that all fit in binary16
		for j, v := range logs {
			factors[j] = stored(exact.Exp(middle - v))
		}
		if e := errorOf(factors); e < least {
			least = e
			copy(best, factors)
		}
	}
	return best
}

// inputSizes returns the logarithms of the root mean squares of the inputs.
func inputSizes(squares []float64) []float64 {
	sizes := make([]float64, len(squares))
	largest := slices.Max(squares)
	if largest == 0 {
		return sizes
	}
	for j, v := range squares {
		sizes[j] = exact.Log(max(math.Sqrt(v/largest), awqLeast))
	}
	return sizes
}

// weightSizes returns the logarithms of the mean sizes of the weights in each column, each relative
// to the largest of its group.
func (a AWQ) weightSizes(w []float32, cols int) []float64 {
	sizes := make([]float64, cols)
	for row := range slices.Chunk(w, cols) {
		at := 0
		for group := range slices.Chunk(row, a.plain.layout.Span(cols)) {
			if largest := max(slices.Max(group), -slices.Min(group)); largest > 0 {
				for j, v := range group {
					sizes[at+j] += math.Abs(float64(v) / float64(largest))
				}
			}
			at += len(group)
		}
	}
	for j, sum := range sizes {
		sizes[j] = exact.Log(max(sum/float64(len(w)/cols), awqLeast))
	}
	return sizes
}

// outputError is the squared error of the outputs when w is rounded with these factors, infinite if
// the scale of a group does not fit in binary16.
func (a AWQ) outputError(w, factors, gram []float32) float64 {
	scaled := divided(w, factors)
	change, err := a.change(scaled, scaled, factors)
	if err != nil {
		return math.Inf(1)
	}
	sum := 0.0
	for _, e := range squares(change, gram, len(factors), 0, len(factors)) {
		sum += e
	}
	return sum
}

// clip clips each group of the scaled weights w to the share of its range with the least error: the
// steps of the grid become smaller, for the price of the outliers.
func (a AWQ) clip(w, factors, gram []float32) error {
	cols := len(factors)
	groups, span := a.plain.layout.Groups(cols), a.plain.layout.Span(cols)
	whole, clipped := slices.Clone(w), make([]float32, len(w))
	least := make([]float64, len(w)/cols*groups)
	for k := range awqShares {
		share := 1 - float32(k)/(2*awqShares)
		for first := 0; first < len(w); first += cols {
			for at := first; at < first+cols; at += span {
				end := min(at+span, first+cols)
				low, high := min(slices.Min(whole[at:end]), 0)*share, max(slices.Max(whole[at:end]), 0)*share
				for j := at; j < end; j++ {
					clipped[j] = min(max(whole[j], low), high)
				}
			}
		}
		change, err := a.change(clipped, whole, factors)
		if err != nil {
			return err
		}
		for g := range groups {
			first, last := g*span, min((g+1)*span, cols)
			for i, e := range squares(change, gram, cols, first, last) {
				if now := &least[i*groups+g]; k == 0 || e < *now {
					*now = e
					copy(w[i*cols+first:i*cols+last], clipped[i*cols+first:])
				}
			}
		}
	}
	return nil
}

// change returns the change of the weights, without scales, when the scaled w are stored as x
// rounded.
func (a AWQ) change(x, w, factors []float32) ([]float32, error) {
	rows := len(w) / len(factors)
	p, err := a.plain.Build(x, rows, len(factors), nil)
	if err != nil {
		return nil, err
	}
	d := make([]float32, len(w))
	p.DecodeRows(0, rows, d)
	for i, v := range w {
		d[i] = (d[i] - v) * factors[i%len(factors)]
	}
	return d, nil
}

// squares returns d·G·dᵀ for each row d of a matrix, restricted to the columns [first, last) of
// cols.
func squares(d, gram []float32, cols, first, last int) []float64 {
	rows := len(d) / cols
	p := kernel.NewPanels(rows, last-first)
	p.PackStrided(0, d[first:], cols, rows)
	product := make([]float32, (last-first)*rows) // G·dᵀ
	kernel.MatMul(product, rows, gram[first*cols+first:], cols, last-first, p, 0, p.Panels(), false)
	sums := make([]float64, rows)
	for j := first; j < last; j++ {
		for i, v := range product[(j-first)*rows:][:rows] {
			sums[i] += float64(float64(v) * float64(d[i*cols+j]))
		}
	}
	return sums
}

// divided returns w with each column divided by its factor.
func divided(w, factors []float32) []float32 {
	scaled := make([]float32, len(w))
	for i, v := range w {
		scaled[i] = v / factors[i%len(factors)]
	}
	return scaled
}

// sampleRows returns at most n rows of some matrices, evenly spaced.
func sampleRows(from []obs.Weights, cols, n int) []float32 {
	all := 0
	for _, w := range from {
		rows, _ := w.Shape()
		all += rows
	}
	// An odd step reaches every dimension of the heads, whose number is a power of 2.
	step := (all+n-1)/n | 1
	var sample []float32
	at := 0
	for _, w := range from {
		rows, _ := w.Shape()
		for ; at < rows; at += step {
			sample = append(sample, make([]float32, cols)...)
			w.DecodeRows(at, 1, sample[len(sample)-cols:])
		}
		at -= rows
	}
	return sample
}

// matrix is a row-major matrix as obs.Weights.
type matrix struct {
	data []float32
	cols int
}

func (m matrix) Shape() (rows, cols int) { return len(m.data) / m.cols, m.cols }

func (m matrix) DecodeRows(first, n int, dst []float32) { copy(dst, m.data[first*m.cols:][:n*m.cols]) }
