//go:build !static && (linux || darwin || windows) && (amd64 || arm64)

package llama

import (
	"errors"
	"fmt"
	"unsafe"

	"github.com/ebitengine/purego"
)

// newScope makes room for the descriptions of some tensors and of a graph of some nodes.
func newScope(tensors, nodes int) scope {
	size := uintptr(tensors) * c.TensorSize()
	if nodes > 0 {
		size += c.GraphSize(uintptr(nodes), false)
	}
	return c.NewScope(scopeParams{size: size, noAlloc: 1})
}

// newTensor describes a tensor; its innermost dimension comes first.
func newTensor(s scope, kind int32, shape ...int64) tensor {
	return c.NewTensor(s, kind, int32(len(shape)), &shape[0])
}

// write overwrites a part of a tensor, wherever it lies.
func write[T any](t tensor, x []T, offset uintptr) {
	if len(x) > 0 {
		c.Set(t, unsafe.Pointer(&x[0]), offset, uintptr(len(x))*unsafe.Sizeof(x[0]))
	}
}

// read returns n numbers of a tensor.
func read[T any](t tensor, n int, offset uintptr) []T {
	x := make([]T, n)
	if n > 0 {
		c.Get(t, unsafe.Pointer(&x[0]), offset, uintptr(n)*unsafe.Sizeof(x[0]))
	}
	return x
}

// alias describes the first rows of a node of llama.cpp's graph as a tensor without operands: a graph
// of ours that used the node itself would compute all of the model again.
func alias(s scope, t tensor, rows int64) tensor {
	a := newTensor(s, t.kind(), t.shape()[0], rows)
	c.AllocTensor(t.buffer(), a, c.Data(t))
	return a
}

// flat is alias for all rows of a node.
func flat(s scope, t tensor) tensor { return alias(s, t, t.rows()) }

// computer runs graphs of ours on a device.
type computer struct {
	backend backend
	planner handle
}

// newComputer returns the computer of a device.
func newComputer(d device, threads int) (*computer, error) {
	b := c.NewBackend(d, 0)
	if b == 0 {
		return nil, fmt.Errorf("device %s cannot be used%s", c.DeviceName(d), said())
	}
	if set := c.Procedure(c.Registry(d), "ggml_backend_set_n_threads"); set != 0 {
		purego.SyscallN(set, uintptr(b), uintptr(threads))
	}
	return &computer{backend: b, planner: c.NewPlanner(c.BufferType(b))}, nil
}

func (x *computer) free() {
	c.FreePlanner(x.planner)
	c.FreeBackend(x.backend)
}

// run computes outputs and what they need.
func (x *computer) run(s scope, nodes int, outputs ...tensor) error {
	g := c.NewGraph(s, uintptr(nodes), false)
	for _, t := range outputs {
		c.SetOutput(t)
		c.Expand(g, t)
	}
	if !c.Plan(x.planner, g) || c.Compute(x.backend, g) != 0 {
		return errors.New("the device cannot compute scores" + said())
	}
	return nil
}

// stored is a tensor with memory of its own on a device.
type stored struct {
	tensor tensor
	scope  scope
	buffer handle
}

// store allocates a tensor; its innermost dimension comes first.
func (x *computer) store(kind int32, shape ...int64) (stored, error) {
	s := newScope(1, 0)
	t := newTensor(s, kind, shape...)
	b := c.Alloc(s, x.backend)
	if b == 0 {
		c.FreeScope(s)
		return stored{}, errors.New("the device does not have enough memory for predictions" + said())
	}
	return stored{t, s, b}, nil
}

func (m stored) free() {
	c.FreeBuffer(m.buffer)
	c.FreeScope(m.scope)
}
