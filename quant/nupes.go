package quant

import (
	"fmt"
	"math"
	"slices"

	"github.com/paretopress/paretopress/internal/exact"
	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/packed"
)

// NUPES is a level of integers that stand for powers, with an exponent that is searched for each
// matrix.
//
// The integer q of a weight w in a group with the largest size t is about M·sign(w)·|w/t|^a, M =
// 2^(b-1)-1, and stands for s·sign(q)·M·|q/M|^(1/a), s = t/M: below a = 1 small weights, of which
// there are many, get more of the integers. Among the exponents 10/32, 11/32, … 1 that with the least
// squared error counts. With a = 1 the level is symmetric rounding to nearest. The numbers of the
// integers are stored, not the exponent.
//
// E. Yvinec et al., PowerQuant: Automorphism Search for Non-Uniform Quantization, arXiv 2301.09858;
// NUPES: Non-Uniform Post-Training Quantization via Power Exponent Search, arXiv 2308.05600. The
// authors round the power; here a weight gets the integer whose number is nearest. NUPES then learns
// the rounding of each weight by gradients; here weights absorb one another's errors instead.
type NUPES struct{ layout packed.Layout }

// nupesRows is the greatest number of rows that the exponent is chosen by.
const nupesRows = 128

// ParseNUPES reads a level name, such as nupes-4b-g64 or nupes-4b-gall.
func ParseNUPES(level string) (NUPES, error) {
	layout, err := parseLayout("nupes", level)
	return NUPES{layout}, err
}

// String returns the level name.
func (n NUPES) String() string { return "nupes-" + n.layout.String() }

// Fits returns nil: every matrix can have the level.
func (n NUPES) Fits(rows, cols int) error { return nil }

// Bytes is the size of a rows x cols matrix, scales and the codebook included.
func (n NUPES) Bytes(rows, cols int) int64 { return n.layout.SharedCodebookBytes(rows, cols) }

// Build quantizes w (rows x cols, row-major), which it does not change. It returns an error if a
// weight is not finite or does not fit in binary16, or f, the factor of the module's Hessian, is
// missing or of another width.
func (n NUPES) Build(w []float32, rows, cols int, f *obs.Factor) (packed.Matrix, error) {
	if err := checkCalibrated(w, cols, f); err != nil {
		return nil, fmt.Errorf("quant: %v: %w", n, err)
	}
	sample := sampleRows([]obs.Weights{matrix{w, cols}}, cols, nupesRows)
	exponent, least := float32(1), math.Inf(1)
	for k := 32; k >= 10; k-- {
		a := float32(k) / 32
		if _, _, e, err := n.round(sample, cols, a); err == nil && e < least {
			exponent, least = a, e
		}
	}
	_, scales, _, err := n.round(w, cols, exponent)
	if err != nil {
		return nil, fmt.Errorf("quant: %v: %w", n, err)
	}
	values, book := n.numbers(exponent)
	groups, span := n.layout.Groups(cols), n.layout.Span(cols)
	codes, err := absorb(f, w, rows, cols, func(row, col int, v float32) (uint8, float32) {
		scale := float16.DecodeF16(scales[row*groups+col/span])
		c := 1 + nearestOf(values[1:], v/scale)
		return uint8(c), scale * values[c]
	})
	if err != nil {
		return nil, fmt.Errorf("quant: %v: %w", n, err)
	}
	return packed.PackSharedCodebook(rows, cols, n.layout, codes, scales, book)
}

// numbers returns what the integers stand for with scale 1, ascending, and the same as binary16 bits.
// The first, of -M-1, is not used.
func (n NUPES) numbers(exponent float32) (values []float32, bits []uint16) {
	top := 1<<(n.layout.Bits-1) - 1
	for q := -top - 1; q <= top; q++ {
		v := float64(max(q, -q, 1)) / float64(top)
		if exponent < 1 {
			v = exact.Exp(exact.Log(v) / float64(exponent))
		}
		h := float16.EncodeF16(float32(v * float64(top)))
		if q == 0 {
			h = 0
		} else if q < 0 {
			h |= 1 << 15
		}
		values, bits = append(values, float16.DecodeF16(h)), append(bits, h)
	}
	return values, bits
}

// round returns the integers and scales of w for an exponent, and the squared error.
func (n NUPES) round(w []float32, cols int, exponent float32) (codes []uint8, scales []uint16, squares float64, err error) {
	values, _ := n.numbers(exponent)
	most := values[len(values)-1]
	codes = make([]uint8, 0, len(w))
	for first := 0; first < len(w); first += cols {
		for group := range slices.Chunk(w[first:first+cols], n.layout.Span(cols)) {
			top := max(slices.Max(group), -slices.Min(group))
			h := max(float16.EncodeF16(top/most), 1) // at least the smallest positive number
			if h >= 0x7c00 {
				return nil, nil, 0, fmt.Errorf("row %d: the scale of weights up to %v does not fit in 16 bits", first/cols, top)
			}
			scale := float16.DecodeF16(h)
			for _, v := range group {
				c := 1 + nearestOf(values[1:], v/scale) // the first is below the scale
				codes = append(codes, uint8(c))
				d := float64(scale*values[c]) - float64(v)
				squares += float64(d * d)
			}
			scales = append(scales, h)
		}
	}
	return codes, scales, squares, nil
}
