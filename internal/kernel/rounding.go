package kernel

import "unsafe"

// SumRows sets sum to Σ factors[i]·table[rows[i]]. Each element is one chain of fused multiply-adds
// in the order of rows, so all variants return the same bits. It panics if rows and factors differ
// in length, or if a row is outside the table.
func SumRows(sum *[64]float32, table [][64]float32, rows []int32, factors []float32) {
	if sameLength("SumRows", len(rows), len(factors)) == 0 {
		clear(sum[:])
		return
	}
	for _, row := range rows {
		_ = &table[row]
	}
	current().sumRows(sum, &table[0], &rows[0], &factors[0], len(rows))
}

func sumRowsGo(sum, table *[64]float32, rows *int32, factors *float32, n int) {
	clear(sum[:])
	v, by := current(), unsafe.Slice(factors, n) // NEON has no kernel of its own for the whole sum.
	for i, row := range unsafe.Slice(rows, n) {
		v.addScaled(&sum[0], &unsafe.Slice(table, row+1)[row][0], by[i], len(sum)/lanes)
	}
}

// RoundTo rounds each element of x to the nearest multiple of step, ties to even. The elements must
// be smaller than 2²² steps.
func RoundTo(x []float32, step float32) {
	v, whole := current(), len(x)&^(lanes-1)
	for i := 0; i < whole; i += callBlocks * lanes {
		v.roundTo(&x[i], step, min(callBlocks, (whole-i)/lanes))
	}
	roundEach(x[whole:], step)
}

func roundToGo(x *float32, step float32, blocks int) { roundEach(unsafe.Slice(x, blocks*lanes), step) }

func roundEach(x []float32, step float32) {
	const shift = 3 << 22 // A sum with it has no bits below the unit.
	for i, v := range x {
		x[i] = step * ((v/step + shift) - shift)
	}
}

// Place sets dst to (x-offset)·inverse, limited to the range from low to top, for one column of a
// panel. A result of zero is positive, and NaN stays NaN. dst may be x.
func Place(dst, x, offset, inverse, low, top *[PanelWidth]float32) {
	current().place(&dst[0], &x[0], &offset[0], &inverse[0], &low[0], &top[0], PanelWidth/lanes)
}

func placeGo(dst, x, offset, inverse, low, top *float32, blocks int) {
	all := func(first *float32) []float32 { return unsafe.Slice(first, blocks*lanes) }
	for i, v := range all(x) {
		t := min(max((v-all(offset)[i])*all(inverse)[i], all(low)[i]), all(top)[i])
		if t == 0 {
			t = 0 // This drops the sign, as the assembly does.
		}
		all(dst)[i] = t
	}
}
