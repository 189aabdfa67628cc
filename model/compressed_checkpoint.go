package model

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/internal/fault"
)

// decompressBytes joins a matrix of signed bytes with its scales.
func (c *Checkpoint) decompressBytes(name string, t Tensor) error {
	if len(t.Shape) != 2 {
		return fault.Malformed("tensor %s has shape %v, want two dimensions", name, t.Shape)
	}
	w := &compressed{rows: t.Shape[0], cols: t.Shape[1], stride: t.Shape[1], bits: 8, signed: true, codes: t.data}
	return c.replace(name, w)
}

// decompressPacked replaces packed integers by the tensor with the given name.
func (c *Checkpoint) decompressPacked(name string, packed Tensor, declared []scheme) error {
	if _, ok := c.tensors[name]; ok {
		return fault.Malformed("tensors %s and %s both exist", name, packed.Name)
	}
	shape, ok := c.tensors[name+"_shape"]
	dims := make([]int, 2)
	switch {
	case packed.Type != "I32" || len(packed.Shape) != 2:
		return fault.Malformed("tensor %s is of type %s and shape %v, want I32 and two dimensions", packed.Name, packed.Type, packed.Shape)
	case !ok || !readDims(shape, dims):
		return fault.Malformed("tensor %s_shape is missing or no two I64 numbers in range", name)
	case dims[0] != packed.Shape[0]:
		return fault.Malformed("tensor %s has %d rows and %s_shape says %d", packed.Name, packed.Shape[0], name, dims[0])
	}
	w := &compressed{rows: dims[0], cols: dims[1], stride: 4 * packed.Shape[1], codes: packed.data}
	for _, b := range []int{4, 8} {
		named := slices.ContainsFunc(declared, func(s scheme) bool { return s.numbers == fmt.Sprint("INT", b) })
		if packed.Shape[1] == words(w.cols, b) && (w.bits == 0 || named) {
			w.bits = b
		}
	}
	if w.bits == 0 {
		return fault.Malformed("tensor %s has %d words a row, which are not %d integers of 4 or 8 bits",
			packed.Name, packed.Shape[1], w.cols)
	}
	delete(c.tensors, packed.Name)
	delete(c.tensors, shape.Name)
	return c.replace(name, w)
}

// words returns the number of 32-bit words that hold n integers of b bits.
func words(n, b int) int { return (n*b + 31) / 32 }

// readDims reads a weight_shape with two dimensions.
func readDims(t Tensor, dims []int) bool {
	if t.Type != "I64" && t.Type != "I32" || !slices.Equal(t.Shape, []int{len(dims)}) {
		return false
	}
	for i := range dims {
		n := uint64(binary.LittleEndian.Uint32(t.data[4*i:]))
		if t.Type == "I64" {
			n = binary.LittleEndian.Uint64(t.data[8*i:])
		}
		if n == 0 || n > maxVocab {
			return false
		}
		dims[i] = int(n)
	}
	return true
}

// replace adds the scales, zero points and order of columns to w, and makes it the tensor with the
// given name.
func (c *Checkpoint) replace(name string, w *compressed) error {
	scales, ok := c.tensors[name+"_scale"]
	switch {
	case !ok || !scales.kind.Known():
		return fault.Malformed("tensor %s_scale is missing or not of a numeric type", name)
	case elements(scales.Shape) == 1:
		w.groups, w.shared = 1, w.rows > 1
	case len(scales.Shape) > 0 && len(scales.Shape) <= 2 && scales.Shape[0] == w.rows:
		w.groups = elements(scales.Shape) / max(w.rows, 1)
	}
	if w.groups < 1 || w.cols%w.groups != 0 {
		return fault.Malformed("tensor %s_scale has shape %v for weights of %d x %d", name, scales.Shape, w.rows, w.cols)
	}
	w.scales, w.span = scales, w.cols/w.groups
	if err := w.setZeros(c.remove(name + "_zero_point")); err != nil {
		return err
	}
	if err := w.setOrder(c.remove(name + "_g_idx")); err != nil {
		return err
	}
	delete(c.tensors, scales.Name)
	c.tensors[name] = Tensor{
		Name: name, Shape: []int{w.rows, w.cols}, Type: w.scheme().numbers, kind: notDecoded, compressed: w,
	}
	return nil
}

// setZeros checks and sets the zero points, of which there may be none.
func (w *compressed) setZeros(z Tensor) error {
	dtype, shape := "I32", []int{words(w.rows, w.bits), w.groups}
	if w.signed {
		dtype, shape = "I8", w.scales.Shape
	}
	switch {
	case z.Name == "", z.Type == "I8" && len(z.data) > 0 && allZero(z.data): // Some versions save these too.
		return nil
	case z.Type != dtype || !slices.Equal(z.Shape, shape) || w.shared && !w.signed:
		return fault.Malformed("tensor %s is of type %s and shape %v, want %s and %v", z.Name, z.Type, z.Shape, dtype, shape)
	}
	w.zeros = &z
	return nil
}

// setOrder checks and sets the group of each column, which activation ordering stores.
func (w *compressed) setOrder(order Tensor) error {
	if order.Name == "" {
		return nil
	}
	if order.Type != "I32" || !slices.Equal(order.Shape, []int{w.cols}) {
		return fault.Malformed("tensor %s is of type %s and shape %v, want I32 and [%d]",
			order.Name, order.Type, order.Shape, w.cols)
	}
	if !slices.ContainsFunc(order.data, func(b byte) bool { return b != 0xff }) { // -1 stands for no order.
		return nil
	}
	w.order = order.data
	for col := range w.cols {
		if w.group(col) >= w.groups {
			return fault.Malformed("tensor %s names group %d of %d", order.Name, w.group(col), w.groups)
		}
	}
	return nil
}

// elements returns the product of the dimensions of a shape, which must not overflow.
func elements(shape []int) int {
	n := 1
	for _, d := range shape {
		n *= d
	}
	return n
}
