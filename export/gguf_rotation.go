package export

import (
	"fmt"
	"maps"
	"slices"

	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/gguf"
)

// RotationNote tells the users of a file with rotated matrices what it needs.
const RotationNote = "This file needs llama.cpp " + model.RotationSince + " or later, which rotates the inputs of its matrices (keys " + model.RotationKeys + "*). " +
	"Older versions such as 0.4.0 and 0.5.0 load it without an error and write nonsense. Ollama and LM Studio may contain such a version."

// addRotation adds what llama.cpp needs to know of the rotated tensors, if there are any.
func (f *file) addRotation() error {
	byBlock := map[int][]string{}
	for _, t := range f.tensors {
		if t.rotation > 0 {
			byBlock[t.rotation] = append(byBlock[t.rotation], t.name)
		}
	}
	if len(byBlock) == 0 {
		return nil
	}
	block := slices.Max(slices.Collect(maps.Keys(byBlock)))
	if len(byBlock) > 1 || f.arch == model.GGUFDeci {
		return fmt.Errorf("export: llama.cpp rotates matrices in blocks of one size, and only if no sub-block is dropped or narrower")
	}
	f.config.WriteRotation(&f.meta, block, byBlock[block])
	f.warnings = append(f.warnings, RotationNote)
	return nil
}

// RotationBytes returns by how many bytes a GGUF file of a model grows at most if its matrices are
// rotated.
func RotationBytes(c model.Config) int64 {
	f := &file{layout: layout{config: c}}
	for _, m := range c.Matrices() {
		f.tensors = append(f.tensors, &tensor{name: m.Tensor, shape: []int{0}, rotation: 1})
	}
	f.meta.Set("general.architecture", c.Arch) // its name in GGUF is no longer
	before := f.size()
	_ = f.addRotation() // there is one size
	return f.size() - before + gguf.Alignment
}
