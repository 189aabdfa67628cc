package quant

import (
	"math"
	"sync"

	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/packed"
)

const (
	tableScales = 64   // integer scales of a sub-block of q3_K or iq4_xs
	tableRows   = 1024 // The table has 256 KB, so that it stays in the second-level cache.
	// leastTableRows is the smallest range of weights for which a step of the grid covers about ten
	// rows of the table. Smaller weights need exact errors.
	leastTableRows = 200
)

// errorTable holds the squared rounding error of a weight for every integer scale of a sub-block.
// Weights and errors are multiples of the super-block's scale. Adding up one row for each weight
// tries all scales in a fraction of the time that rounding takes for a few of them.
type errorTable struct {
	step float64 // Row i is for the weights from (i - tableRows/2)·step on.
	rows [tableRows][tableScales]float32
}

var errorTables = map[packed.GGMLType]func() *errorTable{
	packed.Q3K:   sync.OnceValue(forms[packed.Q3K].errorTable),
	packed.IQ4XS: sync.OnceValue(forms[packed.IQ4XS].errorTable),
}

func (f *form) errorTable() *errorTable {
	const beyond = 1.125 // Weights may exceed the largest value that the type can store.
	t := &errorTable{step: beyond * f.low * float64(f.scaleLow) / (tableRows / 2)}
	for i := range t.rows {
		x := []float64{(float64(i-tableRows/2) + 0.5) * t.step}
		for j := range t.rows[i] {
			t.rows[i][j] = float32(f.err(x, []float64{1}, float64(f.scaleLow+j), 0))
		}
	}
	return t
}

// bestScale returns the index of the integer scale with about the least error for the weights x of a
// sub-block, with importances v. unit is the scale of their super-block. ok is false if the table
// is too coarse for these weights.
func (t *errorTable) bestScale(unit float32, x, v []float32) (best int, ok bool) {
	if unit == 0 {
		return 0, false
	}
	var rows [32]int32
	toRow, lowest, highest := 1/(unit*float32(t.step)), int32(tableRows), int32(0)
	for i, w := range x {
		row := min(max(int32(float32(w*toRow)+tableRows/2), 0), tableRows-1)
		rows[i], lowest, highest = row, min(lowest, row), max(highest, row)
	}
	if highest-lowest < leastTableRows {
		return 0, false
	}
	var errs [tableScales]float32
	kernel.SumRows(&errs, t.rows[:], rows[:len(x)], v)
	// Errors are ordered like their bits, and integers can be compared without a branch.
	least := uint64(math.MaxUint64)
	for j, e := range errs[:] {
		least = min(least, uint64(math.Float32bits(e))<<8|uint64(j))
	}
	return int(uint8(least)), true
}
