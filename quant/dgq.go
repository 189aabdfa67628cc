package quant

import (
	"fmt"
	"math"
	"slices"

	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/packed"
)

// DGQ is a level of dual-grained quantization: integers in groups, whose scales are small multiples
// of a scale of the row, so that a weight without this one is an integer of 8 bits.
//
// For each row eight scales are tried, with which the multiple of the group with the widest range
// is between half of the largest one and that. Each group takes the multiple that covers its range,
// or one of the two below, which clip it, by the squared errors weighted by their cost when GPTQ
// reaches the column; the scale with the least sum over the groups counts. The codes then absorb
// one another's errors, in the order of the inputs' size, which needs some thousand calibration
// tokens: with one thousand it did worse than the authors' rounding on a small model, with eight
// much better.
//
// L. Zhang et al., Dual Grained Quantization: Efficient Fine-Grained Quantization for LLM, arXiv
// 2310.04836. The authors search the scales of groups first and the scales of rows afterwards, and
// round each weight by itself.
type DGQ struct{ layout packed.Layout }

// ParseDGQ reads a level name, such as dgq-4b-g128; 8 bits leave no room for multiples.
func ParseDGQ(level string) (DGQ, error) {
	layout, err := parseLayout("dgq", level)
	if err == nil && layout.Bits == 8 {
		err = fmt.Errorf("quant: level %q: multiples of 8-bit integers do not fit in 8 bits; want at most 7", level)
	}
	return DGQ{layout}, err
}

// String returns the level name.
func (d DGQ) String() string { return "dgq-" + d.layout.String() }

// Fits returns nil: every matrix can have the level.
func (d DGQ) Fits(rows, cols int) error { return nil }

// Bytes is the size of a rows x cols matrix, both kinds of scales included.
func (d DGQ) Bytes(rows, cols int) int64 { return d.layout.DualGrainedBytes(rows, cols) }

// Build quantizes w (rows x cols, row-major), which it does not change. f is the factor of the
// module's Hessian. It returns an error if a weight is not finite, a scale does not fit in
// binary16, or f is missing or of another width.
func (d DGQ) Build(w []float32, rows, cols int, f *obs.Factor) (packed.Matrix, error) {
	if err := checkCalibrated(w, cols, f); err != nil {
		return nil, fmt.Errorf("quant: %v: %w", d, err)
	}
	importance := conditional(f.InverseDiag())
	groups, span := d.layout.Groups(cols), d.layout.Span(cols)
	multiples, zeros, scales := make([]uint8, rows*groups), make([]uint8, rows*groups), make([]uint16, rows)
	for i := range rows {
		row := d.row(w[i*cols:][:cols], importance)
		if row.scale >= 0x7c00 {
			return nil, fmt.Errorf("quant: %v: the scale of row %d does not fit in 16 bits", d, i)
		}
		scales[i] = row.scale
		copy(multiples[i*groups:], row.multiples)
		copy(zeros[i*groups:], row.zeros)
	}
	codes, err := absorb(f, w, rows, cols, func(row, col int, v float32) (uint8, float32) {
		at := row*groups + col/span
		g := d.grid(float16.DecodeF16(scales[row]), multiples[at], zeros[at])
		c := g.code(v)
		return uint8(c + g.zero), g.scale * c
	})
	if err != nil {
		return nil, fmt.Errorf("quant: %v: %w", d, err)
	}
	return packed.PackDualGrained(rows, cols, d.layout, codes, multiples, zeros, scales)
}

// grid returns the grid of a group, given the scale of its row.
func (d DGQ) grid(scale float32, multiple, zero uint8) grid {
	z := float32(zero)
	return grid{scale: scale * float32(multiple), zero: z, low: -z, top: float32(d.layout.MaxCode()) - z}
}

// dualRow holds the grids of a row.
type dualRow struct {
	scale            uint16 // binary16 bits
	multiples, zeros []uint8
}

// row chooses the grids of a row.
func (d DGQ) row(w []float32, importance []float64) (best dualRow) {
	widest := float32(0)
	for group := range slices.Chunk(w, d.layout.Span(len(w))) {
		widest = max(widest, max(slices.Max(group), 0)/2-min(slices.Min(group), 0)/2) // halves stay finite
	}
	top, most := float32(d.layout.MaxCode()), float32(int(127)>>(d.layout.Bits-1))
	least := math.Inf(1)
	for k := range 8 {
		multiple := most * (1 - float32(k)/16)
		now := dualRow{scale: max(float16.EncodeF16(widest/top/multiple*2), 1)}
		if now.scale >= 0x7c00 {
			return now
		}
		sum, at := 0.0, 0
		for group := range slices.Chunk(w, d.layout.Span(len(w))) {
			m, zero, e := d.group(group, importance[at:], float16.DecodeF16(now.scale))
			now.multiples, now.zeros = append(now.multiples, m), append(now.zeros, zero)
			sum += e
			at += len(group)
		}
		if sum < least {
			best, least = now, sum
		}
	}
	return best
}

// group chooses the multiple and the zero of a group for a scale of its row, and returns the error
// with them. The grid covers the middle of the range.
func (d DGQ) group(w []float32, importance []float64, scale float32) (multiple, zero uint8, least float64) {
	top := float32(d.layout.MaxCode())
	low, high := min(slices.Min(w), 0), max(slices.Max(w), 0)
	least = math.Inf(1)
	tries := 0
	covers := math.Ceil(float64((high/scale - low/scale) / top))
	for m := int(min(max(covers, 1), 127)); m > 0 && tries < 3; m-- {
		step := scale * float32(m)
		z := min(max(round(min(top/2-(high/step+low/step)/2, top)), 0), top)
		if m*int(max(z, top-z)) > 127 {
			continue
		}
		tries++
		sum := 0.0
		g := d.grid(scale, uint8(m), uint8(z))
		for i, v := range w {
			e := float64(g.scale*g.code(v)) - float64(v)
			sum += float64(importance[i] * float64(e*e))
		}
		if sum < least {
			multiple, zero, least = uint8(m), uint8(z), sum
		}
	}
	return multiple, zero, least
}
