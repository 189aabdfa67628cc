package packed

import (
	"encoding/binary"
	"fmt"

	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/kernel"
)

// DualGrained is a matrix of integers in groups, whose scales are multiples of a scale of the row: a
// weight is scale · (multiple · (code - zero)). What is in the outer parentheses is from -127 to
// 127, so that a kernel can multiply it by 8-bit activations.
//
// Codes of b bits are packed as in [Grouped]. A multiple is below 2^(8-b) then, and shares a byte
// with the zero of its group, which has the lower b bits. Scales are binary16 numbers.
type DualGrained struct {
	codes
	layout Layout // not symmetric
	grids  []byte // [rows][groups]
	scales []byte // [rows]
}

// formatDualGrained is the first word in the form of a DualGrained matrix.
const formatDualGrained = "dual"

// DualGrainedBytes is the size of a rows x cols [DualGrained] matrix.
func (l Layout) DualGrainedBytes(rows, cols int) int64 {
	return int64(codesBytes(rows, cols, l.Bits)) + int64(rows*l.Groups(cols)) + 2*int64(rows)
}

// PackDualGrained stores codes (rows x cols, row-major), multiples and zeros (rows x groups), and a
// scale for each row (binary16 bits). It returns an error if a scale is not finite, or a multiple of
// a possible code, less the zero, is beyond ±127.
func PackDualGrained(rows, cols int, l Layout, codes, multiples, zeros []uint8, scales []uint16) (*DualGrained, error) {
	grids := make([]byte, len(multiples))
	for i, m := range multiples {
		grids[i] = m<<l.Bits | zeros[i]
	}
	return newDualGrained(rows, cols, l, packCodes(rows, cols, l.Bits, codes), grids, halves(scales))
}

// newDualGrained returns a matrix with the given stored parts, which it keeps.
func newDualGrained(rows, cols int, l Layout, data, grids, scales []byte) (*DualGrained, error) {
	c, err := l.newCodes(rows, cols, data)
	if err != nil {
		return nil, err
	}
	if want := rows * l.Groups(cols); len(grids) != want || len(scales) != 2*rows {
		return nil, fmt.Errorf("packed: %d groups and %d bytes of scales for %d x %d weights in layout %v, want %d and %d", len(grids), len(scales), rows, cols, l, want, 2*rows)
	}
	d := &DualGrained{codes: c, layout: Layout{Bits: l.Bits, Group: l.Group}, grids: grids, scales: scales}
	for i := range grids {
		if m, zero := d.grid(i); m*max(zero, l.MaxCode()-zero) > 127 {
			return nil, fmt.Errorf("packed: %d times the integers of group %d, whose zero is %d, do not fit in 8 bits", m, i, zero)
		}
	}
	if at := notFinite(scales); at >= 0 {
		return nil, fmt.Errorf("packed: the scale of row %d is NaN or infinite", at)
	}
	return d, nil
}

// grid returns the multiple and the zero of a group.
func (d *DualGrained) grid(i int) (multiple, zero int) {
	return int(d.grids[i] >> d.bits), int(d.grids[i]) & d.layout.MaxCode()
}

// Bytes returns the number of bytes of codes, multiples, zeros and scales.
func (d *DualGrained) Bytes() int64 { return d.layout.DualGrainedBytes(d.rows, d.cols) }

// Format returns "dual-" and the layout.
func (d *DualGrained) Format() string { return formatDualGrained + "-" + d.layout.String() }

// Parts returns codes, multiples with zeros, and scales.
func (d *DualGrained) Parts() []Part {
	return []Part{
		d.part(),
		{Name: "grids", Type: "U8", Shape: []int{d.rows, d.layout.Groups(d.cols)}, Data: d.grids},
		{Name: "scales", Type: "F16", Shape: []int{d.rows, 1}, Data: d.scales},
	}
}

// DecodeRows writes the n rows from row first on to dst, row-major.
func (d *DualGrained) DecodeRows(first, n int, dst []float32) {
	groups := d.layout.Groups(d.cols)
	d.decodeGroups(dst, first, n, d.layout.Span(d.cols), func(grids []kernel.Grid, at int) {
		scale := float16.DecodeF16(binary.LittleEndian.Uint16(d.scales[at/groups*2:]))
		for k := range grids {
			m, zero := d.grid(at + k)
			grids[k] = kernel.Grid{Scale: scale * float32(m), Zero: int32(zero)} // exact, as all products
		}
	})
}

// Scales returns the scale of each row.
func (d *DualGrained) Scales() (scales []float32, group int) { return decodeScales(d.scales), d.cols }

// Rescale implements [Rescalable].
func (d *DualGrained) Rescale(scales []float32) Rescalable {
	out := *d
	out.scales = encodeScales(scales)
	return &out
}
