package quant

import (
	"fmt"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/packed"
)

// OnGrid is a level for weights that lie on a grid already, because they were trained to be
// quantized (QAT) or unpacked from a quantized file. It finds the scale and the codes of each block
// again, where a quantizer would choose new ones.
//
// Weights may be the products scale·code as they are, or rounded to binary16 or bfloat16, and a
// block need not use its extreme codes. Products that were not rounded come back bit for bit.
// Rounded ones come back with their codes and with a scale that rounds to the same weights: the
// original one, unless the rounding left several possible, as bfloat16 often does. A scale with
// more bits than binary16 is rounded, except in q4_1 and q5_1, where such a block counts as off the
// grid. Blocks off the grid are rounded to nearest.
type OnGrid struct{ plain Spec }

// onGridPrefix begins the names of these levels.
const onGridPrefix = "grid-"

// GridTypes lists the types of ggml whose grids [OnGrid] finds, the smallest first.
func GridTypes() []packed.GGMLType {
	return []packed.GGMLType{packed.Q4_0, packed.Q4_1, packed.Q5_0, packed.Q5_1, packed.Q8_0}
}

// ParseOnGrid parses a level name: grid- and one of [GridTypes] or a layout of integers, such as
// grid-q4_0 or grid-4b-g128-sym.
func ParseOnGrid(level string) (OnGrid, error) {
	if form, ok := strings.CutPrefix(level, onGridPrefix); ok {
		if t, ok := packed.ParseGGMLType(form); ok && slices.Contains(GridTypes(), t) {
			return OnGrid{Spec{method: RTN, ggml: t}}, nil
		}
		if s, err := Parse(string(RTN) + "-" + form); err == nil {
			return OnGrid{s}, nil
		}
	}
	return OnGrid{}, fmt.Errorf("quant: level %q: want grid- and one of %v, or a layout as in grid-4b-g128-sym", level, GridTypes())
}

// String returns the level name.
func (g OnGrid) String() string {
	return onGridPrefix + strings.TrimPrefix(g.plain.String(), string(RTN)+"-")
}

// Layout returns bits, group and symmetry. ok is false for ggml types.
func (g OnGrid) Layout() (l packed.Layout, ok bool) { return g.plain.Layout() }

// GGML returns the type of the blocks. ok is false for groups of integers.
func (g OnGrid) GGML() (t packed.GGMLType, ok bool) { return g.plain.GGML() }

// Fits returns an error if a rows x cols matrix cannot have this level.
func (g OnGrid) Fits(rows, cols int) error { return g.plain.Fits(rows, cols) }

// Bytes returns the size of a rows x cols matrix at this level.
func (g OnGrid) Bytes(rows, cols int) int64 { return g.plain.Bytes(rows, cols) }

// ByRows reports that Build treats every row by itself.
func (g OnGrid) ByRows() bool { return true }

// strayBlocks is the number of blocks of which one may be off the grid in a matrix that counts as
// on it. A few blocks are lost where scales are too small for binary16.
const strayBlocks = 64

// Holds reports whether w (rows x cols, row-major) lies on the level's grid: at least 63 of 64
// blocks do. Blocks of zeros lie on every grid and are not counted. It returns as soon as too many
// blocks are off the grid, so other weights take a small part of the time of Build.
func (g OnGrid) Holds(w []float32, rows, cols int) bool {
	if g.Fits(rows, cols) != nil || obs.Finite(w, cols) != nil {
		return false
	}
	f := g.finder(cols)
	on, off := 0, 0
	for row := range slices.Chunk(w, cols) {
		for x := range slices.Chunk(row, f.span) {
			switch {
			case peakOf(x) == 0:
			case f.find(x):
				on++
			default:
				if off++; off*strayBlocks*f.span > len(w) {
					return false
				}
			}
		}
	}
	return on > 0 && off*strayBlocks <= on+off
}

// Build stores w (rows x cols, row-major), which it does not change. It needs no factor, and has
// the errors of [Spec.Build].
func (g OnGrid) Build(w []float32, rows, cols int, _ *obs.Factor) (packed.Matrix, error) {
	if rows <= 0 || cols <= 0 || len(w) != rows*cols {
		panic(fmt.Sprintf("quant: %d weights for a %d x %d matrix", len(w), rows, cols))
	}
	if err := g.Fits(rows, cols); err != nil {
		return nil, err
	}
	if err := obs.Finite(w, cols); err != nil {
		return nil, fmt.Errorf("quant: %v: %w", g, err)
	}
	build := g.groups
	if g.plain.ggml != 0 {
		build = g.blocks
	}
	p, err := build(w, rows, cols)
	if err != nil {
		return nil, fmt.Errorf("quant: %v: %w", g, err)
	}
	return p, nil
}

// blocks builds a level of a ggml type.
func (g OnGrid) blocks(w []float32, rows, cols int) (packed.Matrix, error) {
	t, f := g.plain.ggml, g.finder(cols)
	data := make([]byte, t.Bytes(rows, cols))
	stray := &blockQuantizer{form: forms[t], rows: rows, cols: cols, size: f.span, importance: equal(cols)}
	var chosen ggmlBlock
	var out packed.GGMLBlock
	for at := 0; at < len(w); at += f.span {
		x, dst := w[at:at+f.span], data[at/f.span*t.BlockBytes():]
		if f.find(x) {
			out.Scale, out.Min = f.scale, f.offset
			copy(out.Codes[:], f.codes)
			t.Pack(dst, &out)
			continue
		}
		if stray.rtnBlock(dst, x, at/cols, at%cols, &chosen, &out); stray.err != nil {
			return nil, stray.err
		}
	}
	return packed.NewGGML(t, rows, cols, data)
}

// groups builds a level of integers in groups.
func (g OnGrid) groups(w []float32, rows, cols int) (packed.Matrix, error) {
	l, f := g.plain.layout, g.finder(cols)
	codes := make([]uint8, 0, len(w))
	var scales []uint16
	var zeros []uint8
	for row := range rows {
		for first := 0; first < cols; first += f.span {
			x := w[row*cols:][first:min(first+f.span, cols)]
			if peakOf(x) != 0 && f.find(x) { // zeros get the positive scale that runtimes expect
				codes, scales, zeros = append(codes, f.codes[:len(x)]...), append(scales, f.scale), append(zeros, uint8(f.zero))
				continue
			}
			stray, scale, ok := newGrid(l, min(slices.Min(x), 0), max(slices.Max(x), 0))
			if !ok {
				return nil, scaleTooLarge(row, first, len(x))
			}
			for _, v := range x {
				codes = append(codes, uint8(stray.code(v)+stray.zero))
			}
			scales, zeros = append(scales, scale), append(zeros, uint8(stray.zero))
		}
	}
	if l.Symmetric {
		zeros = nil
	}
	return packed.PackGrouped(rows, cols, l, codes, scales, zeros)
}

// finder returns the finder of the level's grids in rows of cols weights.
func (g OnGrid) finder(cols int) *gridFinder {
	f := new(gridFinder)
	switch l := g.plain.layout; {
	case g.plain.ggml != 0:
		form := forms[g.plain.ggml]
		f.span, f.low, f.top, f.zero = form.sub, int(form.low), int(form.top), form.code0
		f.affine, f.signed = form.affine, -form.low > form.top
	case l.Symmetric:
		f.span, f.zero = l.Span(cols), 1<<(l.Bits-1)
		f.low, f.top = -f.zero, f.zero-1
	default:
		f.span, f.low, f.top, f.ownZero = l.Span(cols), -l.MaxCode(), l.MaxCode(), true
	}
	f.steps, f.codes = make([]int, f.span), make([]uint8, f.span)
	return f
}
