package model

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/paretopress/paretopress/internal/exact"
	"github.com/paretopress/paretopress/internal/packed"
)

// tensorRow is a row in a family's table of tensors. It says how a Hugging Face checkpoint stores a
// tensor of the model, by a transform that can be undone. A tensor has several rows if checkpoints
// differ: any of them is read, and the first is written.
type tensorRow struct {
	// gguf and checkpoint are names without the block's prefix. They name either one tensor, or a
	// module, and then stand for its .weight and its .bias. A * stands for the number of an expert.
	gguf, checkpoint string

	// rows and cols return the stored row or column for each of the model's, or nil for the same
	// order. The elements of a vector count as rows.
	rows, cols  func(Config) func(int) int
	half        int       // 1 or 2: the tensor is that half of the rows of each stored matrix
	values      *valueMap // nil: the numbers are the same
	transposed  bool      // A matrix is stored column after column.
	convolution bool      // [channels, kernel] is stored as [channels, 1, kernel].

	f32    bool // llama.cpp needs the matrix in float32, like every vector.
	buffer bool // Tools that save only parameters lose the tensor, and transformers then takes ones.
}

// valueMap maps each stored number to the model's, and back.
type valueMap struct{ read, write func(float32) float32 }

var (
	plusOne     = &valueMap{func(x float32) float32 { return x + 1 }, func(x float32) float32 { return x - 1 }}
	negativeExp = &valueMap{
		func(x float32) float32 { return -float32(exact.Exp(float64(x))) },
		func(x float32) float32 { return float32(exact.Log(max(-float64(x), math.SmallestNonzeroFloat32))) },
	}
)

// normsPlusOne joins tables for a family that stores each weight of a norm as its difference from 1.
func normsPlusOne(tables ...[]tensorRow) []tensorRow {
	rows := slices.Concat(tables...)
	for i, r := range rows {
		if strings.HasSuffix(r.gguf, "norm") {
			rows[i].values = plusOne
		}
	}
	return rows
}

// blockPrefix returns what precedes a block's number in the names of a checkpoint.
func (c Config) blockPrefix() string { return cmp.Or(c.family().blockPrefix, "model.layers.") }

// rowsOf returns the rows for a tensor of the model, with the checkpoint's whole names, and the
// place of the first one in the family's table.
func (c Config) rowsOf(name string) (rows []tensorRow, place int) {
	name, prefix := cmp.Or(llamaNames.toGGML(name), name), ""
	if b, ok := BlockOf(name); ok {
		name, prefix = strings.TrimPrefix(name, ggml.of(b, "")), fmt.Sprint(c.blockPrefix(), b, ".")
		if c.inMTP(b) {
			prefix = fmt.Sprintf("mtp.layers.%d.", b-c.Layers+c.MTPLayers)
		}
	}
	for i, r := range c.family().tensors {
		suffix, ok := strings.CutPrefix(name, r.gguf)
		if !ok || suffix != "" && suffix != weightSuffix && suffix != biasSuffix {
			continue
		}
		r.checkpoint += suffix
		if !mtpTensor.MatchString(r.checkpoint) {
			r.checkpoint = prefix + r.checkpoint
		}
		r.transposed = r.transposed && suffix == weightSuffix
		if rows == nil {
			place = i
		}
		rows = append(rows, r)
	}
	return rows, place
}

// stored returns the names of the stored tensors that hold a tensor of the model, and the shape that
// each has before it is transposed.
func (r tensorRow) stored(shape []int) (names []string, each []int) {
	each = slices.Clone(shape)
	switch {
	case strings.Contains(r.checkpoint, "*"):
		for e := range shape[0] {
			names = append(names, strings.Replace(r.checkpoint, "*", strconv.Itoa(e), 1))
		}
		return names, each[1:]
	case r.half > 0:
		each[len(each)-2] *= 2
	case r.convolution:
		each = slices.Insert(each, 1, 1)
	}
	return []string{r.checkpoint}, each
}

// order returns the stored row and column for each of a tensor's. Either is nil if they are the same.
func (r tensorRow) order(c Config, shape []int) (rows, cols func(int) int) {
	if r.rows != nil {
		rows = r.rows(c)
	}
	if r.cols != nil {
		cols = r.cols(c)
	}
	if len(shape) == 1 {
		return nil, rows
	}
	return rows, cols
}

// read applies the transform to the stored tensors, and returns the model's tensor of the shape.
func (r tensorRow) read(c Config, shape []int, sources []Tensor) Tensor {
	a := assemble(shape, sources...)
	a.row, a.column = r.order(c, shape)
	if r.half > 0 {
		n := shape[len(shape)-2]
		a.row = func(i int) int { return (i/n*2+r.half-1)*n + i%n }
	}
	if r.values != nil {
		a.kind, a.change = packed.F32, r.values.read
	}
	if a.row == nil && a.column == nil && a.change == nil && slices.Equal(shape, sources[0].Shape) {
		return sources[0]
	}
	return a.tensor()
}
