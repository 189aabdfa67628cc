package packed

import (
	"errors"
	"fmt"
)

// Scaled is a matrix in another stored form whose columns have a factor each: a weight is the
// stored weight times the factor of its column, rounded to float32. Methods that scale the input
// features of a module before they round its weights, and the inputs by the inverse, store their
// levels so.
//
// Factors are binary16 numbers and count among the bytes. They could be folded into what comes
// before the module, a norm or the rows of another matrix, but only where every module that reads
// the same input has the same factors, which levels that are chosen module by module do not
// promise.
type Scaled struct {
	weights Matrix
	factors []byte
	decoded []float32
}

// formatScaled is the prefix of a Scaled matrix's form. The form of its weights follows it.
const formatScaled = "scaled-"

// ScaledBytes is the size of the factors of cols columns.
func ScaledBytes(cols int) int64 { return 2 * int64(cols) }

// NewScaled gives the columns of a matrix, which is not Scaled itself, factors: little-endian
// binary16 numbers, which it keeps. It returns an error unless there is one for each column and all
// are finite.
func NewScaled(weights Matrix, factors []byte) (*Scaled, error) {
	if _, twice := weights.(*Scaled); twice {
		return nil, errors.New("packed: columns have one factor each, not two")
	}
	_, cols := weights.Shape()
	if int64(len(factors)) != ScaledBytes(cols) {
		return nil, fmt.Errorf("packed: factors of %d columns have %d bytes, want %d", cols, len(factors), ScaledBytes(cols))
	}
	if at := notFinite(factors); at >= 0 {
		return nil, fmt.Errorf("packed: the factor of column %d is NaN or infinite", at)
	}
	return &Scaled{weights: weights, factors: factors, decoded: decodeScales(factors)}, nil
}

// unpackScaled makes a matrix of its parts, in any order; form says how the weights are stored.
func unpackScaled(form string, rows, cols int, parts []Part) (Matrix, error) {
	factors, rest, err := take(formatScaled+form, parts, "factors", "F16")
	if err != nil {
		return nil, err
	}
	weights, err := Unpack(form, rows, cols, rest)
	if err != nil {
		return nil, err
	}
	return packed(NewScaled(weights, factors))
}

// Unscaled returns the weights before they are multiplied by the factors.
func (s *Scaled) Unscaled() Matrix { return s.weights }

// Factors returns the factors of the columns as they are stored.
func (s *Scaled) Factors() []byte { return s.factors }

// Shape returns the numbers of rows and columns.
func (s *Scaled) Shape() (rows, cols int) { return s.weights.Shape() }

// Bytes is the number of bytes of the weights and the factors.
func (s *Scaled) Bytes() int64 { return s.weights.Bytes() + int64(len(s.factors)) }

// NNZ is the number of weights that are stored.
func (s *Scaled) NNZ() int64 { return s.weights.NNZ() }

// Format returns "scaled-" and the form of the weights.
func (s *Scaled) Format() string { return formatScaled + s.weights.Format() }

// Parts returns the factors and the parts of the weights.
func (s *Scaled) Parts() []Part {
	return append([]Part{{Name: "factors", Type: "F16", Shape: []int{len(s.decoded)}, Data: s.factors}}, s.weights.Parts()...)
}

// DecodeRows writes the n rows from row first on to dst, row-major.
func (s *Scaled) DecodeRows(first, n int, dst []float32) {
	s.weights.DecodeRows(first, n, dst)
	for i := range n {
		row := dst[i*len(s.decoded):][:len(s.decoded)]
		for j, f := range s.decoded {
			row[j] *= f
		}
	}
}

// Scales returns the scales of the weights, without the factors.
func (s *Scaled) Scales() (scales []float32, group int) {
	if w, ok := s.weights.(Rescalable); ok {
		return w.Scales()
	}
	return nil, len(s.decoded)
}

// Rescale implements [Rescalable]. It keeps the factors.
func (s *Scaled) Rescale(scales []float32) Rescalable {
	out := *s
	if w, ok := s.weights.(Rescalable); ok {
		out.weights = w.Rescale(scales)
	}
	return &out
}
