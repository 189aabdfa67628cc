package packed

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/paretopress/paretopress/internal/kernel"
)

// Rotate multiplies each run of block numbers in x by the normalized Walsh-Hadamard matrix in
// Sylvester's order, R[i][j] = (-1)^popcount(i AND j) / √block. R is its own inverse. block must be
// a power of two of at least 4 that divides the length of x.
func Rotate(x []float32, block int) {
	for four := range slices.Chunk(x, 4) {
		a, b, c, d := four[0]+four[1], four[0]-four[1], four[2]+four[3], four[2]-four[3]
		four[0], four[1], four[2], four[3] = a+c, b+d, a-c, b-d
	}
	for half := 4; half < block; half *= 2 {
		for pair := range slices.Chunk(x, 2*half) {
			left, right := pair[:half], pair[half:]
			for i, a := range left {
				left[i], right[i] = a+right[i], a-right[i]
			}
		}
	}
	kernel.Scale(x, float32(1/math.Sqrt(float64(block))))
}

// CanRotate reports whether [Rotate] takes rows of cols numbers in blocks of a size.
func CanRotate(cols, block int) bool { return block >= 4 && block&(block-1) == 0 && cols%block == 0 }

// Rotated is a matrix W that is stored as W·R, see [Rotate], for a runtime that rotates the inputs
// too. It decodes to W.
type Rotated struct {
	Matrix     // W·R
	Block  int // of R
}

// formatRotated begins the format of a [Rotated], as in hadamard64-ggml-q4_K.
const formatRotated = "hadamard"

// Format implements [Matrix].
func (r Rotated) Format() string {
	return fmt.Sprintf("%s%d-%s", formatRotated, r.Block, r.Matrix.Format())
}

// DecodeRows implements [Matrix].
func (r Rotated) DecodeRows(first, n int, dst []float32) {
	_, cols := r.Shape()
	r.Matrix.DecodeRows(first, n, dst)
	Rotate(dst[:n*cols], r.Block)
}

// unpackRotated is [Unpack] for what follows formatRotated.
func unpackRotated(form string, rows, cols int, parts []Part) (Matrix, error) {
	size, inner, _ := strings.Cut(form, "-")
	block, _ := strconv.Atoi(size) // 0 is refused
	if !CanRotate(cols, block) || strconv.Itoa(block) != size || !strings.HasPrefix(inner, "ggml-") {
		return nil, fmt.Errorf("packed: unknown form %q of a matrix with %d columns", formatRotated+form, cols)
	}
	m, err := Unpack(inner, rows, cols, parts)
	if err != nil {
		return nil, err
	}
	return Rotated{m, block}, nil
}
