package export

import (
	"slices"

	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
)

// dropFP8Scales removes the scales of the matrices that were FP8 in the source and have another type
// now. Their new values include the scale, so llama.cpp would apply it twice.
func (f *file) dropFP8Scales(ck *model.Checkpoint) {
	stale := map[string]bool{}
	for _, t := range f.tensors {
		source, err := ck.Tensor(t.unit)
		if err != nil || t.kind == packed.F8E4M3 {
			continue
		}
		for _, name := range source.FP8Scales() {
			stale[name] = true
		}
	}
	f.tensors = slices.DeleteFunc(f.tensors, func(t *tensor) bool { return stale[f.reduced.Source(t.name)] })
}

// fp8Notes returns a note if some matrices of a file keep the source's type F8_E4M3.
func (f *file) fp8Notes() []string {
	if !slices.ContainsFunc(f.tensors, func(t *tensor) bool { return t.kind == packed.F8E4M3 }) {
		return nil
	}
	return []string{"Some matrices keep the source's type F8_E4M3, which only recent versions of llama.cpp load (0.7.0 does not). " +
		"To avoid it, start from the Hugging Face checkpoint, or convert that with --fp8-as-q8."}
}
