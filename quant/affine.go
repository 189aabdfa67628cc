package quant

import (
	"fmt"
	"math"
	"strings"

	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/packed"
)

// Affine is a level of integers whose groups have a scale and a bias in a 16-bit type, as Apple's
// MLX stores them. All errors are those of scales and biases as they are stored, which in bfloat16
// have 8 significant bits.
type Affine struct {
	method Method
	layout packed.AffineLayout
}

// IsAffine reports whether a level's name ends in the type of an [Affine] level.
func IsAffine(level string) bool {
	return strings.HasSuffix(level, "-bf16") || strings.HasSuffix(level, "-f16")
}

// ParseAffine parses a name such as cd-4b-g64-bf16: rtn, imatrix or cd, then the bits, the size of
// a group, and bf16 or f16.
func ParseAffine(level string) (Affine, error) {
	method, rest, _ := strings.Cut(level, "-")
	layout, ok := packed.ParseAffineLayout(rest)
	a := Affine{Method(method), layout}
	if !ok || a.method != RTN && a.method != Imatrix && a.method != CD {
		return Affine{}, fmt.Errorf("quant: level %q: want one like cd-4b-g64-bf16, of method rtn, imatrix or cd", level)
	}
	if err := layout.Check(0); err != nil {
		return Affine{}, fmt.Errorf("quant: level %q: %w", level, err)
	}
	return a, nil
}

// String returns the level name.
func (a Affine) String() string { return fmt.Sprintf("%s-%v", a.method, a.layout) }

// Affine returns the layout.
func (a Affine) Affine() packed.AffineLayout { return a.layout }

// Fits returns an error unless the groups divide a row.
func (a Affine) Fits(_, cols int) error { return a.layout.Check(cols) }

// Bytes returns the size of a rows x cols matrix at this level.
func (a Affine) Bytes(rows, cols int) int64 { return a.layout.Bytes(rows, cols) }

// ByRows is as for [Spec].
func (a Affine) ByRows() bool { return true }

// OrdersInputs is as for [Spec].
func (a Affine) OrdersInputs() bool { return a.method == CD }

// Build is as for [Spec].
func (a Affine) Build(w []float32, rows, cols int, f *obs.Factor) (packed.Matrix, error) {
	p, err := a.build(w, rows, cols, f)
	if err != nil {
		return nil, fmt.Errorf("quant: %v: %w", a, err)
	}
	return p, nil
}

func (a Affine) build(w []float32, rows, cols int, f *obs.Factor) (packed.Matrix, error) {
	if err := a.Fits(rows, cols); err != nil {
		return nil, err
	}
	if err := obs.Finite(w, cols); err != nil {
		return nil, err
	}
	if a.method != RTN && (f == nil || f.Cols() != cols) {
		return nil, fmt.Errorf("it needs calibration on %d inputs", cols)
	}
	l, n := a.layout, rows*cols/a.layout.Group
	s := &affineScales{
		layout: l, groups: cols / l.Group, scales: make([]uint16, n), biases: make([]uint16, n),
		form: form{top: float64(int(1)<<l.Bits - 1), affine: true, quick: true},
	}
	switch a.method {
	case RTN:
		return s.round(w, rows, cols, equal(cols))
	case Imatrix:
		return s.round(w, rows, cols, meanSquares(f))
	}
	return (&descent{scales: s, affine: true, part: l.Group, block: l.Group}).build(w, rows, cols, f, cdPasses(f))
}

// affineScales are the [scales] of an Affine level. A part is a block.
type affineScales struct {
	layout         packed.AffineLayout
	form           form
	groups         int
	scales, biases []uint16 // [rows][groups]
}

// near calls f with the number of the layout's type that is nearest to x, and with its finite
// neighbours; not at all if x is too large.
func (s *affineScales) near(x float64, f func(bits uint16, value float32)) {
	bits := s.layout.Encode(float32(x))
	if nearest := s.layout.Decode(bits); nearest-nearest != 0 {
		return
	}
	for _, d := range [3]int{0, -1, 1} {
		if size := int(bits&0x7fff) + d; size >= 0 && size <= 0x7fff {
			b := bits&0x8000 | uint16(size)
			if value := s.layout.Decode(b); value-value == 0 {
				f(b, value)
			}
		}
	}
}

func (s *affineScales) choose(row, group int, x, v []float64) bool {
	scale, offset := s.form.affineRange(x, v)
	t, at := s.form.errorBatch(), row*s.groups+group
	var found [maxErrors][2]uint16
	s.near(scale, func(scaleBits uint16, stored float32) {
		// The bias keeps the middle of the grid in place when the scale is rounded.
		s.near(offset+float64((scale-float64(stored))*s.form.top/2), func(biasBits uint16, bias float32) {
			if t.n < maxErrors {
				found[t.n] = [2]uint16{scaleBits, biasBits}
				t.addScale(newAffineScale(stored, bias))
			}
		})
	})
	best := math.Inf(1)
	for i, e := range t.errors(x, v) {
		if e < best {
			best, s.scales[at], s.biases[at] = e, found[i][0], found[i][1]
		}
	}
	return !math.IsInf(best, 1)
}

func (s *affineScales) grid(row, group int) (g affineScale, low, top float32) {
	at := row*s.groups + group
	return newAffineScale(s.layout.Decode(s.scales[at]), s.layout.Decode(s.biases[at])), 0, float32(s.form.top)
}

func (s *affineScales) refit(row, group int, e *quadratic) {
	now, _, _ := s.grid(row, group)
	a, _ := e.best()
	best, at := 0.0, row*s.groups+group
	s.near(float64(now.scale)+a, func(scaleBits uint16, scale float32) {
		step := float64(scale) - float64(now.scale)
		s.near(float64(now.offset)+(e.vr-float64(e.uv*step))/e.vv, func(biasBits uint16, bias float32) { // the best for this scale
			if change := e.change(step, float64(bias)-float64(now.offset)); change < best {
				best, s.scales[at], s.biases[at] = change, scaleBits, biasBits
			}
		})
	})
}

func (s *affineScales) refitUnits(int, int, *quadratic) {}

func (s *affineScales) pack(k *kernel.Panels) (packed.Matrix, error) {
	values := make([]float32, k.Rows*k.Cols)
	kernel.RowMajor(values, k.Data, k.Rows, k.Cols)
	codes := make([]uint8, len(values))
	for i, c := range values {
		codes[i] = uint8(c)
	}
	return packed.PackAffine(k.Rows, k.Cols, s.layout, codes, s.scales, s.biases)
}

// round rounds each group by itself, given the importance of each column.
func (s *affineScales) round(w []float32, rows, cols int, importance []float64) (packed.Matrix, error) {
	size := s.layout.Group
	x, codes := make([]float64, size), make([]uint8, len(w))
	for first := 0; first < len(w); first += size {
		row, col := first/cols, first%cols
		for i := range x {
			x[i] = float64(w[first+i])
		}
		if !s.choose(row, col/size, x, importance[col:col+size]) {
			return nil, scaleTooLarge(row, col, size)
		}
		g, _, _ := s.grid(row, col/size)
		for i, weight := range x {
			codes[first+i] = s.form.code(g.place(weight))
		}
	}
	return packed.PackAffine(rows, cols, s.layout, codes, s.scales, s.biases)
}
