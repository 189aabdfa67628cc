package quant

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/packed"
)

// Squeeze is a level of SqueezeLLM: each row has a codebook of 2^b numbers, found by k-means
// weighted by the sensitivity of the weights, and a small share of the weights may be outliers that
// keep 16 bits.
//
// The authors measure sensitivity by the Fisher information, squared gradients of the loss. For a
// linear module that is about the mean square of what comes back to the output times the mean
// square of the input (J. Martens and R. Grosse, arXiv 1503.05671). Within a row the first is the
// same for all weights, so that the mean squares of the inputs are enough. In place of the authors'
// two kinds of outliers, the most sensitive weights and the largest, the k-means is trimmed: it
// leaves out the largest weights by that measure, and then those with the largest errors.
//
// The codebook of a row costs more the shorter the row is: at 3 bits, half a bit a weight in rows
// of 256 and 0.03 bits in rows of 4096.
//
// S. Kim et al., SqueezeLLM: Dense-and-Sparse Quantization, arXiv 2306.07629.
type Squeeze struct {
	bits     int
	outliers int // hundredths of a percent of the weights
}

// ParseSqueeze reads a level name: the bits and, if there are outliers, their percentage, as in
// squeeze-3b or squeeze-4b-s0.45.
func ParseSqueeze(level string) (Squeeze, error) {
	var s Squeeze
	bits, percent, _ := strings.Cut(strings.TrimPrefix(level, "squeeze-"), "b-s")
	s.bits, _ = strconv.Atoi(strings.TrimSuffix(bits, "b"))
	share, _ := strconv.ParseFloat(percent, 64)
	s.outliers = int(math.Round(100 * min(max(share, 0), 100)))
	if s.bits < 2 || s.bits > 6 || s.outliers > 1000 || s.String() != level {
		return Squeeze{}, fmt.Errorf("quant: level %q: want 2 to 6 bits and optionally up to 10 %% of outliers, as in squeeze-3b or squeeze-4b-s0.45", level)
	}
	return s, nil
}

// String returns the level name.
func (s Squeeze) String() string {
	if s.outliers == 0 {
		return fmt.Sprintf("squeeze-%db", s.bits)
	}
	return fmt.Sprintf("squeeze-%db-s%s", s.bits, strconv.FormatFloat(float64(s.outliers)/100, 'f', -1, 64))
}

// Fits returns an error if a row is too long for the indices of outliers.
func (s Squeeze) Fits(rows, cols int) error {
	if s.outliers > 0 && cols > math.MaxUint16 {
		return fmt.Errorf("quant: %v needs rows of at most %d weights, not %d", s, math.MaxUint16, cols)
	}
	return nil
}

// count returns the number of outliers of a rows x cols matrix.
func (s Squeeze) count(rows, cols int) int {
	return int(int64(rows) * int64(cols) * int64(s.outliers) / 1e4)
}

// Bytes is the size of a rows x cols matrix, codebooks and outliers included.
func (s Squeeze) Bytes(rows, cols int) int64 {
	n := packed.CodebookBytes(rows, cols, s.bits)
	if s.outliers > 0 {
		n += packed.SparseBytes(rows, s.count(rows, cols))
	}
	return n
}

// Build quantizes w (rows x cols, row-major), which it does not change. f is the factor of the
// module's Hessian. It returns an error if the shape does not fit, a weight is not finite or does
// not fit in binary16, or f is missing or of another width.
func (s Squeeze) Build(w []float32, rows, cols int, f *obs.Factor) (packed.Matrix, error) {
	q, err := newClustering(s.bits, w, rows, cols, f)
	if err == nil {
		err = s.Fits(rows, cols)
	}
	if err != nil {
		return nil, fmt.Errorf("quant: %v: %w", s, err)
	}
	importance := meanSquares(f)
	var at []int
	if s.outliers > 0 {
		at = q.worst(importance, s.count(rows, cols)) // while codebooks are zeros, errors are the weights
		q.cluster(importance, at)
		at = q.worst(importance, len(at))
	}
	q.cluster(importance, at)
	dense, err := packed.PackCodebook(rows, cols, s.bits, q.codes(), q.books)
	if err != nil || s.outliers == 0 {
		return dense, err
	}
	own := make([]uint16, len(at))
	for i, k := range at {
		own[i] = float16.EncodeF16(w[k])
	}
	return packed.PackSparse(dense, at, own)
}

// clustering gives the rows of a matrix codebooks.
type clustering struct {
	w                []float32
	rows, cols, bits int
	books            []uint16  // [rows][2^bits], binary16
	numbers          []float32 // the same decoded, ascending in each row
}

// newClustering checks a matrix for a level with codebooks.
func newClustering(bits int, w []float32, rows, cols int, f *obs.Factor) (*clustering, error) {
	if err := checkCalibrated(w, cols, f); err != nil {
		return nil, err
	}
	for i, v := range w {
		if float16.EncodeF16(v)&0x7c00 == 0x7c00 {
			return nil, fmt.Errorf("weight %v in row %d, column %d does not fit in binary16", v, i/cols, i%cols)
		}
	}
	return &clustering{w: w, rows: rows, cols: cols, bits: bits, books: make([]uint16, rows<<bits), numbers: make([]float32, rows<<bits)}, nil
}

// checkCalibrated returns an error unless f is a factor for modules of cols columns, and all
// weights are finite.
func checkCalibrated(w []float32, cols int, f *obs.Factor) error {
	if f == nil {
		return errors.New("it needs calibration")
	}
	if f.Cols() != cols {
		return fmt.Errorf("the Hessian has %d columns, the weights have %d", f.Cols(), cols)
	}
	return obs.Finite(w, cols)
}

// cluster finds the codebook of each row by k-means, weighted by the importance of the columns. The
// weights with the given indices, ascending, do not count.
func (q *clustering) cluster(importance []float64, without []int) {
	var m kmeans
	centers := make([]float64, 1<<q.bits)
	x, v := make([]float32, 0, q.cols), make([]float64, 0, q.cols)
	for i := range q.rows {
		x, v = x[:0], v[:0]
		for j, w := range q.w[i*q.cols:][:q.cols] {
			if len(without) > 0 && without[0] == i*q.cols+j {
				without = without[1:]
				continue
			}
			x, v = append(x, w), append(v, importance[j])
		}
		if len(x) == 0 {
			continue
		}
		m.centers(centers, x, v)
		for c, center := range centers {
			at := i<<q.bits + c
			q.books[at] = float16.EncodeF16(float32(center))
			q.numbers[at] = float16.DecodeF16(q.books[at])
		}
	}
}

// book returns the codebook of a row.
func (q *clustering) book(row int) []float32 { return q.numbers[row<<q.bits:][:1<<q.bits] }

// codes returns the nearest entry of its codebook for each weight.
func (q *clustering) codes() []uint8 {
	codes := make([]uint8, len(q.w))
	for i, w := range q.w {
		codes[i] = uint8(nearestOf(q.book(i/q.cols), w))
	}
	return codes
}

// worst returns the indices, ascending, of the n weights with the largest squared errors times the
// importance of their column.
func (q *clustering) worst(importance []float64, n int) []int {
	keys := make([]uint64, len(q.w)) // the error, whose bits are in order, and the index
	for i, w := range q.w {
		book := q.book(i / q.cols)
		d := float64(w) - float64(book[nearestOf(book, w)])
		keys[i] = uint64(math.Float32bits(float32(importance[i%q.cols]*float64(d*d))))<<32 | uint64(i)
	}
	slices.Sort(keys)
	at := make([]int, 0, n)
	for _, key := range keys[len(keys)-n:] {
		at = append(at, int(uint32(key)))
	}
	slices.Sort(at)
	return at
}
