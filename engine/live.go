package engine

import (
	"slices"
	"strings"
)

// If the weights of a sub-block leave whole attention heads or FFN channels without effect, its
// products omit them. Scattered zeros save nothing.

// deadDivisor bounds the heads or channels without effect: packing the others separately is worth
// its memory only if at least 1/deadDivisor have none.
const deadDivisor = 16

// zeros marks the rows and columns of a matrix that are entirely zero; nil if they were not
// searched.
type zeros struct{ rows, cols []bool }

// zerosOf returns the zero rows and columns of a choice, and caches them. It searches only weights
// that are stored sparsely, like packed.Bitmask.
func (m *Model) zerosOf(c choice) zeros {
	if z, ok := m.zeros[c.key]; ok {
		return z
	}
	var z zeros
	rows, cols := c.weights.Shape()
	size := int64(rows) * int64(cols)
	if s, ok := c.weights.(interface{ NNZ() int64 }); ok && s.NNZ() <= size-size/deadDivisor {
		z = zeros{slices.Repeat([]bool{true}, rows), slices.Repeat([]bool{true}, cols)}
		row := make([]float32, cols)
		for i := range rows {
			c.weights.DecodeRows(i, 1, row)
			for j, x := range row {
				if x != 0 {
					z.rows[i], z.cols[j] = false, false
				}
			}
		}
	}
	m.zeros[c.key] = z
	return z
}

// allOf reports whether n elements from first on are known to be zero.
func allOf(zero []bool, first, n int) bool {
	return zero != nil && !slices.Contains(zero[first:first+n], false)
}

// narrowKey returns a suffix for the key of narrowed weights. Which rows and columns remain depends
// on all modules of the sub-block.
func narrowKey(choices []choice) string {
	var b strings.Builder
	for _, c := range choices {
		b.WriteString(" of " + c.key)
	}
	return b.String()
}
