package packed

import (
	"encoding/binary"
	"fmt"

	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/kernel"
)

// Layout is the layout of a [Grouped] matrix.
type Layout struct {
	Bits      int  // bits of an integer, 2 to 8
	Group     int  // consecutive columns of a row that share a scale; 0: the whole row
	Symmetric bool // all zero points are 2^(Bits-1) and not stored
}

// String returns the layout as in level names: "4b-g64", "3b-gall-sym".
func (l Layout) String() string {
	group, sym := "all", ""
	if l.Group > 0 {
		group = fmt.Sprint(l.Group)
	}
	if l.Symmetric {
		sym = "-sym"
	}
	return fmt.Sprintf("%db-g%s%s", l.Bits, group, sym)
}

// Check returns an error unless Bits is 2 to 8 and Group is not negative.
func (l Layout) Check() error {
	if l.Bits < 2 || l.Bits > 8 {
		return fmt.Errorf("packed: integers of %d bits; they can have 2 to 8", l.Bits)
	}
	if l.Group < 0 || l.Group > maxWeights {
		return fmt.Errorf("packed: groups of %d columns", l.Group)
	}
	return nil
}

// Groups returns the number of groups in a row of cols columns; the last may be shorter.
func (l Layout) Groups(cols int) int {
	if l.Group == 0 || l.Group >= cols {
		return 1
	}
	return (cols + l.Group - 1) / l.Group
}

// Span returns the number of columns of a full group, at most cols.
func (l Layout) Span(cols int) int {
	if l.Group == 0 || l.Group >= cols {
		return cols
	}
	return l.Group
}

// MaxCode returns the largest integer, 2^Bits - 1.
func (l Layout) MaxCode() int { return 1<<l.Bits - 1 }

// Bytes returns the size of a rows x cols matrix.
func (l Layout) Bytes(rows, cols int) int64 {
	codes, scales, zeros := l.sizes(rows, cols)
	return int64(codes) + int64(scales) + int64(zeros)
}

// sizes returns the lengths of the parts in bytes.
func (l Layout) sizes(rows, cols int) (codes, scales, zeros int) {
	groups := rows * l.Groups(cols)
	if !l.Symmetric {
		zeros = (groups*l.Bits + 7) / 8
	}
	return codesBytes(rows, cols, l.Bits), 2 * groups, zeros
}

// Grouped is a matrix of integers of 2 to 8 bits with a scale and a zero point for each group of
// consecutive columns of a row; a weight is scale · (code - zero).
//
// Codes are packed without gaps, least significant bits first, but each row starts at a byte: the
// code in column j has bits j·b to j·b+b-1 of its row. Scales are binary16 numbers, [rows][groups].
// Zero points are packed like codes, [rows·groups] in one run.
type Grouped struct {
	codes
	layout Layout
	scales []byte
	zeros  []byte
}

// NewGrouped returns a matrix with the given stored parts, which it keeps; zeros is nil in a
// symmetric layout. It returns an error unless their lengths match the shape and the layout, and
// every scale is finite.
func NewGrouped(rows, cols int, l Layout, codes, scales, zeros []byte) (*Grouped, error) {
	c, err := l.newCodes(rows, cols, codes)
	if err != nil {
		return nil, err
	}
	_, ns, nz := l.sizes(rows, cols)
	if len(scales) != ns || len(zeros) != nz {
		return nil, fmt.Errorf("packed: %d x %d weights in layout %v have %d bytes of scales and %d of zeros, want %d and %d", rows, cols, l, len(scales), len(zeros), ns, nz)
	}
	if at := notFinite(scales); at >= 0 {
		return nil, fmt.Errorf("packed: scale %d of a matrix in layout %v is NaN or infinite", at, l)
	}
	return &Grouped{codes: c, layout: l, scales: scales, zeros: zeros}, nil
}

// notFinite returns the index of the first of some little-endian binary16 numbers that is NaN or
// infinite, and -1 if none is.
func notFinite(halves []byte) int { return notFinite16(halves, false) }

// notFinite16 is notFinite for numbers that may be of bfloat16.
func notFinite16(halves []byte, bf16 bool) int {
	exponent := uint16(0x7c00)
	if bf16 {
		exponent = 0x7f80
	}
	for i := 0; i < len(halves); i += 2 {
		if binary.LittleEndian.Uint16(halves[i:])&exponent == exponent {
			return i / 2
		}
	}
	return -1
}

// halves returns the bits of binary16 numbers as they are stored.
func halves(bits []uint16) []byte {
	out := make([]byte, 0, 2*len(bits))
	for _, h := range bits {
		out = binary.LittleEndian.AppendUint16(out, h)
	}
	return out
}

// PackGrouped stores codes (rows x cols, row-major), scales (rows x groups, binary16 bits) and
// zeros (the same shape; nil in a symmetric layout). Codes and zeros are at most l.MaxCode().
func PackGrouped(rows, cols int, l Layout, codes []uint8, scales []uint16, zeros []uint8) (*Grouped, error) {
	if err := l.Check(); err != nil {
		return nil, err
	}
	if err := checkShape(rows, cols); err != nil {
		return nil, err
	}
	_, ns, nz := l.sizes(rows, cols)
	if 2*len(scales) != ns || (nz > 0) != (len(zeros) > 0) || nz > 0 && len(zeros) != len(scales) {
		panic(fmt.Sprintf("packed: %d scales and %d zeros for %d x %d weights in layout %v", len(scales), len(zeros), rows, cols, l))
	}
	var z []byte
	if nz > 0 {
		z = make([]byte, nz)
		packBits(z, zeros, l.Bits)
	}
	return NewGrouped(rows, cols, l, packCodes(rows, cols, l.Bits, codes), halves(scales), z)
}

// Layout returns bits, group and symmetry.
func (g *Grouped) Layout() Layout { return g.layout }

// Bytes returns the number of bytes of codes, scales and zeros.
func (g *Grouped) Bytes() int64 {
	return int64(len(g.data)) + int64(len(g.scales)) + int64(len(g.zeros))
}

// Format returns "grouped-" and the layout.
func (g *Grouped) Format() string { return "grouped-" + g.layout.String() }

// Parts returns codes, scales and, unless symmetric, zeros.
func (g *Grouped) Parts() []Part {
	parts := []Part{g.part(), {Name: "scales", Type: "F16", Shape: []int{g.rows, g.layout.Groups(g.cols)}, Data: g.scales}}
	if !g.layout.Symmetric {
		parts = append(parts, Part{Name: "zeros", Type: "U8", Shape: []int{len(g.zeros)}, Data: g.zeros})
	}
	return parts
}

// DecodeRows writes the n rows from row first on to dst, row-major.
func (g *Grouped) DecodeRows(first, n int, dst []float32) {
	g.decodeGroups(dst, first, n, g.layout.Span(g.cols), g.grids)
}

// grids sets dst to the grids of the groups from index first on.
func (g *Grouped) grids(dst []kernel.Grid, first int) {
	b := g.bits
	for k := range dst {
		dst[k] = kernel.Grid{Scale: float16.DecodeF16(binary.LittleEndian.Uint16(g.scales[2*(first+k):])), Zero: 1 << (b - 1)}
		if !g.layout.Symmetric {
			dst[k].Zero = kernel.CodeAt(g.zeros, first+k, b)
		}
	}
}

// Scales returns a scale for each group.
func (g *Grouped) Scales() (scales []float32, group int) {
	return decodeScales(g.scales), g.layout.Span(g.cols)
}

// Rescale implements [Rescalable].
func (g *Grouped) Rescale(scales []float32) Rescalable {
	out := *g
	out.scales = encodeScales(scales)
	return &out
}
