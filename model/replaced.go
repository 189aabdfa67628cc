package model

import (
	"fmt"
	"maps"
	"slices"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/model/gguf"
)

// WithWeights returns a view of a GGUF model in which some tensors are replaced, for a training that
// changes the model's shape. config may have a smaller hidden size, narrower or Absent sub-blocks,
// and no MTP head. The keys of weights are names from [Config.Tensors]; a vector is one row. The
// weights are read on every use, so their values may change.
//
// The view keeps the source's Digest. It need not be closed, and is valid until c is. WithWeights
// fails if c is not a GGUF file, or if a tensor does not have the size that config requires.
func (c *Checkpoint) WithWeights(config Config, weights map[string]Weights) (*Checkpoint, error) {
	if c.GGUFPath() == "" {
		return nil, fault.Unsupported("model: %s is not a GGUF file, so its weights cannot be replaced", c.ref)
	}
	view := c.view()
	view.config, view.tensors = config, maps.Clone(c.tensors)
	for _, want := range config.required() {
		size := elements(c.tensors[want.Name].Shape)
		if w, ok := weights[want.Name]; ok {
			rows, cols := w.Shape()
			size = rows * cols
			view.tensors[want.Name] = Tensor{Name: want.Name, Shape: want.Shape, Type: "F32", kind: notDecoded, compressed: replaced{w}}
		}
		if size != elements(want.Shape) {
			return nil, fmt.Errorf("model: tensor %s has %d weights, but needs the shape %v", want.Name, size, want.Shape)
		}
	}
	view.meta = slices.Clone(c.meta)
	config.WriteWidths(&view.meta, c.meta.String("general.architecture"), c.config)
	unchanged := &gguf.File{Metadata: view.meta}
	for _, part := range c.parts {
		unchanged.Tensors = append(unchanged.Tensors, part.Tensors...)
	}
	unchanged.Tensors = slices.DeleteFunc(unchanged.Tensors, func(t gguf.Tensor) bool { return weights[t.Name] != nil })
	view.parts = []*gguf.File{unchanged}
	return view, nil
}

// replaced is the content of a tensor that is in no file.
type replaced struct{ Weights }

func (r replaced) bytes() int64 {
	rows, cols := r.Shape()
	return 4 * int64(rows) * int64(cols)
}

func (r replaced) decodeRows(first, n int, dst []float32) { r.DecodeRows(first, n, dst) }

// check accepts all values, since they may change. The engine checks them on every use.
func (replaced) check(string) error { return nil }
