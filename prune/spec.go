package prune

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/packed"
)

// Method is a way to choose the weights to remove.
type Method string

// The methods, as written in level names.
const (
	Magnitude Method = "magnitude"
	SparseGPT Method = "sparsegpt"
	Wanda     Method = "wanda"
)

// million is a sparsity of 1 in millionths, the resolution of level names.
const million = 1_000_000

// Spec is a sparse level: a share of the weights to remove, or a pattern such as 2 of every 4 to
// keep.
type Spec struct {
	method     Method
	millionths int
	keep, of   int // pattern; 0: none
	before     int // see After
}

// New returns the level that removes millionths/1e6 of the weights, 0 to 1e6.
func New(m Method, millionths int) (Spec, error) {
	if err := m.check(); err != nil {
		return Spec{}, err
	}
	if millionths < 0 || millionths > million {
		return Spec{}, fmt.Errorf("prune: sparsity %v is not between 0 and 1", float64(millionths)/million)
	}
	return Spec{method: m, millionths: millionths}, nil
}

// NewPattern returns the level that keeps keep of every of consecutive weights of a row. of is 2,
// 4, 8, 16 or 32, and keep is from 1 to of-1.
func NewPattern(m Method, keep, of int) (Spec, error) {
	if err := m.check(); err != nil {
		return Spec{}, err
	}
	if !slices.Contains([]int{2, 4, 8, 16, 32}, of) || keep < 1 || keep >= of {
		return Spec{}, fmt.Errorf("prune: pattern %d:%d; want N:M with N below M and an M of 2, 4, 8, 16 or 32, such as 2:4", keep, of)
	}
	return Spec{method: m, millionths: million / of * (of - keep), keep: keep, of: of}, nil
}

func (m Method) check() error {
	if m != Magnitude && m != SparseGPT && m != Wanda {
		return fmt.Errorf("prune: unknown method %q; want magnitude, wanda or sparsegpt", m)
	}
	return nil
}

// Parse parses a level name: a method, "-" and a sparsity from 0 to 1 with up to 6 decimals, such
// as magnitude-0.50 or sparsegpt-0.4271, or a pattern, such as sparsegpt-2:4.
func Parse(level string) (Spec, error) {
	method, sparsity, ok := strings.Cut(level, "-")
	if !ok {
		return Spec{}, fmt.Errorf("prune: level %q has no sparsity; want one like sparsegpt-0.50", level)
	}
	if keep, of, ok := strings.Cut(sparsity, ":"); ok {
		n, err := strconv.Atoi(keep)
		m, err2 := strconv.Atoi(of)
		if err != nil || err2 != nil || strconv.Itoa(n) != keep || strconv.Itoa(m) != of {
			return Spec{}, fmt.Errorf("prune: level %q: %q is not a pattern such as 2:4", level, sparsity)
		}
		s, err := NewPattern(Method(method), n, m)
		if err != nil {
			return Spec{}, fmt.Errorf("%w (level %q)", err, level)
		}
		return s, nil
	}
	whole, decimals, point := strings.Cut(sparsity, ".")
	n, err := strconv.ParseUint(whole+decimals+strings.Repeat("0", max(0, 6-len(decimals))), 10, 32)
	if len(whole) != 1 || point && (len(decimals) < 1 || len(decimals) > 6) || err != nil || n > million {
		return Spec{}, fmt.Errorf("prune: level %q: sparsity %q is not a number from 0 to 1 with up to 6 decimals", level, sparsity)
	}
	s, err := New(Method(method), int(n))
	if err != nil {
		return Spec{}, fmt.Errorf("%w (level %q)", err, level)
	}
	return s, nil
}

// String returns the level name. A sparsity has at least 2 decimals, and no more than needed.
func (s Spec) String() string {
	if s.of > 0 {
		return fmt.Sprintf("%s-%d:%d", s.method, s.keep, s.of)
	}
	digits := fmt.Sprintf("%07d", s.millionths)
	decimals := strings.TrimRight(digits[3:], "0")
	return fmt.Sprintf("%s-%s.%s%s", s.method, digits[:1], digits[1:3], decimals)
}

// Pattern returns the pattern: keep of every of consecutive weights are kept. ok is false if the
// level has no pattern.
func (s Spec) Pattern() (keep, of int, ok bool) { return s.keep, s.of, s.of > 0 }

// Fits returns an error if a rows x cols matrix cannot have this level.
func (s Spec) Fits(_, cols int) error {
	if s.of > 0 && cols%s.of != 0 {
		return fmt.Errorf("prune: %v needs rows of a multiple of %d weights, not %d", s, s.of, cols)
	}
	return nil
}

// Method returns the method that chooses the weights to remove.
func (s Spec) Method() Method { return s.method }

// Sparsity returns the share of the weights that is removed, 0 to 1.
func (s Spec) Sparsity() float64 { return float64(s.millionths) / million }

// Zeros returns the number of weights removed from n: Sparsity()·n rounded to the nearest integer,
// halves up. With a pattern, n is a multiple of its length.
func (s Spec) Zeros(n int) int {
	if s.of > 0 {
		return n / s.of * (s.of - s.keep)
	}
	return s.share(s.before+n) - s.share(s.before)
}

// After returns the level for a part of a matrix that follows the given number of weights. Parts that
// are pruned separately, such as the experts of a stack, then have as many zeros as the whole.
func (s Spec) After(weights int) Spec {
	s.before = weights
	return s
}

// share returns Sparsity()·n, rounded.
func (s Spec) share(n int) int {
	// n = a·1e6 + b keeps the products below 2^63 for every n, whatever the size of an int.
	all, part := int64(n), int64(s.millionths)
	return int(all/million*part + (all%million*part+million/2)/million)
}

// Bytes returns the size of a rows x cols matrix at this level.
func (s Spec) Bytes(rows, cols int) int64 {
	return packed.BitmaskBytes(rows, cols, int64(rows*cols-s.Zeros(rows*cols)))
}

// Build prunes w (rows x cols, row-major), which it does not change. f is the factor of the
// module's Hessian; nil for magnitude pruning. It returns an error if a weight is not finite or f
// is missing or has another width.
//
// Weights are stored as binary16 numbers, or as bfloat16 if one is too large for that.
func (s Spec) Build(w []float32, rows, cols int, f *obs.Factor) (packed.Matrix, error) {
	if err := s.Fits(rows, cols); err != nil {
		return nil, err
	}
	if err := check(s, s.method != Magnitude, w, rows, cols, f); err != nil {
		return nil, err
	}
	switch s.method {
	case Magnitude:
		return s.magnitude(w, rows, cols)
	case Wanda:
		return s.wanda(w, rows, cols, f)
	}
	return removeWithFeedback(w, rows, cols, f, s.Zeros(len(w)), s.keep, s.of)
}

// check returns an error if a level cannot be built of these weights and this factor, which only a
// calibrated one needs.
func check(level fmt.Stringer, calibrated bool, w []float32, rows, cols int, f *obs.Factor) error {
	if rows <= 0 || cols <= 0 || len(w) != rows*cols {
		panic(fmt.Sprintf("prune: %d weights for a %d x %d matrix", len(w), rows, cols))
	}
	if err := obs.Finite(w, cols); err != nil {
		return fmt.Errorf("prune: %v: %w", level, err)
	}
	switch {
	case !calibrated:
		return nil
	case f == nil:
		return fmt.Errorf("prune: %v needs calibration", level)
	case f.Cols() != cols:
		return fmt.Errorf("prune: %v: the Hessian has %d columns, the weights have %d", level, f.Cols(), cols)
	}
	return nil
}
