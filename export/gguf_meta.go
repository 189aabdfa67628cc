package export

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/vocab"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/gguf"
	"github.com/paretopress/paretopress/model/tokenizer"
)

// keys sets the metadata of the file: the keys of a GGUF checkpoint with the necessary changes, or
// else the keys that llama.cpp's converter writes for a configuration and a tokenizer.
func (f *file) keys(ck *model.Checkpoint, name string, changed bool) error {
	switch {
	case ck.GGUFPath() == "":
		if err := f.convertKeys(ck, name); err != nil {
			return err
		}
	case !f.source.GGUFLayout(): // The tensors are laid out anew, without those of a vision encoder.
		arch := ck.Metadata().String("general.architecture")
		f.copyKeys(without(ck.Metadata(), "general.alignment", "split.", arch+".vision.", arch+".mm."))
	default:
		f.copyKeys(storedKeys(ck.Parts()[0]))
		if !changed {
			return nil
		}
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
		short.meta = without(f.meta, keys...)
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
		if part, ok := strings.CutPrefix(k.Key, arch+"."); ok {
			k.Key = f.arch + "." + part
			if v, ok := gguf.Pick(k.Value, f.source.Layers, f.reduced.Blocks); ok && !strings.Contains(part, "section") {
				k.Value = v
			}
		}
		f.meta = append(f.meta, k)
	}
	if !f.source.Listed() {
		f.config.WriteWidths(&f.meta, f.arch, f.source)
	}
}

// storedKeys returns a copy of the keys of a file, without an alignment that exports do not have.
func storedKeys(source *gguf.File) gguf.Metadata {
	if align, err := source.Int("general.alignment", gguf.Alignment); err != nil || align != gguf.Alignment {
		return without(source.Metadata, "general.alignment")
	}
	return slices.Clone(source.Metadata)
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
	f.config.WriteGGUF(&f.meta, f.arch)
	v, err := ck.Vocabulary()
	if err != nil {
		return err
	}
	if err := checkTokenizer(ck); err != nil {
		return err
	}
	if err := v.CheckGGUF(); err != nil {
		return fmt.Errorf("export: this tokenizer can be exported in a Hugging Face checkpoint, but not in a GGUF file: %w", err)
	}
	v.WriteGGUF(&f.meta)
	vocab.RecordOf(ck).WriteGGUF(&f.meta)
	g, err := ck.Generation()
	if err != nil {
		return err
	}
	g.WriteGGUF(&f.meta)
	f.warnings = sentences(ck.Warnings())
	for _, note := range ck.GGUFTokenizerNotes() {
		f.warnings = append(f.warnings, note+".")
	}
	g.WriteEnds(&f.meta, v)
	return nil
}

// without returns metadata without the keys that begin with any of the prefixes.
func without(m gguf.Metadata, prefixes ...string) gguf.Metadata {
	return slices.DeleteFunc(slices.Clone(m), func(e gguf.Entry) bool {
		return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(e.Key, prefix) })
	})
}
