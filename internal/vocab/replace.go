package vocab

import (
	"cmp"
	"context"
	"io"
	"slices"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/gguf"
)

// Replace atomically writes a copy of a GGUF model with another vocabulary. The copy has the given
// metadata, and rows converts each tensor that has a row for each token.
func Replace(ctx context.Context, ck *model.Checkpoint, path string, meta gguf.Metadata,
	rows func(gguf.Tensor) gguf.Tensor) error {
	meta = slices.DeleteFunc(slices.Clone(meta), func(e gguf.Entry) bool { return staleKey.MatchString(e.Key) })
	return withFiles(ck, func(f files) error {
		table := slices.Clone(f.(ggufFiles).Tensors)
		for i, t := range f.tensors() {
			if t.byToken() {
				table[i] = rows(table[i])
			}
		}
		parts := [][]byte{gguf.Header(meta, table)}
		for _, t := range table {
			parts = append(parts, t.Data, make([]byte, gguf.Padded(t.Bytes())-t.Bytes()))
		}
		return durable.WriteFrom(path, func(w io.Writer) error {
			for _, part := range parts {
				if _, err := w.Write(part); err != nil || ctx.Err() != nil {
					return cmp.Or(err, ctx.Err())
				}
			}
			return nil
		})
	})
}
