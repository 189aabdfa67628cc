package model

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/packed"
)

// methodModelOpt is the quant_method of NVIDIA's Model Optimizer.
const methodModelOpt = "modelopt"

// scaledByModelOpt reports whether a matrix has ModelOpt's single scale. Its earlier versions write
// no quantization_config, so only the tensors show it.
func (c *Checkpoint) scaledByModelOpt() bool {
	for name, t := range c.tensors {
		scale := strings.HasSuffix(name, ".weight_scale") || strings.HasSuffix(name, ".weight_scale_2")
		if scale && elements(t.Shape) == 1 {
			return true
		}
	}
	return false
}

// checkModelOpt refuses the algorithms whose weights are neither in NVFP4 nor in plain FP8.
func (q *quantizationJSON) checkModelOpt() error {
	if !slices.Contains([]string{"", "FP8", "NVFP4", "W4A16_NVFP4", "MIXED_PRECISION"}, q.Algorithm) {
		return fault.Unsupported("ModelOpt quant_algo %q (want NVFP4 or FP8)", q.Algorithm)
	}
	return nil
}

// modelOptFP4 is a matrix in MLX's nvfp4 mode, times one factor.
type modelOptFP4 struct {
	mlxGroups
	factor Tensor
}

func (w modelOptFP4) check(name string) error {
	return cmp.Or(w.mlxGroups.check(name), w.factor.Check())
}

func (w modelOptFP4) decodeRows(first, n int, dst []float32) {
	var factor [1]float32
	packed.F32.Decode(factor[:], w.factor.data)
	w.mlxGroups.decodeRows(first, n, dst)
	for i := range n * w.group * w.scales.Cols() {
		dst[i] *= factor[0]
	}
}

// decompressModelOpt joins each matrix in NVFP4 or FP8 with its scales.
func (c *Checkpoint) decompressModelOpt() error {
	const group = 16
	for _, name := range slices.Sorted(maps.Keys(c.tensors)) {
		codes := c.tensors[name]
		if codes.Type != "U8" || c.tensors[name+"_scale"].Name == "" {
			continue
		}
		scales, factor := c.remove(name+"_scale"), c.remove(name+"_scale_2")
		if scales.Type != "F8_E4M3" || factor.Type != "F32" || elements(factor.Shape) != 1 || len(scales.Shape) != 2 ||
			!slices.Equal(codes.Shape, []int{scales.Rows(), scales.Cols() * group / 2}) {
			return fault.Unsupported("tensor %s of shape %v, with %s scales of shape %v, is not in ModelOpt's NVFP4 layout",
				name, codes.Shape, scales.Type, scales.Shape)
		}
		rows, cols := scales.Rows(), scales.Cols()*group
		codes.Shape = []int{rows, words(cols, 4)} // MLX counts the same bytes as words.
		w := modelOptFP4{mlxGroups{codes: codes, scales: scales, mode: "nvfp4", bits: 4, group: group}, factor}
		c.tensors[name] = Tensor{Name: name, Shape: []int{rows, cols}, Type: "NVFP4", kind: notDecoded, compressed: w}
	}
	return c.decompressFP8(nil)
}
