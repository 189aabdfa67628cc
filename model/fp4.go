package model

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
)

// fp4Matrix is a matrix in NVFP4 or MXFP4, times one factor. ModelOpt, compressed-tensors and
// AutoRound all pack the codes and the scales of the groups as MLX does.
type fp4Matrix struct {
	mlxGroups
	factor float32
}

func (w fp4Matrix) scheme() scheme { return scheme{numbers: "FP4", height: 1, width: w.group} }

func (w fp4Matrix) check(name string) error {
	if f := float64(w.factor); math.IsNaN(f) || math.IsInf(f, 0) {
		return fault.NotFinite("tensor %s: its global scale gives a NaN or infinite factor", name)
	}
	return w.mlxGroups.check(name)
}

func (w fp4Matrix) decodeRows(first, n int, dst []float32) {
	w.mlxGroups.decodeRows(first, n, dst)
	for i := range n * w.group * w.scales.Cols() {
		dst[i] *= w.factor
	}
}

// decompressFP4 joins 4-bit floating-point codes with their scales, as the tensor with the given
// name.
func (c *Checkpoint) decompressFP4(name string, codes Tensor) error {
	delete(c.tensors, codes.Name)
	if _, ok := c.tensors[name]; ok {
		return fault.Malformed("tensors %s and %s both exist", name, codes.Name)
	}
	w := fp4Matrix{mlxGroups{codes: codes, scales: c.remove(name + "_scale"), mode: "mxfp4", bits: 4, group: 32}, 1}
	fits := inE8M0(w.scales)
	if w.scales.Type == "F8_E4M3" {
		w.mode, w.group = "nvfp4", 16
		w.factor, fits = c.takeGlobalScale(name)
	}
	rows, cols := w.scales.Rows(), w.scales.Cols()*w.group
	if !fits || len(w.scales.Shape) != 2 || !slices.Equal(codes.Shape, []int{rows, cols / 2}) {
		return fault.Unsupported("tensor %s of shape %v, with %s scales of shape %v, is neither in MXFP4 nor in NVFP4 "+
			"with one global scale", codes.Name, codes.Shape, cmp.Or(w.scales.Type, "no"), w.scales.Shape)
	}
	delete(c.tensors, name+"_shape")
	w.codes.Shape = []int{rows, words(cols, 4)} // MLX counts the same bytes as words.
	c.tensors[name] = Tensor{
		Name: name, Shape: []int{rows, cols}, Type: strings.ToUpper(w.mode), kind: notDecoded, compressed: w,
	}
	return nil
}

// takeGlobalScale returns the factor of an NVFP4 matrix. ModelOpt stores the factor itself, and
// compressed-tensors its reciprocal.
func (c *Checkpoint) takeGlobalScale(name string) (factor float32, ok bool) {
	t := c.remove(name + "_scale_2")
	reciprocal := t.Name == ""
	if reciprocal {
		t = c.remove(name + "_global_scale")
	}
	if t.Name == "" || !t.kind.Known() || elements(t.Shape) != 1 {
		return 0, false
	}
	var scale [1]float32
	t.kind.Decode(scale[:], t.data)
	if reciprocal {
		return 1 / scale[0], true
	}
	return scale[0], true
}
