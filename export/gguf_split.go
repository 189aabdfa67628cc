package export

import (
	"fmt"
	"os"
	"strings"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/model/gguf"
)

// checkSplit returns an error if the largest size of a file is too small.
func checkSplit(limit int64) error {
	if limit < 0 || limit > 0 && limit < minSplit {
		return fmt.Errorf("export: files of at most %d bytes: want at least %d", limit, minSplit)
	}
	return nil
}

// split distributes the tensors, in order, over files of at most limit bytes. A tensor that is
// larger has a file of its own. The first file has the metadata. If limit is 0, the tensors stay in
// the files that they come from.
func (f *file) split(limit int64) []*file {
	if limit == 0 {
		return f.splitLikeSource()
	}
	f.meta = without(f.meta, "split.")
	if f.size() <= limit {
		return []*file{f}
	}
	const keys = 256 // bytes of the keys of a part, and of the padding after its header
	var parts []*file
	size := int64(len(gguf.Header(f.meta, nil))) + keys
	for _, t := range f.tensors {
		n := gguf.Padded(t.bytes()) + int64(len(gguf.Header(nil, []gguf.Tensor{{Name: t.name, Shape: t.shape, Type: t.kind}})))
		if len(parts) == 0 || size+n > limit {
			if len(parts) > 0 {
				size = keys
			}
			parts = append(parts, &file{layout: f.layout})
		}
		last := parts[len(parts)-1]
		last.tensors = append(last.tensors, t)
		size += n
	}
	parts[0].meta, parts[0].warnings = f.meta, f.warnings
	for i, p := range parts {
		p.meta.Set(gguf.KeySplitNo, uint16(i))
		p.meta.Set(gguf.KeySplitCount, uint16(len(parts)))
		p.meta.Set(gguf.KeySplitTensors, int32(len(f.tensors)))
	}
	return parts
}

func (f *file) splitLikeSource() []*file {
	parts := []*file{{layout: f.layout, meta: f.meta, warnings: f.warnings}}
	for _, source := range f.others {
		parts = append(parts, &file{layout: f.layout, meta: storedKeys(source)})
	}
	for _, t := range f.tensors {
		part := parts[min(t.part, len(f.others))]
		part.tensors = append(part.tensors, t)
	}
	if len(parts) > 1 {
		for _, part := range parts {
			part.meta.Set(gguf.KeySplitTensors, int32(len(f.tensors)))
		}
	}
	return parts
}

// sizeOf returns the size of all parts of a model.
func sizeOf(parts []*file) (n int64) {
	for _, p := range parts {
		n += p.size()
	}
	return n
}

// createAll writes the files of a model: one at path, or several beside it. After an error none is
// left.
func createAll(path string, parts []*file, progress func(done, total int64) error) (res GGUFResult, err error) {
	if len(parts) == 1 {
		return parts[0].create(path, progress)
	}
	prefix, total := strings.TrimSuffix(path, ".gguf"), sizeOf(parts)
	var paths []string
	for i := range parts {
		paths = append(paths, gguf.PartName(prefix, i, len(parts)))
		if err := CheckVacant(paths[i]); err != nil {
			return res, err
		}
	}
	if err := durable.CheckSpace(path, total); err != nil {
		return res, fmt.Errorf("export: %w", err)
	}
	defer func() {
		if err != nil {
			for _, path := range res.Files {
				_ = os.Remove(path)
			}
		}
	}()
	res.Architecture = parts[0].arch
	for i, p := range parts {
		before := res.Bytes
		one, err := p.create(paths[i], func(done, _ int64) error {
			if progress == nil {
				return nil
			}
			return progress(before+done, total)
		})
		if err != nil {
			return res, err
		}
		res.Files, res.Digests = append(res.Files, one.Files...), append(res.Digests, one.Digests...)
		res.Tensors, res.Rounded = append(res.Tensors, one.Tensors...), append(res.Rounded, one.Rounded...)
		res.Bytes += one.Bytes
	}
	res.Notes = parts[0].notes(len(res.Rounded))
	return res, nil
}
