package vocab

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/builtin"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/plaintext"
	"github.com/paretopress/paretopress/internal/safetensors"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/tokenizer"
)

const configFile = "config.json"

// These patterns match the files beside the weights that a pruned checkpoint gets. Stored runs
// have a digest of the settingsFiles, so that list cannot grow.
var (
	settingsFiles = []string{
		configFile, model.GenerationFile, "model.safetensors.index.json", "tokenizer.json", "tokenizer.model",
		"tokenizer_config.json", "added_tokens.json", "special_tokens_map.json", "vocab.json", "merges.txt",
		"chat_template.*", "additional_chat_templates/*.jinja",
	}
	legalFiles = []string{"README.md", "*LICEN[CS]E*", "[Ll]icen[cs]e*", "COPYING*", "*NOTICE*", "Notice*", "USE_POLICY*"}
)

func glob(ck *model.Checkpoint, patterns []string) (names []string) {
	for _, pattern := range patterns {
		names = append(names, ck.Glob(pattern)...)
	}
	return names
}

// checkpointFiles is a Hugging Face checkpoint or an MLX model.
type checkpointFiles struct {
	dir    fs.FS
	shards []shard
}

type shard struct {
	name     string
	metadata map[string]string
	entries  []safetensors.Entry
	tensors  []tensor
}

func openCheckpoint(ck *model.Checkpoint, mapped *mappings) (files, error) {
	f := checkpointFiles{dir: builtin.FS()}
	paths, read := ck.Paths(), mapped.add
	if len(paths) == 0 { // Only the built-in model is not on a disk.
		paths, read = ck.Glob("*.safetensors"), ck.ReadFile
	} else {
		f.dir = os.DirFS(filepath.Dir(paths[0]))
	}
	for _, path := range paths {
		if filepath.Ext(path) != ".safetensors" {
			continue
		}
		data, err := read(path)
		if err != nil {
			return nil, err
		}
		metadata, list, err := safetensors.Parse(data)
		if err != nil {
			return nil, err
		}
		s := shard{name: filepath.Base(path), metadata: metadata}
		for _, t := range list {
			s.entries = append(s.entries, t.Entry)
			s.tensors = append(s.tensors, tensor{name: t.Name, shape: t.Shape, data: t.Data})
		}
		f.shards = append(f.shards, s)
	}
	findLayouts(f.shards, ck.Config().Vocab)
	return f, nil
}

func (f checkpointFiles) tensors() (all []tensor) {
	for _, s := range f.shards {
		all = append(all, s.tensors...)
	}
	return all
}

// read returns a file as it is stored, where [model.Checkpoint.ReadFile] has only the text model's
// part of config.json.
func (f checkpointFiles) read(name string) ([]byte, error) {
	data, err := fs.ReadFile(f.dir, name)
	if err != nil || filepath.Ext(name) != ".json" {
		return data, err
	}
	return plaintext.Decode(data)
}

func (f checkpointFiles) visitIDs(visit renumbering) error {
	for _, name := range []string{configFile, model.GenerationFile} {
		data, _ := f.read(name) // The second file is optional.
		renumberMembers(data, idMember, visit)
	}
	return nil
}

func (f checkpointFiles) write(ctx context.Context, dir string, c Cut) error {
	sources, err := f.sources(c.Model)
	if err != nil {
		return err
	}
	for name, data := range sources {
		data, err := f.pruned(name, data, c)
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if data == nil {
			continue
		}
		if err := durable.Write(filepath.Join(dir, filepath.FromSlash(name)), data); err != nil {
			return err
		}
	}
	for _, s := range f.shards {
		entries := slices.Clone(s.entries)
		for i, t := range s.tensors {
			if t.layout != inRows && t.layout != inShape && len(c.Kept)%32 != 0 {
				return fmt.Errorf("tensor %s packs tokens into words, which %d tokens do not fill", t.name, len(c.Kept))
			}
			entries[i].Shape = t.prunedShape(c.Kept)
		}
		header := safetensors.Header(s.metadata, entries, 0, 8)
		if err := c.writeTensors(ctx, filepath.Join(dir, s.name), header, s.tensors, 1); err != nil {
			return err
		}
	}
	return nil
}

// sources returns the files beside the weights from which those of a pruned checkpoint are made.
// tekken.json is not among them, since its ids cannot have gaps. A tokenizer.json takes its place.
func (f checkpointFiles) sources(ck *model.Checkpoint) (map[string][]byte, error) {
	files := map[string][]byte{}
	for _, name := range glob(ck, slices.Concat(settingsFiles, model.SettingsFiles(), legalFiles)) {
		if info, err := fs.Stat(f.dir, name); err != nil || info.IsDir() {
			continue
		}
		data, err := f.read(name)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		files[name] = data
	}
	// A tokenizer.json with Tekken's reserved tokens is recognized without tekken.json. Its copy must
	// stay as it is, because stored runs know the copy by its digest.
	if len(ck.Glob(tokenizer.TekkenFile)) == 0 || bytes.Contains(files["tokenizer.json"], []byte(`"<SPECIAL_`)) {
		return files, nil
	}
	corrections, err := ck.TokenizerCorrections()
	maps.Copy(files, corrections)
	return files, err
}

// pruned returns a file of the pruned checkpoint, or nil if the file is left out.
func (f checkpointFiles) pruned(name string, data []byte, c Cut) (_ []byte, err error) {
	switch name {
	case configFile:
		perLayer := func(t tensor) bool { return strings.Contains(t.name, "embed_tokens_per_layer") }
		return c.config(data, slices.ContainsFunc(f.tensors(), perLayer))
	case model.GenerationFile:
		return renumberMembers(data, idMember, c.newID), nil
	case "tokenizer.json":
		return c.tokenizerJSON(data)
	case "tokenizer_config.json":
		return c.tokenizerConfig(data)
	case "tokenizer.model":
		return c.sentencePiece(data), nil
	case "vocab.json", "added_tokens.json":
		data, _, err = c.tokenMap(data)
		return data, err
	case "merges.txt":
		return c.mergesFile(data)
	}
	return data, nil
}
