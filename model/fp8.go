package model

import (
	"slices"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/packed"
)

// blockScaled is a matrix of FP8 E4M3 numbers, or a stack of such matrices, with a scale for each
// block of rows and columns. The last blocks may be smaller (DeepSeek-V3, arXiv 2412.19437, 3.3.2).
// A block may also be a part of a row, a row, or the whole matrix.
type blockScaled struct {
	rows, cols    int // of one matrix
	height, width int // of a block
	codes         []byte
	scales        Tensor // [matrices · blocks down, blocks across]
}

func (w *blockScaled) bytes() int64 { return int64(len(w.codes)) + w.scales.Bytes() }

func (w *blockScaled) scheme() scheme {
	return scheme{numbers: "FP8", height: w.height, width: w.width}
}

func (w *blockScaled) decodeRows(first, n int, dst []float32) {
	down := blocksIn(w.rows, w.height)
	scales := make([]float32, w.scales.Cols())
	for r := first; r < first+n; r++ {
		w.scales.DecodeRows(r/w.rows*down+r%w.rows/w.height, 1, scales)
		row, codes := dst[(r-first)*w.cols:][:w.cols], w.codes[r*w.cols:]
		for b, scale := range scales {
			at := b * w.width
			packed.DecodeE4M3s(row[at:min(at+w.width, w.cols)], codes[at:], scale)
		}
	}
}

func (w *blockScaled) check(name string) error {
	if at := slices.IndexFunc(w.codes, func(c byte) bool { return c&0x7f == 0x7f }); at >= 0 {
		return fault.NotFinite("tensor %s: NaN weight in row %d, column %d", name, at/w.cols, at%w.cols)
	}
	return w.scales.Check()
}

// blocksIn returns the number of blocks of a size that cover n > 0 elements.
func blocksIn(n, size int) int { return (n-1)/size + 1 }

// decompressFP8 joins a tensor of FP8 numbers with its scales.
func (c *Checkpoint) decompressFP8(t Tensor, declared []scheme) error {
	scales := c.remove(t.Name + "_scale_inv") // in spite of their name, they are factors
	if scales.Name == "" {
		scales = c.remove(t.Name + "_scale")
	}
	n := len(t.Shape)
	if scales.Name == "" || !scales.kind.Known() && !inE8M0(scales) || n < 2 || elements(t.Shape) == 0 {
		return fault.Malformed("tensor %s is in FP8, but it is not a matrix, or %s_scale_inv or %s_scale is missing or "+
			"not a scale", t.Name, t.Name, t.Name)
	}
	if zeros := c.remove(t.Name + "_zero_point"); !allZero(zeros.data) {
		return fault.Unsupported("tensor %s beside weights in FP8", zeros.Name)
	}
	w := &blockScaled{rows: t.Shape[n-2], cols: t.Cols(), codes: t.data, scales: scales}
	if !w.findBlock(t.Shape[:n-2], declared) {
		return fault.Malformed("tensor %s has shape %v, which fits no blocks of weights of shape %v",
			scales.Name, scales.Shape, t.Shape)
	}
	if inE8M0(scales) {
		w.scales.compressed = powersOfTwo{scales.data, w.scales.Cols()}
	}
	t.data, t.compressed = nil, w
	c.tensors[t.Name] = t
	return nil
}

// findBlock sets the size of a block to the first one that fits the shape of the scales, and
// reports whether there is one. The declared sizes come before the usual ones, because several
// sizes fit if the last blocks are smaller. stack has the dimensions before the rows.
func (w *blockScaled) findBlock(stack []int, declared []scheme) bool {
	sizes := append(slices.Clone(declared), scheme{height: whole, width: whole}, scheme{height: 1, width: whole})
	for _, n := range []int{128, 256, 64, 32, 16, 8} {
		sizes = append(sizes, scheme{height: n, width: n}, scheme{height: 1, width: n})
	}
	for _, s := range sizes {
		if s.height < 1 || s.width < 1 {
			continue
		}
		want := append(slices.Clone(stack), blocksIn(w.rows, s.height), blocksIn(w.cols, s.width))
		got := w.scales.Shape
		if slices.Equal(got, want) || len(got) != len(want) && slices.Equal(squeezed(got), squeezed(want)) {
			w.height, w.width, w.scales.Shape = min(s.height, whole), min(s.width, whole), want
			return true
		}
	}
	return false
}

// squeezed returns a shape without its dimensions of size 1.
func squeezed(shape []int) []int {
	return slices.DeleteFunc(slices.Clone(shape), func(n int) bool { return n == 1 })
}

func allZero(data []byte) bool {
	return !slices.ContainsFunc(data, func(b byte) bool { return b != 0 })
}

// inE8M0 reports whether a tensor of scales holds biased exponents, as the MX formats do.
func inE8M0(scales Tensor) bool { return scales.Type == "U8" || scales.Type == "F8_E8M0" }

// powersOfTwo is a matrix of E8M0 numbers.
type powersOfTwo struct {
	exponents []byte
	cols      int
}

func (p powersOfTwo) bytes() int64 { return int64(len(p.exponents)) }

func (p powersOfTwo) decodeRows(first, n int, dst []float32) {
	for i, e := range p.exponents[first*p.cols:][:n*p.cols] {
		dst[i] = 2 * packed.HalfE8M0(e)
	}
}

func (p powersOfTwo) check(name string) error {
	if at := slices.Index(p.exponents, 0xff); at >= 0 {
		return fault.NotFinite("tensor %s: NaN scale in row %d", name, at/p.cols)
	}
	return nil
}
