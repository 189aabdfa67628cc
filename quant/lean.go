package quant

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/packed"
)

// Lean is a level of LeanQuant: codebooks for the rows, and error feedback as in GPTQ.
//
// T. Zhang and A. Shrivastava, LeanQuant: Accurate and Scalable Large Language Model Quantization
// with Loss-error-aware Grid, arXiv 2407.10032. The authors weight the k-means by what the error of
// a column costs after the best correction by others. Here it is weighted as in [Squeeze], which
// is better with columns in the order of their inputs: the ones that matter most have many others
// to correct them.
type Lean struct{ bits int }

// ParseLean reads a level name with 2 to 6 bits, such as lean-3b.
func ParseLean(level string) (Lean, error) {
	bits, _ := strconv.Atoi(strings.TrimSuffix(strings.TrimPrefix(level, "lean-"), "b"))
	if l := (Lean{bits}); bits >= 2 && bits <= 6 && l.String() == level {
		return l, nil
	}
	return Lean{}, fmt.Errorf("quant: level %q: want 2 to 6 bits, as in lean-3b", level)
}

// String returns the level name.
func (l Lean) String() string { return fmt.Sprintf("lean-%db", l.bits) }

// Fits returns nil: every matrix can have the level.
func (l Lean) Fits(rows, cols int) error { return nil }

// Bytes is the size of a rows x cols matrix, codebooks included.
func (l Lean) Bytes(rows, cols int) int64 { return packed.CodebookBytes(rows, cols, l.bits) }

// Build quantizes w (rows x cols, row-major), which it does not change. f is the factor of the
// module's Hessian. It returns an error if a weight is not finite or does not fit in binary16, or f
// is missing or of another width.
func (l Lean) Build(w []float32, rows, cols int, f *obs.Factor) (packed.Matrix, error) {
	c, err := newClustering(l.bits, w, rows, cols, f)
	if err != nil {
		return nil, fmt.Errorf("quant: %v: %w", l, err)
	}
	c.cluster(meanSquares(f), nil)
	codes, err := absorb(f, w, rows, cols, func(row, _ int, v float32) (uint8, float32) {
		book := c.book(row)
		i := nearestOf(book, v)
		return uint8(i), book[i]
	})
	if err != nil {
		return nil, fmt.Errorf("quant: %v: %w", l, err)
	}
	return packed.PackCodebook(rows, cols, l.bits, codes, c.books)
}
