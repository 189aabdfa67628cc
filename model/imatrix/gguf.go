package imatrix

import (
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model/gguf"
)

// Names in a file in GGUF's form.
const (
	typeKey      = "general.type"
	typeName     = "imatrix"
	datasetsKey  = "imatrix.datasets"
	chunksKey    = "imatrix.chunk_count"
	chunkSizeKey = "imatrix.chunk_size"
	sumsSuffix   = ".in_sum2"
	countsSuffix = ".counts"
)

func parseGGUF(data []byte) (*File, error) {
	g, err := gguf.Parse(data)
	if err != nil {
		return nil, err
	}
	if kind := g.Metadata.String(typeKey); kind != typeName {
		return nil, fault.Malformed("a GGUF file of type %q, not %s", kind, typeName)
	}
	f := &File{Datasets: g.Metadata.Strings(datasetsKey)}
	if f.Chunks, err = g.Int(chunksKey, 0); err != nil {
		return nil, err
	}
	if f.ChunkSize, err = g.Int(chunkSizeKey, 0); err != nil {
		return nil, err
	}
	entries := map[string]*Entry{}
	for _, t := range g.Tensors {
		name, sums := strings.CutSuffix(t.Name, sumsSuffix)
		if !sums {
			var counts bool
			if name, counts = strings.CutSuffix(t.Name, countsSuffix); !counts {
				continue // what later versions add
			}
		}
		if t.Type != packed.F32 {
			return nil, fault.Malformed("%s is of type %v, not %v", t.Name, t.Type, packed.F32)
		}
		if entries[name] == nil {
			entries[name] = &Entry{Tensor: name}
		}
		if sums {
			entries[name].Sums = floats(t.Data)
		} else {
			entries[name].Counts = floats(t.Data)
		}
	}
	for _, e := range entries {
		f.Entries = append(f.Entries, *e)
	}
	return f, nil
}

// GGUF returns the file in GGUF's form.
func (f *File) GGUF() []byte {
	var m gguf.Metadata
	m.Set(typeKey, typeName)
	m.Set(datasetsKey, f.Datasets)
	m.Set(chunksKey, uint32(f.Chunks))
	m.Set(chunkSizeKey, uint32(max(f.ChunkSize, 1)))
	var tensors []gguf.Tensor
	for _, e := range f.Entries {
		n := len(e.Counts)
		tensors = append(tensors, gguf.Tensor{Name: e.Tensor + sumsSuffix, Shape: []int{n, len(e.Sums) / n}, Type: packed.F32, Data: packed.F32.AppendFloats(nil, e.Sums)},
			gguf.Tensor{Name: e.Tensor + countsSuffix, Shape: []int{n, 1}, Type: packed.F32, Data: packed.F32.AppendFloats(nil, e.Counts)})
	}
	out := gguf.Header(m, tensors)
	for _, t := range tensors {
		out = append(out, t.Data...)
		out = append(out, make([]byte, gguf.Padded(t.Bytes())-t.Bytes())...)
	}
	return out
}

func floats(data []byte) []float32 {
	out := make([]float32, len(data)/4)
	packed.F32.Decode(out, data)
	return out
}
