package export

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/gguf"
	"github.com/paretopress/paretopress/model/tokenizer"
)

// keys sets the metadata of the file: the keys of a GGUF checkpoint with the necessary changes, or
// else the keys that llama.cpp's converter writes for a configuration and a tokenizer.
func (f *file) keys(ck *model.Checkpoint, name string) error {
	if stored := ck.Metadata(); stored != nil {
		f.copyKeys(stored)
	} else if err := f.convertKeys(ck, name); err != nil {
		return err
	}
	f.meta.Set("general.architecture", f.arch)
	f.meta.Set("general.quantization_version", uint32(2))
	f.meta.Set("general.file_type", fileTypes[f.mainType()])
	if f.arch == model.GGUFDeci {
		f.config.WriteDeci(&f.meta)
	}
	return nil
}

// shorten leaves keys out of a converted file that is larger than limit: its name, then its
// licence, which its card has too, and if that is not enough but more would be, its sampling
// settings. A run has left no room for these if it began before files had them, or before
// generation_config.json was edited. End tokens always stay, since the model would not stop without
// them: keys that llama.cpp does not need make room for them.
func (f *file) shorten(limit int64) {
	tokenizer.RenameGGUF(&f.meta, "")
	if f.size() > limit {
		f.meta = without(f.meta, keyLicense)
	}
	over := f.size() - limit
	if over <= 0 {
		return
	}
	sampling := []string{"general.sampling.", "tokenizer.ggml.suppress_tokens", "tokenizer.ggml.clean_spaces"}
	spare := []string{"tokenizer.ggml.eos_token_ids", "general.type", f.arch + ".vocab_size"}
	if !slices.ContainsFunc(f.meta, func(e gguf.Entry) bool { return e.Key == keyAddEOS && bytes.Equal(e.Value, gguf.Encode(true)) }) {
		spare = append(spare, keyAddEOS)
	}
	for _, keys := range [][]string{spare, slices.Concat(spare, sampling)} {
		short := *f
		for _, key := range keys {
			short.meta = without(short.meta, key)
		}
		if short.size() > limit {
			continue
		}
		if f.meta = short.meta; len(keys) > len(spare) {
			f.warnings = append(f.warnings, fmt.Sprintf("The model's sampling settings are left out, since the file would be %d bytes larger than its target: a new run, with another --seed, leaves room for them.", over))
		}
		return
	}
}

const keyAddEOS = "tokenizer.ggml.add_eos_token" // false by default

// copyKeys copies the keys of a GGUF checkpoint. Keys that begin with its architecture are renamed
// if the file has another one, and lists with a value for each block lose the values of dropped
// blocks.
func (f *file) copyKeys(stored gguf.Metadata) {
	arch := stored.String("general.architecture")
	for _, k := range stored {
		if k.Key == "general.alignment" || strings.HasPrefix(k.Key, "split.") {
			continue // describes the checkpoint's own file
		}
		if part, ok := strings.CutPrefix(k.Key, arch+"."); ok {
			if strings.HasPrefix(part, "vision.") || strings.HasPrefix(part, "mm.") {
				continue // the file has no such part
			}
			k.Key = f.arch + "." + part
			if v, ok := gguf.Pick(k.Value, f.source.Layers, f.blocks); ok && len(f.blocks) < f.source.Layers {
				k.Value = v
			}
		}
		f.meta = append(f.meta, k)
	}
	if len(f.blocks) < f.source.Layers {
		f.meta.Set(f.arch+".block_count", uint32(f.config.Layers))
	}
	f.config.WriteWidths(&f.meta, f.arch, f.source)
}

// sentences turns the warnings of a checkpoint into notes.
func sentences(warnings []string) (notes []string) {
	for _, line := range warnings {
		notes = append(notes, "Note on the source model: "+line+".")
	}
	return notes
}

// convertKeys sets the keys of a model that comes from a Hugging Face folder.
func (f *file) convertKeys(ck *model.Checkpoint, name string) error {
	f.meta.Set("general.architecture", f.arch)
	f.meta.Set("general.type", "model")
	if name != "" {
		f.meta.Set("general.name", name)
		setGiven(&f.meta, OriginOf(ck, "").licenseKeys()) // like the name, no part of the sizes that a search counts
	}
	if ck.Config().GGUFLayout() {
		f.meta = append(f.meta, without(ck.Parts()[0].Metadata, "general.")...)
	} else {
		f.config.WriteGGUF(&f.meta, f.arch)
	}
	v, err := ck.Vocabulary()
	if err != nil {
		return err
	}
	if err := v.CheckGGUF(); err != nil {
		return fmt.Errorf("export: this tokenizer can be exported in a Hugging Face checkpoint, but not in a GGUF file: %w", err)
	}
	v.WriteGGUF(&f.meta)
	g, err := ck.Generation()
	if err != nil {
		return err
	}
	g.WriteGGUF(&f.meta)
	f.warnings = sentences(ck.Warnings())
	for _, id := range g.WriteEnds(&f.meta, v) {
		f.warnings = append(f.warnings, fmt.Sprintf("llama.cpp may keep generating after the end token %s (%d), since its three keys for end "+
			"tokens are taken: put the tokens that matter first in eos_token_id of %s, and export again.", v.Tokens[id].Text, id, model.GenerationFile))
	}
	return nil
}
