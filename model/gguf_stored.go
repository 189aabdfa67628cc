package model

import (
	"fmt"

	"github.com/paretopress/paretopress/model/gguf"
)

// Metadata returns the keys of a GGUF file in their order, including the tokenizer; nil if the
// model is a folder. Values are valid until the checkpoint is closed.
func (c *Checkpoint) Metadata() gguf.Metadata { return c.meta }

// Pictures reports whether the model also reads pictures. The checkpoint has nothing of that part.
func (c *Checkpoint) Pictures() bool { return c.pictures }

// ForOllama reports whether llama.cpp cannot load the GGUF file as it is, because Ollama converted
// it or because it wrongly declares its last block an MTP head.
func (c *Checkpoint) ForOllama() bool { return c.corrected || c.pictures }

// Parts returns the content of the GGUF files of the model in their order, one or several. It must
// not be changed, and is valid until the checkpoint is closed. A folder has none, unless it has
// the [Config.GGUFLayout]: its one part has the keys of the architecture and the table of tensors, whose
// data come from [Checkpoint.StoredBytes].
func (c *Checkpoint) Parts() []*gguf.File { return c.parts }

// GGUFPath returns the path of the model's GGUF file, or of its first part if it has several. It
// returns "" for a folder.
func (c *Checkpoint) GGUFPath() string {
	if c.folder != nil {
		return ""
	}
	return c.files[0].name
}

// ByRows reports whether the tensor is stored row by row, as [Tensor.Row] needs it.
func (t Tensor) ByRows() bool { return t.compressed == nil && t.rotation == 0 && t.factors == nil }

// Row returns a row of a matrix in its stored form, in whole blocks of [Tensor.Type]. Rows are
// numbered as in DecodeRows, whatever their order in the file. It must not be changed. It panics if
// r is out of range.
func (t Tensor) Row(r int) []byte {
	if len(t.Shape) != 2 || r < 0 || r >= t.Shape[0] {
		panic(fmt.Sprintf("model: row %d of tensor %s of shape %v", r, t.Name, t.Shape))
	}
	if t.pairs > 0 {
		r = t.storedRow(r)
	}
	stride := t.rowBytes()
	return t.data[r*stride : (r+1)*stride : (r+1)*stride]
}
