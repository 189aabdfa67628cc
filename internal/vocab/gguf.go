package vocab

import (
	"context"
	"encoding/binary"
	"errors"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/gguf"
)

const (
	keyTokens = "tokenizer.ggml.tokens"
	keyMerges = "tokenizer.ggml.merges"
)

var (
	// idKey matches the keys whose values are token ids.
	idKey = regexp.MustCompile(`token_id|\.suppress_tokens$`)
	// staleKey matches the keys that describe only the source's files.
	staleKey = regexp.MustCompile(`^(split\.|general\.alignment$|tokenizer\.huggingface\.json$)`)
)

// ggufFiles is a GGUF model. Its parts are joined into one file.
type ggufFiles struct{ *gguf.File }

func openGGUF(ck *model.Checkpoint, mapped *mappings) (files, error) {
	var parts []*gguf.File
	for _, path := range ck.Paths() {
		data, err := mapped.add(path)
		if err != nil {
			return nil, err
		}
		part, err := gguf.Parse(data)
		if err != nil {
			return nil, err
		}
		parts = append(parts, part)
	}
	g := ggufFiles{parts[0]}
	if g.knownBySize(ck.Config()) {
		return nil, errors.New("llama.cpp recognizes this model by the size of its vocabulary")
	}
	if len(parts) == 1 {
		return g, nil
	}
	return g, g.Join(parts[1:])
}

// knownBySize reports whether llama.cpp would compute the model differently with another number of
// tokens. It tells Kanana 2 and early files of GLM-4.7-Flash from DeepSeek in that way.
func (g ggufFiles) knownBySize(c model.Config) bool {
	if g.Metadata.String("general.architecture") != "deepseek2" {
		return false
	}
	return c.Vocab == 128256 && c.Layers == 48 || c.Vocab == 154880 && !g.Has("deepseek2.expert_gating_func")
}

func (g ggufFiles) tensors() (all []tensor) {
	for _, t := range g.Tensors {
		all = append(all, tensor{name: t.Name, shape: t.Shape, data: t.Data})
	}
	return all
}

func (g ggufFiles) visitIDs(visit renumbering) error {
	for _, e := range g.Metadata {
		n, err := g.Int(e.Key, 0)
		if off := err == nil && n == 0; hashing.MatchString(e.Key) && !off {
			return errHashing(e.Key)
		}
		if idKey.MatchString(e.Key) {
			g.renumbered(e, visit)
		}
	}
	return nil
}

// renumbered returns a value with new token ids. It keeps the value's type, which llama.cpp checks.
func (g ggufFiles) renumbered(e gguf.Entry, newID renumbering) []byte {
	const scalarHeader, arrayHeader = 4, 16
	ids, _ := g.Ints(e.Key)
	start := arrayHeader
	if id, err := g.Int(e.Key, 0); err == nil && !g.IsArray(e.Key) {
		ids, start = []int{id}, scalarHeader
	}
	value := slices.Clone(e.Value)
	for i, id := range ids {
		width := (len(value) - start) / len(ids)
		if id < math.MaxInt32 { // Some converters write -1 as an unsigned number.
			copy(value[start+i*width:][:width], binary.LittleEndian.AppendUint64(nil, uint64(newID(id))))
		}
	}
	return value
}

func (g ggufFiles) write(ctx context.Context, path string, c Cut) error {
	meta, err := g.prunedMetadata(c)
	if err != nil {
		return err
	}
	all, table := g.tensors(), slices.Clone(g.Tensors)
	for i, t := range all {
		table[i].Shape = t.prunedShape(c.Kept)
	}
	return c.writeTensors(ctx, path, gguf.Header(meta, table), all, gguf.Alignment)
}

func (g ggufFiles) prunedMetadata(c Cut) (meta gguf.Metadata, err error) {
	tokens, err := g.Strings(keyTokens)
	if err != nil {
		return nil, err
	}
	var ids []int
	var texts []string
	removed := removedTokens{}
	for id, text := range tokens {
		if c.newID(id) < 0 {
			removed[text] = true
		} else {
			ids, texts = append(ids, id), append(texts, text)
		}
	}
	for _, e := range g.Metadata {
		perToken, isPerToken := gguf.Pick(e.Value, len(tokens), ids)
		switch {
		case staleKey.MatchString(e.Key):
		case e.Key == keyTokens:
			meta.Set(e.Key, texts)
		case e.Key == keyMerges:
			meta.Set(e.Key, slices.DeleteFunc(g.Metadata.Strings(keyMerges), removed.inMergeLine))
		case idKey.MatchString(e.Key):
			meta.Set(e.Key, g.renumbered(e, c.newID))
		case strings.HasSuffix(e.Key, ".vocab_size"), strings.HasSuffix(e.Key, ".vocab_size_unpadded"):
			meta.Set(e.Key, uint32(len(c.Kept)))
		case isPerToken && strings.HasPrefix(e.Key, "tokenizer."):
			meta.Set(e.Key, perToken)
		default:
			meta = append(meta, e)
		}
	}
	c.Record.WriteGGUF(&meta)
	return meta, nil
}
