package export

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/model"
)

// Folders of architectures that are not built like Llama keep all layers, and all weights in the
// type of the options: levels and dropped sub-blocks show in the numbers, not in the size.

// planWhole checks that such a folder can hold the candidate.
func (e *hfExport) planWhole() error {
	c, known := e.config, knownUnits(e.config)
	small := false // levels save something elsewhere
	for _, unit := range slices.Sorted(maps.Keys(e.cand)) {
		if !known[unit] {
			return fmt.Errorf("the model has no unit %q", unit)
		}
		level := e.cand[unit]
		small = small || level.Weights == nil || compressed(level.Weights)
		if e.options.Format != FormatDense && compressed(level.Weights) {
			return fmt.Errorf("checkpoints of architecture %s can only have weights "+
				"of 16 bits or more, not level %s of %s: write a GGUF file, which "+
				"stores quantized weights (or use --simulated to write 16-bit weights)", c.Arch, level.Name, unit)
		}
	}
	narrowed, err := c.Narrowed(e.cand)
	if err != nil {
		return err
	}
	widths, blocks := make([]model.Width, c.Layers), make([]int, c.Layers)
	for b := range blocks {
		widths[b], blocks[b] = narrowed.Width(b), b
		e.layers = append(e.layers, hfLayer{from: b, to: b})
	}
	narrowed.Absent = make([]bool, 2*c.Layers)
	for _, br := range c.Branches() {
		narrowed.Absent[2*br.Block+int(br.Sub)] = e.silent(br)
	}
	narrowed.SetWidths(widths) // only sub-blocks that do something count
	if narrowed.Widths != nil {
		return fmt.Errorf("%s: transformers and vLLM need one width for all layers", narrowed.WidthDifference(blocks))
	}
	e.folder = whole(narrowed)
	if small {
		e.note("the checkpoint is as large as the original: export a GGUF file to save space")
	}
	return nil
}

// compressed reports whether weights take less than 16 bits each.
func compressed(w model.Weights) bool {
	stored, ok := w.(interface{ Bytes() int64 })
	if !ok {
		return false
	}
	rows, cols := w.Shape()
	return stored.Bytes() < 2*int64(rows)*int64(cols)
}

// silent reports whether the candidate leaves a sub-block without effect.
func (e *hfExport) silent(br model.Branch) bool {
	_, dropped := e.cand[br.Name]
	return dropped || e.config.Silent(br, func(module string) bool {
		l, ok := e.cand[module]
		return ok && l.Weights == nil
	})
}

// wholeArrays lists the tensors in forward order.
func (e *hfExport) wholeArrays() []array {
	c := e.folder
	zero, kept := map[string]bool{}, map[string]bool{} // modules of sub-blocks without effect: the last, and the others
	for _, br := range e.config.Branches() {
		for i, m := range br.Modules {
			last := i == len(br.Modules)-1
			zero[m.Name], kept[m.Name] = last && e.silent(br), !last && e.silent(br)
		}
	}
	var list []array
	for _, t := range c.Tensors() {
		unit, matrix := strings.CutSuffix(t.Name, ".weight")
		stored := c.FolderTensor(t.Name)
		level, ok := e.cand[unit]
		ok = ok && !kept[unit]
		decode := func(_, n int, dst []float32) { clear(dst[:n*t.Shape[len(t.Shape)-1]]) }
		switch {
		case zero[unit] || zero[strings.TrimSuffix(t.Name, ".bias")] || ok && level.Weights == nil:
		case ok:
			decode = level.Weights.DecodeRows
		default:
			if dense, err := e.ck.Tensor(t.Name); err == nil { // Open has checked that all exist
				decode = dense.DecodeRows
			}
		}
		shape := t.Shape
		if stored.Less != 0 {
			decode = lowered(decode, stored.Less)
		}
		if stored.Transposed {
			decode, shape = turned(decode, t.Shape), []int{t.Shape[1], t.Shape[0]}
		}
		a := e.dense(stored.Name, shape, decode)
		if list = append(list, a); matrix && len(t.Shape) == 2 && t.Name != c.PositionTensor() {
			e.addModule(HFModule{Unit: unit, Name: strings.TrimSuffix(stored.Name, ".weight"), Level: level.Name, Type: e.options.Dtype}, a)
		}
	}
	return list
}

// lowered returns the decoder of smaller numbers.
func lowered(decode func(first, n int, dst []float32), by float32) func(first, n int, dst []float32) {
	return func(first, n int, dst []float32) {
		decode(first, n, dst)
		for i := range dst {
			dst[i] -= by
		}
	}
}

// turned returns the decoder of the transpose of a matrix, which it decodes whole when it is first
// needed.
func turned(decode func(first, n int, dst []float32), shape []int) func(first, n int, dst []float32) {
	rows, cols := shape[0], shape[1]
	var all []float32
	return func(first, n int, dst []float32) {
		if all == nil {
			all = make([]float32, rows*cols)
			decode(0, rows, all)
		}
		for j := range n {
			for i := range rows {
				dst[j*rows+i] = all[i*cols+first+j]
			}
		}
		if first+n == cols { // the last part
			all = nil
		}
	}
}
