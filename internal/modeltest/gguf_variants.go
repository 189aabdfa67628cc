package modeltest

import (
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/model/gguf"
)

// EditGGUF returns a GGUF file with the same keys as another and an edited list of tensors.
func EditGGUF(tb testing.TB, data []byte, edit func([]gguf.Tensor) []gguf.Tensor) []byte {
	tb.Helper()
	g, err := gguf.Parse(data)
	if err != nil {
		tb.Fatal(err)
	}
	tensors := edit(g.Tensors)
	out := gguf.Header(g.Metadata, tensors)
	for _, t := range tensors {
		padded := make([]byte, gguf.Padded(int64(len(t.Data))))
		copy(padded, t.Data)
		out = append(out, padded...)
	}
	return out
}

// Join returns an edit that joins some kinds of matrices in every block, expert by expert, as
// llama.cpp's converter does.
func Join(joined string, kinds ...string) func([]gguf.Tensor) []gguf.Tensor {
	return func(tensors []gguf.Tensor) []gguf.Tensor {
		for _, first := range slices.Clone(tensors) {
			block, ok := strings.CutSuffix(first.Name, kinds[0]+".weight")
			if !ok {
				continue
			}
			whole := gguf.Tensor{Name: block + joined + ".weight", Type: first.Type, Shape: slices.Clone(first.Shape)}
			rows, experts := len(whole.Shape)-2, make([][]byte, 1)
			if rows > 0 {
				experts = make([][]byte, whole.Shape[0])
			}
			whole.Shape[rows] = 0
			for _, kind := range kinds {
				at := slices.IndexFunc(tensors, func(t gguf.Tensor) bool { return t.Name == block+kind+".weight" })
				size := len(tensors[at].Data) / len(experts)
				for e := range experts {
					experts[e] = append(experts[e], tensors[at].Data[e*size:][:size]...)
				}
				whole.Shape[rows] += tensors[at].Shape[rows]
				tensors = slices.Delete(tensors, at, at+1)
			}
			whole.Data = slices.Concat(experts...)
			tensors = append(tensors, whole)
		}
		return tensors
	}
}
