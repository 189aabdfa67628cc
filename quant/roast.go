package quant

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/packed"
)

// ROAST is an experimental level of shared parameters: tiles of a matrix that a hash function puts
// together have the same weights but for a sign. The shared ones are the means that err least on the
// inputs.
//
// The authors train a model in this form. Without that it loses so much that no search will choose
// it; it is here to begin a training from.
//
// A. Desai, K. Zhou and A. Shrivastava, Hardware-Aware Compression with Random Operation Access
// Specific Tile (ROAST) Hashing, arXiv 2207.10702; A. Desai and A. Shrivastava, In Defense of Parameter
// Sharing for Model-Compression, arXiv 2310.11611, on why tiles are used equally often.
type ROAST struct{ share int }

// ParseROAST reads a level name: how many tiles are alike, 2 to 64, as in roast-4x.
func ParseROAST(level string) (ROAST, error) {
	share, _ := strconv.Atoi(strings.TrimSuffix(strings.TrimPrefix(level, "roast-"), "x"))
	r := ROAST{share}
	if share < 2 || share > 64 || r.String() != level {
		return ROAST{}, fmt.Errorf("quant: level %q: want 2 to 64 weights to share a number, as in roast-4x", level)
	}
	return r, nil
}

// String returns the level name.
func (r ROAST) String() string { return fmt.Sprintf("roast-%dx", r.share) }

// Fits returns nil: every matrix can have the level.
func (r ROAST) Fits(_, _ int) error { return nil }

// Bytes is the size of a rows x cols matrix.
func (r ROAST) Bytes(rows, cols int) int64 {
	return 2 * packed.TileWidth * int64(packed.StoredTiles(rows, cols, r.share))
}

// Build compresses w (rows x cols, row-major), which it does not change. It returns an error if a
// weight is not finite, or f is missing or has another width.
func (r ROAST) Build(w []float32, rows, cols int, f *obs.Factor) (packed.Matrix, error) {
	if err := checkCalibrated(w, cols, f); err != nil {
		return nil, fmt.Errorf("quant: %v: %w", r, err)
	}
	n := packed.StoredTiles(rows, cols, r.share)
	sums, weights := make([]float64, n*packed.TileWidth), make([]float64, n*packed.TileWidth)
	squares := f.MeanSquares()
	tile := 0
	for first := 0; first < len(w); first += cols {
		for from := 0; from < cols; from += packed.TileWidth {
			at, sign := packed.TileAt(tile, n)
			for j := from; j < min(from+packed.TileWidth, cols); j++ {
				k := at*packed.TileWidth + j - from
				sums[k] += float64(squares[j] * float64(sign*w[first+j]))
				weights[k] += squares[j]
			}
			tile++
		}
	}
	store := make([]uint16, len(sums))
	for k, sum := range sums {
		if weights[k] > 0 {
			store[k] = float16.EncodeF16(float32(sum / weights[k]))
		}
	}
	return packed.PackSharedTiles(rows, cols, r.share, store)
}
