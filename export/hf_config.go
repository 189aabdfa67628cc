package export

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/ordered"
	"github.com/paretopress/paretopress/model/tokenizer"
)

// companions are the files of a folder that are copied unchanged, as patterns of package path.
var companions = []string{
	"generation_config.json",
	"tokenizer.json", "tokenizer_config.json", "tokenizer.model", "special_tokens_map.json", "added_tokens.json", "vocab.json", "merges.txt",
	"chat_template.jinja", "chat_template.json", "additional_chat_templates/*.jinja",
	"LICEN[CS]E", "LICEN[CS]E[^A-Za-z]*", "MODEL_LICEN[CS]E*", "[Ll]icen[cs]e.md", "[Ll]icen[cs]e.txt", "COPYING*", "NOTICE", "NOTICE.*", "Notice", "Notice.txt", "USE_POLICY.md",
}

// torchNames are the names of types in config.json.
var torchNames = map[string]string{"BF16": "bfloat16", "F16": "float16", "F32": "float32"}

// files returns all files of the folder except the weights.
func (e *hfExport) files() (files map[string][]byte, err error) {
	files = map[string][]byte{}
	if e.ck.GGUFPath() != "" {
		err = e.ggufTokenizer(&e.settings, files)
	} else {
		err = e.copyCompanions(files)
	}
	if err != nil {
		return nil, err
	}
	maps.Copy(files, e.options.Files)
	files["config.json"], err = e.settings.File()
	return files, err
}

// copyCompanions reads the companions of the source.
func (e *hfExport) copyCompanions(files map[string][]byte) error {
	patterns := companions
	if len(e.ck.Glob("tokenizer.json")) == 0 {
		// vLLM formats chats by this file, and prefers it to a tokenizer.json and its template.
		patterns = append(slices.Clone(patterns), tokenizer.TekkenFile)
	}
	for _, pattern := range patterns {
		for _, name := range e.ck.Glob(pattern) {
			data, err := e.ck.ReadFile(name)
			if err != nil {
				return err
			}
			files[name] = data
		}
	}
	corrections, err := e.ck.TokenizerCorrections()
	maps.Copy(files, corrections)
	return err
}

// setDtype names the type of the weights in a config.json.
func (e *hfExport) setDtype(o *ordered.Object) {
	dtype := "torch_dtype"
	if o.Get("dtype") != nil {
		dtype = "dtype" // transformers 5
	}
	o.Set(dtype, torchNames[e.options.Dtype])
}

// planConfig adapts the source's config.json to the candidate, or makes one for a GGUF file.
func (e *hfExport) planConfig() error {
	var o ordered.Object
	data, err := e.ck.ReadFile("config.json")
	if err == nil {
		o, err = ordered.Parse(data)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	e.setDtype(&o)
	for _, key := range []string{"quantization_config", "quantization", "compression_config"} {
		o.Remove(key)
	}
	if q := e.quantizationConfig(); q != nil {
		o.Set("quantization_config", q)
	}
	if !e.out.TieEmbeddings && (e.config.TieEmbeddings || o.Get("tie_word_embeddings") != nil) {
		o.Set("tie_word_embeddings", false)
	}
	if e.options.Sorted {
		e.out.SortedMLPs, e.out.SortedHeads = true, true
		o.Set("sorted_mlps", true)
		o.Set("sorted_heads", true)
	}
	e.out.SetWidthsJSON(&o, e.config)
	keepLayers(&o, e.config.Layers-e.config.MTPLayers, e.reduced.Blocks[:e.result.Layers])
	if e.settings, err = e.out.CheckpointJSON(o, e.options.Runtime == RuntimeVLLM); err != nil {
		return fmt.Errorf("config.json cannot describe this model: %w; try --format gguf", err)
	}
	return nil
}

// keepLayers removes the dropped layers from the counts and lists of a config.json. transformers
// checks the length of such lists even in a family that does not use them.
func keepLayers(o *ordered.Object, layers int, kept []int) {
	if len(kept) == layers {
		return
	}
	for _, m := range slices.Clone(*o) {
		var count int
		if (m.Key == "num_hidden_layers" || m.Key == "max_window_layers") && json.Unmarshal(m.Value, &count) == nil {
			count, _ = slices.BinarySearch(kept, count)
			o.Set(m.Key, count)
		}
		var list, short []json.RawMessage
		perLayer := strings.Contains(m.Key, "layer") || strings.Contains(m.Key, "window") || m.Key == "block_configs"
		if perLayer && json.Unmarshal(m.Value, &list) == nil && len(list) == layers {
			for _, block := range kept {
				short = append(short, list[block])
			}
			o.Set(m.Key, short)
		}
	}
}
