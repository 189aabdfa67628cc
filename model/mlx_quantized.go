package model

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/packed"
)

// mlxModes are the quantization modes of MLX.
//
// https://ml-explore.github.io/mlx/build/html/python/_autosummary/mlx.core.quantize.html
var mlxModes = []string{"affine", "mxfp4", "nvfp4", "mxfp8"}

// dequantizeMLX is the way forward from MLX weights that are in none of these modes.
const dequantizeMLX = "use the model that it was made from or, if mlx-lm loads this one, " +
	"dequantize it (mlx_lm.convert --hf-path DIRECTORY --dequantize --mlx-path unpacked)"

// unpackMLX replaces x.weight, x.scales and x.biases by one tensor wherever MLX has quantized a
// module, and reports whether there is any. Bits, group size and mode follow from the shapes and
// types, since tools disagree on how config.json names a module, and some do not name it at all.
func (c *Checkpoint) unpackMLX() (quantized bool, err error) {
	var columns map[string]int
	for _, name := range slices.Sorted(maps.Keys(c.tensors)) {
		module, t := strings.TrimSuffix(name, weightSuffix), c.tensors[name]
		scales, biases := c.tensors[module+".scales"], c.tensors[module+".biases"]
		if t.Type != "U32" || scales.Name == "" {
			continue
		}
		if columns == nil {
			columns = c.inputWidths()
		}
		// Stacks of experts and routers have names of their own in MLX.
		cols := c.config.Hidden
		if up := c.tensors[strings.TrimSuffix(module, "down_proj")+"up_proj.weight"]; len(up.Shape) > 1 {
			cols = up.Shape[len(up.Shape)-2]
		}
		w := mlxGroups{codes: t, scales: scales, biases: biases, peaks: c.tensors[module+".global_scale"]}
		if c.tensors[name], err = w.tensor(cmp.Or(columns[name], cols)); err != nil {
			return false, err
		}
		delete(c.tensors, scales.Name)
		delete(c.tensors, biases.Name)
		delete(c.tensors, w.peaks.Name)
		quantized = true
	}
	return quantized, nil
}

// inputWidths returns the number of columns that config.json implies for each stored tensor.
func (c *Checkpoint) inputWidths() map[string]int {
	columns := map[string]int{}
	for _, spec := range c.config.required() {
		rows, _ := c.config.rowsOf(spec.Name)
		for _, r := range rows {
			columns[mlxName(r.checkpoint)] = spec.Shape[len(spec.Shape)-1]
		}
	}
	return columns
}

// tensor infers the layout of a module whose rows have cols weights, and returns it as one tensor.
func (w mlxGroups) tensor(cols int) (Tensor, error) {
	codes, scales, biases := w.codes, w.scales, w.biases
	w.bits, w.group = 32*codes.Cols()/max(cols, 1), cols/max(scales.Cols(), 1)
	w.mode = w.inferMode()
	fits := w.bits*cols == 32*codes.Cols() && w.group*scales.Cols() == cols && scales.Rows() == codes.Rows()
	if w.peaks.Name != "" {
		fits = fits && w.mode == "nvfp4" && w.peaks.Type == "F32" && len(codes.Shape) == 3 &&
			slices.Equal(w.peaks.Shape, codes.Shape[:1])
	}
	if !fits || w.mode == "" || len(codes.Shape) < 2 {
		return Tensor{}, advise(fault.Unsupported(
			"tensor %s of shape %v, with %s scales of shape %v, is in no MLX layout for the %d columns that config.json implies",
			codes.Name, codes.Shape, scales.Type, scales.Shape, cols), dequantizeMLX)
	}
	shape := append(slices.Clone(codes.Shape[:len(codes.Shape)-1]), cols)
	t := Tensor{Name: codes.Name, Shape: shape, Type: w.mode, kind: notDecoded, compressed: w}
	if w.mode != "affine" {
		return t, nil
	}
	t.Type = fmt.Sprintf("%db-g%d-%s", w.bits, w.group, strings.ToLower(scales.Type))
	l := packed.AffineLayout{Bits: w.bits, Group: w.group, BF16: scales.Type == "BF16"}
	if scales.Type == l.Type() && biases.Type == l.Type() {
		// This fails only for a NaN, which Check then reports like any other.
		if fast, err := packed.NewAffine(codes.Rows(), cols, l, codes.data, scales.data, biases.data); err == nil {
			t.compressed = affine{fast}
		}
	}
	return t, nil
}

// needsFloat32 reports whether a tensor is quantized to values that a conversion must not round to
// bfloat16. That would move them off their grid, and can change which experts a token passes.
func (t Tensor) needsFloat32() bool {
	switch t.compressed.(type) {
	case affine, mlxGroups, *gptqMatrix, fp4Matrix, rowPairs, scaledColumns:
		return true
	}
	return t.exact
}

// affine is a matrix, or a stack of them, in MLX's affine mode with 16-bit scales.
type affine struct{ *packed.Affine }

func (a affine) bytes() int64                           { return a.Bytes() }
func (a affine) decodeRows(first, n int, dst []float32) { a.DecodeRows(first, n, dst) }
func (a affine) check(string) error                     { return nil } // packed.NewAffine has

// mlxGroups is a matrix, or a stack of them, in any mode of MLX. A row of codes is a little-endian
// stream of bits. Each group of columns has a scale, and in the affine mode also a bias.
type mlxGroups struct {
	codes, scales, biases Tensor
	peaks                 Tensor // optional in nvfp4: the largest magnitude of each expert
	mode                  string
	bits, group           int
}

// inferMode returns the only mode that has these types and sizes, or "" if there is none.
func (w mlxGroups) inferMode() string {
	if w.scales.Type == "U8" && w.biases.Name == "" {
		return map[[2]int]string{{4, 32}: "mxfp4", {4, 16}: "nvfp4", {8, 32}: "mxfp8"}[[2]int{w.bits, w.group}]
	}
	numbers := w.biases.Name != "" && w.scales.decodable() && w.biases.decodable()
	layout := packed.AffineLayout{Bits: w.bits, Group: w.group}
	if numbers && slices.Equal(w.scales.Shape, w.biases.Shape) && layout.Check(0) == nil {
		return "affine"
	}
	return ""
}

func (w mlxGroups) bytes() int64 { return w.codes.Bytes() + w.scales.Bytes() + w.biases.Bytes() }

// values returns the number that each code stands for before it is scaled.
func (w mlxGroups) values() (table [256]float32) {
	for code := range 1 << w.bits {
		switch w.mode {
		case "affine":
			table[code] = float32(code)
		case "mxfp8":
			table[code] = packed.DecodeE4M3(uint8(code))
		default:
			table[code] = float32(packed.MXFP4Values[code]) / 2
		}
	}
	return table
}

// decodeScales writes the scales of a row and, if the mode has any, its biases.
func (w mlxGroups) decodeScales(row int, scales, biases []float32) {
	if w.mode == "affine" {
		w.scales.DecodeRows(row, 1, scales)
		w.biases.DecodeRows(row, 1, biases)
		return
	}
	factor := [1]float32{1}
	if w.peaks.Name != "" {
		packed.F32.Decode(factor[:], w.peaks.data[4*(row/w.codes.Shape[1]):][:4])
		factor[0] /= 448 * 6 // the largest numbers of E4M3 and E2M1
	}
	for g, code := range w.scales.data[row*len(scales):][:len(scales)] {
		if w.mode == "nvfp4" {
			scales[g] = factor[0] * packed.DecodeE4M3(code)
		} else {
			scales[g] = 2 * packed.HalfE8M0(code)
		}
	}
}

func (w mlxGroups) decodeRows(first, n int, dst []float32) {
	values, groups := w.values(), w.scales.Cols()
	scales, biases := make([]float32, groups), make([]float32, groups)
	codes := w.codes.data[first*4*w.codes.Cols():]
	pending, held := 0, 0 // bits that have been read but not used, and their number
	for r := range n {
		w.decodeScales(first+r, scales, biases)
		for g, scale := range scales {
			out := dst[(r*groups+g)*w.group:][:w.group]
			for i := range out {
				if held < w.bits {
					pending, held, codes = pending|int(codes[0])<<held, held+8, codes[1:]
				}
				out[i] = float32(scale*values[pending&(1<<w.bits-1)]) + biases[g]
				pending, held = pending>>w.bits, held-w.bits
			}
		}
	}
}

func (w mlxGroups) check(name string) error {
	if w.mode == "affine" {
		return cmp.Or(w.scales.Check(), w.biases.Check())
	}
	nanE4M3 := func(code byte) bool { return code&0x7f == 0x7f }
	at := slices.Index(w.scales.data, 0xff) // NaN in E8M0
	if w.mode == "nvfp4" {
		at = slices.IndexFunc(w.scales.data, nanE4M3)
	}
	if at >= 0 {
		return fault.NotFinite("tensor %s: NaN scale in row %d", w.scales.Name, at/w.scales.Cols())
	}
	if w.mode == "mxfp8" && slices.ContainsFunc(w.codes.data, nanE4M3) {
		return fault.NotFinite("tensor %s: NaN weight", name)
	}
	return w.peaks.Check()
}
