package export

import (
	"fmt"

	"github.com/paretopress/paretopress/model"
)

// FewerExperts rewrites the GGUF file of a mixture of experts with only some experts in each block.
// keep lists the experts that stay, in ascending order, by block; every block with a mixture must
// keep the same number, see [model.Experts.Check]. Tensors with an entry for each expert lose the
// entries of the other experts. The remaining entries are copied as they are stored, as are all
// other tensors, their order and the metadata except for the number of experts. A model in several
// files is written to as many files, unless o.Split is set. There must be no file at path. Only the
// options Split and Progress are used.
func FewerExperts(path string, ck *model.Checkpoint, keep map[int][]int, o GGUFOptions) (GGUFResult, error) {
	if err := CheckVacant(path); err != nil {
		return GGUFResult{}, err
	}
	parts, err := fewerExperts(ck, keep, o.Split)
	if err != nil {
		return GGUFResult{}, err
	}
	return createAll(path, parts, o.Progress)
}

// FewerExpertsBytes returns the size of the files that [FewerExperts] writes, or its error.
func FewerExpertsBytes(ck *model.Checkpoint, keep map[int][]int, o GGUFOptions) (size int64, err error) {
	parts, err := fewerExperts(ck, keep, o.Split)
	for _, p := range parts {
		size += p.size()
	}
	return size, err
}

func fewerExperts(ck *model.Checkpoint, keep map[int][]int, limit int64) ([]*file, error) {
	parts, err := sourceParts(ck, nil, 0)
	if err != nil {
		return nil, err
	}
	if err := checkSplit(limit); err != nil {
		return nil, err
	}
	all, n := ck.Config().Experts, 0
	for _, list := range keep {
		n = len(list)
	}
	if err := all.Check(n); err != nil {
		return nil, fmt.Errorf("export: %w", err)
	}
	for i, source := range ck.Parts() {
		for j, from := range source.Tensors {
			block, ok, err := all.Entries(from)
			if err != nil {
				return nil, fmt.Errorf("export: %w", err)
			}
			if !ok {
				continue
			}
			if len(keep[block]) != n {
				return nil, fmt.Errorf("export: block %d keeps %d experts and others %d: llama.cpp has one number for all", block, len(keep[block]), n)
			}
			t, size := parts[i].tensors[j], len(from.Data)/all.Count
			t.shape = append([]int{n}, from.Shape[1:]...)
			t.content = storedRows{rows: n, order: func(e int) int { return keep[block][e] }, row: func(e int) []byte { return from.Data[e*size:][:size] }}
		}
	}
	if n < all.Count {
		parts[0].meta.Set(parts[0].arch+".expert_count", uint32(n))
	}
	if limit == 0 {
		return parts, nil
	}
	return join(parts).split(limit), nil
}
