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
func (e *hfExport) files() (map[string][]byte, error) {
	files := map[string][]byte{}
	config, err := e.ck.ReadFile("config.json")
	switch {
	case errors.Is(err, fs.ErrNotExist):
		config, err = e.fromGGUF(files)
	case err == nil:
		err = e.copyCompanions(files)
	}
	if err != nil {
		return nil, err
	}
	o, err := ordered.Parse(config)
	if err != nil {
		return nil, fmt.Errorf("config.json: %w", err)
	}
	if err := e.editConfig(&o); err != nil {
		return nil, fmt.Errorf("config.json: %w", err)
	}
	if files["config.json"], err = o.File(); err != nil {
		return nil, err
	}
	maps.Copy(files, e.options.Files)
	return files, nil
}

// copyCompanions reads the companions of the source.
func (e *hfExport) copyCompanions(files map[string][]byte) error {
	for _, pattern := range companions {
		for _, name := range e.ck.Glob(pattern) {
			data, err := e.ck.ReadFile(name)
			if err != nil {
				return err
			}
			files[name] = data
		}
	}
	return nil
}

// setDtype names the type of the weights in a config.json.
func (e *hfExport) setDtype(o *ordered.Object) {
	dtype := "torch_dtype"
	if o.Get("dtype") != nil {
		dtype = "dtype" // transformers 5
	}
	o.Set(dtype, torchNames[e.options.Dtype])
}

// editConfig adapts a config.json to the candidate.
func (e *hfExport) editConfig(o *ordered.Object) error {
	e.setDtype(o)
	o.Remove("quantization_config")
	o.Remove("quantization")       // MLX's
	o.Remove("compression_config") // the old name of quantization_config
	if q := e.quantizationConfig(); q != nil {
		o.Set("quantization_config", q)
	}
	if e.untied || !e.config.TieEmbeddings && string(o.Get("tie_word_embeddings")) == "true" { // the source has a head of its own all the same
		o.Set("tie_word_embeddings", false)
	}
	if e.options.Sorted {
		o.Set("sorted_mlps", true)
		o.Set("sorted_heads", true)
	}
	e.folder.SetWidthsJSON(o, e.config)
	if len(e.layers) == e.config.Layers {
		return nil
	}
	o.Set("num_hidden_layers", len(e.layers))
	return e.shortenLists(o)
}

// shortenLists removes dropped layers from every list that has an entry for each layer, and from
// the number of initial layers without a sliding window.
func (e *hfExport) shortenLists(o *ordered.Object) error {
	for _, m := range slices.Clone(*o) {
		if m.Key == "max_window_layers" {
			var first int
			if json.Unmarshal(m.Value, &first) == nil {
				kept := 0
				for _, l := range e.layers {
					if l.from < first {
						kept++
					}
				}
				o.Set(m.Key, kept)
			}
			continue
		}
		var list []json.RawMessage
		if len(m.Value) == 0 || m.Value[0] != '[' || json.Unmarshal(m.Value, &list) != nil {
			continue
		}
		perLayer := strings.Contains(m.Key, "layer") || strings.Contains(m.Key, "window") || m.Key == "block_configs"
		switch {
		case perLayer && len(list) != e.config.Layers:
			return fmt.Errorf("%s has %d entries for %d layers, so the entries of the dropped layers cannot be removed", m.Key, len(list), e.config.Layers)
		case perLayer:
			short := make([]json.RawMessage, len(e.layers))
			for i, l := range e.layers {
				short[i] = list[l.from]
			}
			o.Set(m.Key, short)
		case len(list) == e.config.Layers && len(list) > 3:
			e.note("config.json: %s has as many entries as the model had layers; it was left unchanged", m.Key)
		}
	}
	return nil
}

// fromGGUF returns the config.json of a model that was read from a GGUF file, and adds its
// tokenizer to files.
func (e *hfExport) fromGGUF(files map[string][]byte) ([]byte, error) {
	o, err := e.config.JSON()
	if err != nil {
		return nil, err
	}
	if err := e.ggufTokenizer(&o, files); err != nil {
		return nil, err
	}
	return o.File()
}
