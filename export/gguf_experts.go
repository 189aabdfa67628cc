package export

import (
	"fmt"
	"io"

	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/gguf"
)

// FewerExperts rewrites the GGUF file of a mixture of experts with only some experts in each block.
// keep lists the experts that stay, in ascending order, by block; every block with a mixture must
// keep the same number, see [model.Experts.Check]. Tensors with an entry for each expert lose the
// entries of the other experts. The remaining entries are copied as they are stored, as are all
// other tensors, their order and the metadata except for the number of experts. A model in several
// files is written to as many files, unless o.Split is set. There must be no file at path. Only the
// options Name, Split and Progress are used.
func FewerExperts(path string, ck *model.Checkpoint, keep map[int][]int, o GGUFOptions) (GGUFResult, error) {
	if err := CheckVacant(path); err != nil {
		return GGUFResult{}, err
	}
	parts, err := fewerExperts(ck, keep, o)
	if err != nil {
		return GGUFResult{}, err
	}
	return createAll(path, parts, o.Progress)
}

// FewerExpertsBytes returns the size of the files that [FewerExperts] writes, or its error.
func FewerExpertsBytes(ck *model.Checkpoint, keep map[int][]int, o GGUFOptions) (size int64, err error) {
	parts, err := fewerExperts(ck, keep, o)
	return sizeOf(parts), err
}

func fewerExperts(ck *model.Checkpoint, keep map[int][]int, o GGUFOptions) ([]*file, error) {
	f, err := plan(ck, nil, GGUFOptions{Name: o.Name, Split: o.Split})
	if err != nil {
		return nil, err
	}
	all, n := ck.Config().Experts, 0
	for _, list := range keep {
		n = len(list)
	}
	if err := all.Check(n); err != nil {
		return nil, fmt.Errorf("export: %w", err)
	}
	for _, t := range f.tensors {
		block, ok, err := all.Entries(gguf.Tensor{Name: t.name, Shape: t.shape})
		switch {
		case err != nil:
			return nil, fmt.Errorf("export: %w", err)
		case ok && len(keep[block]) != n:
			return nil, fmt.Errorf("export: layer %d keeps %d experts and others %d, "+
				"but llama.cpp needs the same number in every layer", block, len(keep[block]), n)
		case ok:
			t.shape, t.content = append([]int{n}, t.shape[1:]...), keptEntries{ck, t.name, keep[block]}
		}
	}
	if n < all.Count {
		f.meta.Set(f.arch+".expert_count", uint32(n))
	}
	return f.split(o.Split), nil
}

// keptEntries is a tensor with the entries of some experts.
type keptEntries struct {
	ck   *model.Checkpoint
	name string
	keep []int
}

func (k keptEntries) write(w io.Writer, _ packed.GGMLType) (bool, error) {
	data, err := ExpertEntries(k.ck, k.name, k.keep)
	if err == nil {
		_, err = io.Copy(w, data)
	}
	return false, err
}

// ExpertEntries returns the stored bytes that some experts have in a tensor with an entry for each
// expert, one after the other. It returns an error if the model has no such tensor.
func ExpertEntries(ck *model.Checkpoint, name string, experts []int) (io.Reader, error) {
	data, err := ck.StoredBytes(name)
	if err != nil {
		return nil, err
	}
	size := data.Size() / int64(max(1, ck.Config().Experts.Count))
	var entries []io.Reader
	for _, e := range experts {
		entries = append(entries, io.NewSectionReader(data, int64(e)*size, size))
	}
	return io.MultiReader(entries...), nil
}
