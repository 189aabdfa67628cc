package llama

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
)

// file is a GGUF file whose matrices can be overwritten once it is loaded.
type file struct {
	path    string // of several, the first
	arch    string
	tensors []string
}

// plainFile returns the model's own file if its matrices have the type that weights are held in, and
// else writes a temporary one, which remove removes.
func plainFile(ck *model.Checkpoint, held packed.GGMLType) (f file, remove func(), err error) {
	if own, ok := ownFile(ck, held); ok {
		return own, func() {}, nil
	}
	dir, err := os.MkdirTemp("", "paretopress-llama-")
	if err != nil {
		return f, nil, err
	}
	remove = func() { _ = durable.RemoveAll(dir) }
	made, err := export.PlainGGUF(filepath.Join(dir, "model.gguf"), ck, held)
	if err != nil {
		remove()
		return f, nil, fmt.Errorf("cannot write a copy of the model for llama.cpp (set TMPDIR to use another directory): %w", err)
	}
	f = file{path: made.Files[0], arch: made.Architecture}
	for _, t := range made.Tensors {
		f.tensors = append(f.tensors, t.Name)
	}
	return f, remove, nil
}

// ownFile returns the model's own file if it can be loaded as it is.
func ownFile(ck *model.Checkpoint, held packed.GGMLType) (f file, ok bool) {
	if ck.ForOllama() {
		return f, false
	}
	kinds := map[string]packed.GGMLType{}
	for _, part := range ck.Parts() {
		for _, t := range part.Tensors {
			kinds[t.Name] = t.Type
			f.tensors = append(f.tensors, t.Name)
		}
	}
	for _, unit := range ck.Config().Matrices() {
		kind, ok := kinds[unit.Tensor]
		if kind == packed.BF16 {
			kind = packed.F16
		}
		if t, err := ck.Tensor(unit.Name); !ok || kind != held || err == nil && t.Rotation() > 0 {
			return f, false
		}
	}
	f.path, f.arch = ck.GGUFPath(), ck.Metadata().String("general.architecture")
	return f, f.path != ""
}
