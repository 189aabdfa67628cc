package taskmodel

import (
	"context"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/internal/vocab"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/gguf"
)

// jitter is the largest relative change to each parameter of a new token. Without it, phrases with
// the same words would get equal rows, and the model could not tell them apart.
const jitter = 0.1

// obsoleteKey matches the metadata about the source's vocabulary and sampling.
var obsoleteKey = regexp.MustCompile(`^(tokenizer|general\.sampling)\.|token_id|\.vocab_size|\.pruned_vocabulary$`)

// Write writes the base model atomically as a GGUF file. The same design gives the same bytes.
// Meanwhile, it needs room beside path for a copy of the source model.
func (b *Base) Write(ctx context.Context, path string) error {
	dir, discard, err := durable.Stage(path)
	if err != nil {
		return err
	}
	defer discard()
	options := export.GGUFOptions{Progress: func(_, _ int64) error { return ctx.Err() }}
	converted, err := export.GGUF(filepath.Join(dir, "source.gguf"), b.source, nil, options)
	if err != nil {
		return err
	}
	ck, err := model.Open(converted.Files[0])
	if err != nil {
		return err
	}
	defer func() { _ = ck.Close() }() // The file is only read.
	return vocab.Replace(ctx, ck, path, b.metadata(ck.Metadata()), b.rows)
}

// metadata returns the base model's version of the source's metadata.
func (b *Base) metadata(source gguf.Metadata) gguf.Metadata {
	m := slices.DeleteFunc(slices.Clone(source), func(e gguf.Entry) bool { return obsoleteKey.MatchString(e.Key) })
	arch := m.String("general.architecture")
	m.Set(arch+".vocab_size", uint32(b.Vocab))
	m.Set(arch+".context_length", uint32(b.Context))
	if s := b.source.Config().RopeScaling; s != nil && (s.Type == "yarn" || s.Type == "longrope") {
		// This key defaults to the context length, which changes here.
		m.Set(arch+".rope.scaling.original_context_length", uint32(s.OriginalMaxPositions))
	}
	m.Set("general.sampling.temp", float32(0))
	m.Set("general.sampling.top_k", int32(1))
	m.Set("general.sampling.penalty_repeat", float32(1))
	b.vocabulary.WriteGGUF(&m)
	return m
}

// rows converts a tensor with a row for each token, such as the embedding, to the new vocabulary.
func (b *Base) rows(source gguf.Tensor) gguf.Tensor {
	out := gguf.Tensor{Name: source.Name, Shape: append([]int{b.Vocab}, source.Shape[1:]...), Type: source.Type}
	if out.Type != packed.F32 && out.Type != packed.BF16 {
		out.Type = packed.F16
	}
	spaced, bare := meanRow(source, b.spaced...), meanRow(source, b.bare...)
	rng := rand.New(rand.NewPCG(1, 1))
	for _, e := range b.entries {
		if e.source != newToken {
			out.Data = out.Type.AppendFloats(out.Data, meanRow(source, int32(e.source)))
			continue
		}
		row := meanRow(source, e.like...)
		for i := range row {
			if e.twin && b.bare != nil {
				row[i] += bare[i] - spaced[i]
			} else {
				row[i] *= 1 - jitter + float32(2*jitter*rng.Float32())
			}
		}
		out.Data = out.Type.AppendFloats(out.Data, row)
	}
	return out
}

// meanRow returns the mean of some rows of a tensor, or zeros if there are no ids.
func meanRow(t gguf.Tensor, ids ...int32) []float32 {
	stride := len(t.Data) / t.Shape[0]
	width := stride / t.Type.BlockBytes() * t.Type.Block()
	mean, row := make([]float32, width), make([]float32, width)
	for _, id := range ids {
		t.Type.Decode(row, t.Data[int(id)*stride:][:stride])
		for i, x := range row {
			mean[i] += x / float32(len(ids))
		}
	}
	return mean
}
