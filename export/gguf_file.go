package export

import (
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model/gguf"
)

// file is a GGUF file that is to be written.
type file struct {
	layout
	meta    gguf.Metadata
	tensors []*tensor
	others  []*gguf.File // the source's files after the first, if the export is split in the same way

	warnings []string // notes on what the file lacks of its source
}

// tensor is one of its tensors.
type tensor struct {
	name    string // ggml's
	unit    string // in the source: a linear module, the embedding or the head; empty for other tensors
	module  string // name of the unit in the exported model
	level   string // of the unit
	shape   []int  // as in Hugging Face's files, outermost dimension first
	kind    packed.GGMLType
	decide  func() packed.GGMLType // chooses the 16-bit type when the tensor is written; nil: kind
	content content

	part     int // index of the source's file that has it
	rotation int // size of the blocks in which it is rotated; 0: it is not
}

// bytes returns the size of the tensor without padding.
func (t *tensor) bytes() int64 {
	rows, cols := t.matrix()
	return t.kind.Bytes(rows, cols)
}

// matrix returns the shape of the tensor as a matrix; a vector is one row, and the matrices of a stack
// follow one another.
func (t *tensor) matrix() (rows, cols int) {
	rows, cols = 1, 1
	for _, n := range t.shape {
		rows, cols = rows*cols, n
	}
	return rows, cols
}

// mainType returns the type that takes the most bytes among the units.
func (f *file) mainType() packed.GGMLType {
	sizes := map[packed.GGMLType]int64{}
	for _, t := range f.tensors {
		if t.unit != "" {
			sizes[t.kind] += t.bytes()
		}
	}
	best := packed.F16
	for _, t := range append([]packed.GGMLType{packed.F32, packed.F16, packed.BF16}, packed.GGMLTypes()...) {
		if sizes[t] > sizes[best] {
			best = t
		}
	}
	return best
}

// header returns everything before the tensors, padded.
func (f *file) header() []byte {
	tensors := make([]gguf.Tensor, len(f.tensors))
	for i, t := range f.tensors {
		tensors[i] = gguf.Tensor{Name: t.name, Shape: t.shape, Type: t.kind}
	}
	return gguf.Header(f.meta, tensors)
}

// size returns the size of the whole file.
func (f *file) size() int64 {
	n := int64(len(f.header()))
	for _, t := range f.tensors {
		n += gguf.Padded(t.bytes())
	}
	return n
}
