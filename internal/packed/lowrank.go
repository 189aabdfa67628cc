package packed

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/kernel"
)

// LowRank is a matrix in another stored form plus a product of two factors of binary16 numbers, left
// [rows x rank] and right [rank x cols].
type LowRank struct {
	rest        Matrix
	rank        int
	left, right []byte
}

// formatLowRank begins the form of a LowRank matrix, before its rank and the form of the rest.
const formatLowRank = "lowrank"

// LowRankBytes is the size of the factors of a matrix.
func LowRankBytes(rows, cols, rank int) int64 { return 2 * int64(rank) * (int64(rows) + int64(cols)) }

// PackLowRank adds the product of left [rows x rank] and right [rank x cols], binary16 numbers in
// row-major order, to a matrix that is not LowRank itself. It returns an error if a number is not
// finite.
func PackLowRank(rest Matrix, left, right []uint16) (*LowRank, error) {
	rows, _ := rest.Shape()
	return newLowRank(rest, len(left)/rows, halves(left), halves(right))
}

// newLowRank returns a matrix with the given stored parts, which it keeps.
func newLowRank(rest Matrix, rank int, left, right []byte) (*LowRank, error) {
	if _, twice := rest.(*LowRank); twice {
		return nil, errors.New("packed: a matrix has one product of low rank, not two")
	}
	rows, cols := rest.Shape()
	if rank < 1 || rank > min(rows, cols) || len(left) != 2*rows*rank || len(right) != 2*rank*cols {
		return nil, fmt.Errorf("packed: factors of %d and %d bytes for %d x %d weights and rank %d", len(left), len(right), rows, cols, rank)
	}
	if notFinite(left) >= 0 || notFinite(right) >= 0 {
		return nil, errors.New("packed: a factor of low rank has a number that is NaN or infinite")
	}
	return &LowRank{rest: rest, rank: rank, left: left, right: right}, nil
}

// unpackLowRank makes a matrix of its parts, in any order; form is what follows formatLowRank.
func unpackLowRank(form string, rows, cols int, parts []Part) (Matrix, error) {
	digits, rest, _ := strings.Cut(form, "-")
	rank, err := strconv.Atoi(digits)
	if err != nil || strconv.Itoa(rank) != digits {
		return nil, fmt.Errorf("packed: %q is not a rank of a matrix", digits)
	}
	var own [2][]byte
	for i, name := range []string{"left", "right"} {
		if own[i], parts, err = take(formatLowRank+form, parts, name, "F16"); err != nil {
			return nil, err
		}
	}
	inner, err := Unpack(rest, rows, cols, parts)
	if err != nil {
		return nil, err
	}
	return packed(newLowRank(inner, rank, own[0], own[1]))
}

// Shape returns the numbers of rows and columns.
func (l *LowRank) Shape() (rows, cols int) { return l.rest.Shape() }

// Bytes is the number of bytes of the rest and the factors.
func (l *LowRank) Bytes() int64 {
	rows, cols := l.Shape()
	return l.rest.Bytes() + LowRankBytes(rows, cols, l.rank)
}

// NNZ is the number of stored numbers: the weights of the rest plus the entries of both factors.
func (l *LowRank) NNZ() int64 { return l.rest.NNZ() + int64(len(l.left)+len(l.right))/2 }

// Format returns "lowrank", the rank and the form of the rest, as in "lowrank16-bitmask-f16".
func (l *LowRank) Format() string {
	return fmt.Sprintf("%s%d-%s", formatLowRank, l.rank, l.rest.Format())
}

// Parts returns the factors and the parts of the rest.
func (l *LowRank) Parts() []Part {
	rows, cols := l.Shape()
	return append([]Part{
		{Name: "left", Type: "F16", Shape: []int{rows, l.rank}, Data: l.left},
		{Name: "right", Type: "F16", Shape: []int{l.rank, cols}, Data: l.right},
	}, l.rest.Parts()...)
}

// DecodeRows writes the n rows from row first on to dst, row-major. Each weight starts as the
// weight of the rest, and the products are added to it one after another.
func (l *LowRank) DecodeRows(first, n int, dst []float32) {
	l.rest.DecodeRows(first, n, dst)
	_, cols := l.Shape()
	right := make([]float32, cols)
	for k := range l.rank {
		kernel.DecodeF16s(right, l.right[2*k*cols:][:2*cols])
		for i := range n {
			kernel.AddScaled(dst[i*cols:][:cols], right, float16.DecodeF16(binary.LittleEndian.Uint16(l.left[2*((first+i)*l.rank+k):])))
		}
	}
}
