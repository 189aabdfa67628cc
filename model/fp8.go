package model

import (
	"maps"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/packed"
)

// methodFP8 is the quant_method of models that are published in FP8: see blockScaled.
const methodFP8 = "fp8"

// blockScaled is a matrix of FP8 E4M3 numbers, or a stack of such matrices, with a scale for each
// block of rows and columns. The last blocks may be smaller (DeepSeek-V3, arXiv 2412.19437, 3.3.2).
type blockScaled struct {
	rows, cols    int // of one matrix
	height, width int // of a block
	codes         []byte
	scales        Tensor // [matrices · blocks down, blocks across]
}

func (w *blockScaled) bytes() int64 { return int64(len(w.codes)) + w.scales.Bytes() }

func (w *blockScaled) decodeRows(first, n int, dst []float32) {
	down := (w.rows + w.height - 1) / w.height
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
	return (&compressed{cols: w.cols, float: true, codes: w.codes, scales: w.scales}).check(name)
}

// decompressFP8 joins each tensor of FP8 numbers with its scales. block is the height and width of
// a block, or empty if a matrix has one scale.
func (c *Checkpoint) decompressFP8(block []int) error {
	for _, name := range slices.Sorted(maps.Keys(c.tensors)) {
		t := c.tensors[name]
		if strings.HasSuffix(name, "activation_scale") { // for inputs, which are not rounded here
			delete(c.tensors, name)
		}
		if t.Type != "F8_E4M3" {
			continue
		}
		scales, ok := c.tensors[name+"_scale_inv"] // in spite of their name, they are factors
		if !ok {
			scales, ok = c.tensors[name+"_scale"]
		}
		n := len(t.Shape)
		if !ok || !scales.kind.Known() || n < 2 || elements(t.Shape) == 0 {
			return fault.Malformed("tensor %s is in FP8, but it is not a matrix, or %s_scale_inv is missing or not F32, F16 or BF16", name, name)
		}
		w := &blockScaled{rows: t.Shape[n-2], cols: t.Cols(), height: t.Shape[n-2], width: t.Cols(), codes: t.data, scales: scales}
		matrices := t.Rows() / w.rows
		if len(block) == 2 {
			w.height, w.width = block[0], block[1]
		}
		want := append(slices.Clone(t.Shape[:n-2]), (w.rows+w.height-1)/w.height, (w.cols+w.width-1)/w.width)
		if single := elements(want) == matrices && elements(scales.Shape) == matrices; !single && !slices.Equal(scales.Shape, want) {
			return fault.Malformed("tensor %s has shape %v, want %v for blocks of %d x %d", scales.Name, scales.Shape, want, w.height, w.width)
		}
		w.scales.Shape = want
		delete(c.tensors, scales.Name)
		c.tensors[name] = Tensor{Name: name, Shape: t.Shape, Type: t.Type, kind: notDecoded, compressed: w}
	}
	return nil
}
