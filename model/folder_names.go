package model

import (
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/packed"
)

// folder says how a family stores its tensors in Hugging Face folders, if not under the names that
// its models have here.
type folder struct {
	names      names
	prefix     string   // of all names, which some files leave out
	transposed bool     // the matrices of blocks are stored column after column
	normBias   float32  // what the weights of norms are larger by than the stored ones
	unread     []string // ends of names of tensors without an effect
}

// Stored says how a Hugging Face folder has a tensor of the model.
type Stored struct {
	Name       string
	Transposed bool
	Less       float32 // what its numbers are smaller by than the model's
}

// FolderTensor returns how Hugging Face folders have a tensor of the model.
func (c Config) FolderTensor(name string) Stored {
	f := c.family().folder
	block, part, kind, ok := splitTensor(name)
	if f == nil || !ok {
		return Stored{Name: name}
	}
	s := Stored{Name: f.prefixOf(part) + f.names.of(block, part) + kind}
	if strings.HasSuffix(part, "_norm") {
		s.Less = f.normBias
	} else {
		s.Transposed = f.transposed && block >= 0 && kind == ".weight"
	}
	return s
}

// prefixOf returns the prefix of a part: the head stands outside the rest of the model.
func (f *folder) prefixOf(part string) string {
	if part == ggmlHead {
		return ""
	}
	return f.prefix
}

// toGGML returns ggml's name of a stored tensor, or "" if it has none. The parts that bitsandbytes
// stores below a weight, such as x.weight.absmax, follow that weight.
func (f *folder) toGGML(stored string) string {
	stored = strings.TrimPrefix(stored, f.prefix)
	if module, part, ok := strings.Cut(stored, weightSuffix+"."); ok {
		if weight := f.names.toGGML(module + weightSuffix); weight != "" {
			return weight + "." + part
		}
	}
	return f.names.toGGML(stored)
}

// LikeLlama reports whether folders of the architecture name their tensors as Llama does.
func (c Config) LikeLlama() bool { return c.family().names == &llamaNames }

// rename gives the tensors of a folder the names of the model.
func (c *Checkpoint) rename() {
	f := c.config.family().folder
	if f == nil {
		return
	}
	tensors := map[string]Tensor{}
	for stored, t := range c.tensors {
		name := f.toGGML(stored)
		switch {
		case name == "" && endsInAny(stored, f.unread):
			continue
		case name == "":
			name = stored // to be refused by its name
		case !strings.HasSuffix(name, weightSuffix): // Biases and quantization scales stay as they are.
		case f.transposed && len(t.Shape) == 2 && strings.HasPrefix(name, "blk.") && t.kind.Known() && t.kind.Block() == 1:
			t.compressed = transposed{t.kind, t.data, t.Shape[1], t.Shape[0]}
			t.Shape, t.kind, t.data = []int{t.Shape[1], t.Shape[0]}, notDecoded, nil
		case f.normBias != 0 && len(t.Shape) == 1 && strings.HasSuffix(name, "_norm.weight"):
			t.compressed = raised{t, f.normBias}
			t.kind, t.data = notDecoded, nil
		}
		t.Name = name
		tensors[name] = t
	}
	c.tensors = tensors
}

// raised is a vector whose numbers are larger than the stored ones.
type raised struct {
	stored Tensor
	by     float32
}

func (r raised) bytes() int64 { return r.stored.Bytes() }

func (r raised) decodeRows(first, n int, dst []float32) {
	r.stored.DecodeRows(first, n, dst)
	for i := range dst {
		dst[i] += r.by
	}
}

func (r raised) check(string) error { return r.stored.Check() }

// transposed is a matrix of single numbers that is stored column after column.
type transposed struct {
	kind       packed.GGMLType
	data       []byte
	rows, cols int
}

func (t transposed) bytes() int64 { return int64(len(t.data)) }

func (t transposed) decodeRows(first, n int, dst []float32) {
	size := t.kind.BlockBytes()
	column := make([]float32, n)
	for j := range t.cols {
		at := (j*t.rows + first) * size
		t.kind.Decode(column, t.data[at:at+n*size])
		for i, x := range column {
			dst[i*t.cols+j] = x
		}
	}
}

func (t transposed) check(name string) error {
	size := t.kind.BlockBytes()
	for at := finitePrefix(t.kind, t.data); at < len(t.data); at += size {
		if !t.kind.Finite(t.data[at : at+size]) {
			return fault.NotFinite("tensor %s: NaN or infinite weight in row %d, column %d", name, at/size%t.rows, at/size/t.rows)
		}
	}
	return nil
}
