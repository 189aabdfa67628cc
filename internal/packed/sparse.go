package packed

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/paretopress/paretopress/internal/float16"
)

// Sparse is a matrix in another stored form of which a few weights, the outliers, are binary16
// numbers of their own: a dense-and-sparse decomposition.
//
// Outliers are stored row by row, by ascending columns: how many a row has, their columns and their
// values, 2 bytes each.
type Sparse struct {
	dense                     Matrix
	counts, columns, outliers []byte
	starts                    []int // index of the first outlier of each row, and the number of all
}

// formatSparse is the prefix of a Sparse matrix's form. The form of the other weights follows it.
const formatSparse = "sparse-"

// SparseBytes is the size of n outliers of a matrix.
func SparseBytes(rows, n int) int64 { return 2*int64(rows) + 4*int64(n) }

// PackSparse replaces weights of a matrix, which is not Sparse itself, by outliers: at holds their
// indices in row-major order, ascending, and values their binary16 bits. It returns an error if the
// matrix has more than 65535 columns or a value is not finite.
func PackSparse(dense Matrix, at []int, values []uint16) (*Sparse, error) {
	rows, cols := dense.Shape()
	counts, columns := make([]uint16, rows), make([]uint16, len(at))
	for i, k := range at {
		counts[k/cols]++
		columns[i] = uint16(k % cols)
	}
	return newSparse(dense, halves(counts), halves(columns), halves(values))
}

// newSparse returns a matrix with the given stored parts, which it keeps.
func newSparse(dense Matrix, counts, columns, outliers []byte) (*Sparse, error) {
	if _, twice := dense.(*Sparse); twice {
		return nil, errors.New("packed: a weight is an outlier once, not twice")
	}
	rows, cols := dense.Shape()
	if cols > math.MaxUint16 {
		return nil, fmt.Errorf("packed: rows of %d weights; those with outliers can have %d", cols, math.MaxUint16)
	}
	s := &Sparse{dense: dense, counts: counts, columns: columns, outliers: outliers, starts: make([]int, rows+1)}
	if len(counts) != 2*rows || len(columns) != len(outliers) {
		return nil, fmt.Errorf("packed: outliers of %d rows have %d bytes of counts, %d of columns and %d of values", rows, len(counts), len(columns), len(outliers))
	}
	for i := range rows {
		s.starts[i+1] = s.starts[i] + int(binary.LittleEndian.Uint16(counts[2*i:]))
	}
	if 2*s.starts[rows] != len(outliers) {
		return nil, fmt.Errorf("packed: %d bytes of outliers, the rows have %d outliers", len(outliers), s.starts[rows])
	}
	for i := range rows {
		last := -1
		for k := s.starts[i]; k < s.starts[i+1]; k++ {
			if c := s.column(k); c <= last || c >= cols {
				return nil, fmt.Errorf("packed: an outlier in column %d of row %d, after one in column %d", c, i, last)
			}
			last = s.column(k)
		}
	}
	if at := notFinite(outliers); at >= 0 {
		return nil, fmt.Errorf("packed: outlier %d is NaN or infinite", at)
	}
	return s, nil
}

// unpackSparse makes a matrix of its parts, in any order; form says how the other weights are
// stored.
func unpackSparse(form string, rows, cols int, parts []Part) (Matrix, error) {
	var own [3][]byte
	for i, p := range []Part{{Name: "counts", Type: "U16"}, {Name: "columns", Type: "U16"}, {Name: "outliers", Type: "F16"}} {
		var err error
		if own[i], parts, err = take(formatSparse+form, parts, p.Name, p.Type); err != nil {
			return nil, err
		}
	}
	dense, err := Unpack(form, rows, cols, parts)
	if err != nil {
		return nil, err
	}
	return packed(newSparse(dense, own[0], own[1], own[2]))
}

// column returns the column of an outlier.
func (s *Sparse) column(k int) int { return int(binary.LittleEndian.Uint16(s.columns[2*k:])) }

// Shape returns the numbers of rows and columns.
func (s *Sparse) Shape() (rows, cols int) { return s.dense.Shape() }

// Bytes is the number of bytes of the other weights and the outliers.
func (s *Sparse) Bytes() int64 {
	rows, _ := s.Shape()
	return s.dense.Bytes() + SparseBytes(rows, len(s.outliers)/2)
}

// NNZ is the number of weights that are stored; outliers count once.
func (s *Sparse) NNZ() int64 { return s.dense.NNZ() }

// Format returns "sparse-" and the form of the other weights.
func (s *Sparse) Format() string { return formatSparse + s.dense.Format() }

// Parts returns the outliers and the parts of the other weights.
func (s *Sparse) Parts() []Part {
	n := len(s.outliers) / 2
	return append([]Part{
		{Name: "counts", Type: "U16", Shape: []int{len(s.counts) / 2}, Data: s.counts},
		{Name: "columns", Type: "U16", Shape: []int{n}, Data: s.columns},
		{Name: "outliers", Type: "F16", Shape: []int{n}, Data: s.outliers},
	}, s.dense.Parts()...)
}

// DecodeRows writes the n rows from row first on to dst, row-major.
func (s *Sparse) DecodeRows(first, n int, dst []float32) {
	s.dense.DecodeRows(first, n, dst)
	_, cols := s.Shape()
	for i := first; i < first+n; i++ {
		row := dst[(i-first)*cols:][:cols]
		for k := s.starts[i]; k < s.starts[i+1]; k++ {
			row[s.column(k)] = float16.DecodeF16(binary.LittleEndian.Uint16(s.outliers[2*k:]))
		}
	}
}
