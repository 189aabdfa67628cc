package packed

import (
	"fmt"
	"math"
	"strconv"

	"github.com/paretopress/paretopress/internal/kernel"
)

// SharedTiles is a matrix whose tiles of 32 consecutive weights of a row share the numbers of a
// smaller store: each tile is one of the store's, or that times -1. Which one follows from the tile's
// number alone and is not stored.
type SharedTiles struct {
	whole
	share int
	store []byte // [tiles][32] binary16
}

const (
	// formatSharedTiles is the first word in the form of a SharedTiles matrix, before the number of
	// tiles that share one of the store.
	formatSharedTiles = "tiles"
	// TileWidth is the number of weights in a tile; the last one of a row may be shorter.
	TileWidth = 32
)

// StoredTiles returns the number of tiles in the store of a matrix of which share tiles are alike.
func StoredTiles(rows, cols, share int) int {
	return (rows*tilesOf(cols) + share - 1) / share
}

// tilesOf returns the number of tiles in a row.
func tilesOf(cols int) int { return (cols + TileWidth - 1) / TileWidth }

// TileAt returns which tile of a store of n, and times which sign, stands for tile number i of a
// matrix. Every n consecutive tiles get different ones, in an order that looks random, so that all
// are in use equally often.
func TileAt(i, n int) (at int, sign float32) {
	round := uint64(i / n)
	h := (round + 1) * 0x9e3779b97f4a7c15 // the golden ratio, whose multiples are spread evenly
	h ^= h >> 29
	sign = 1
	if (uint64(i)*0xbf58476d1ce4e5b9^h)>>63 != 0 {
		sign = -1
	}
	return int((uint64(i%n) + h%uint64(n)) % uint64(n)), sign
}

// PackSharedTiles stores a matrix by the binary16 numbers of its store, StoredTiles x 32. It returns
// an error if one of them is not finite.
func PackSharedTiles(rows, cols, share int, store []uint16) (*SharedTiles, error) {
	return newSharedTiles(rows, cols, share, halves(store))
}

// newSharedTiles returns a matrix with the given stored part, which it keeps.
func newSharedTiles(rows, cols, share int, store []byte) (*SharedTiles, error) {
	if err := checkShape(rows, cols); err != nil {
		return nil, err
	}
	if share < 2 || share > math.MaxUint16 || len(store) != 2*TileWidth*StoredTiles(rows, cols, share) {
		return nil, fmt.Errorf("packed: a store of %d bytes for %d x %d weights, %d tiles of which are alike", len(store), rows, cols, share)
	}
	if at := notFinite(store); at >= 0 {
		return nil, fmt.Errorf("packed: number %d of shared tiles is NaN or infinite", at)
	}
	return &SharedTiles{whole: whole{rows, cols}, share: share, store: store}, nil
}

// parseShare parses the number of tiles that are alike, as in "4".
func parseShare(s string) (share int, ok bool) {
	share, _ = strconv.Atoi(s)
	return share, strconv.Itoa(share) == s
}

// Bytes returns the number of bytes of the store.
func (t *SharedTiles) Bytes() int64 { return int64(len(t.store)) }

// Format returns "tiles-" and the number of tiles that are alike.
func (t *SharedTiles) Format() string { return fmt.Sprintf("%s-%d", formatSharedTiles, t.share) }

// Parts returns the store.
func (t *SharedTiles) Parts() []Part {
	return []Part{{Name: "store", Type: "F16", Shape: []int{len(t.store) / 2 / TileWidth, TileWidth}, Data: t.store}}
}

// DecodeRows writes the n rows from row first on to dst, row-major.
func (t *SharedTiles) DecodeRows(first, n int, dst []float32) {
	tiles := tilesOf(t.cols)
	for i := range n * tiles {
		at, sign := TileAt(first*tiles+i, len(t.store)/2/TileWidth)
		row := dst[i/tiles*t.cols:][:t.cols]
		tile := row[i%tiles*TileWidth:]
		tile = tile[:min(TileWidth, len(tile))]
		kernel.DecodeF16s(tile, t.store[2*TileWidth*at:][:2*len(tile)])
		kernel.Scale(tile, sign)
	}
}
