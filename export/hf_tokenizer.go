package export

import (
	"github.com/paretopress/paretopress/internal/ordered"
	"github.com/paretopress/paretopress/internal/vocab"
	"github.com/paretopress/paretopress/model"
)

// ggufTokenizer writes the tokenizer of a GGUF file as tokenizer.json and tokenizer_config.json,
// its special tokens into the config.json, and its sampling settings and end tokens as
// generation_config.json.
func (e *hfExport) ggufTokenizer(config *ordered.Object, files map[string][]byte) error {
	v, err := e.ck.Vocabulary()
	if err != nil {
		return err
	}
	if files["tokenizer.json"], err = v.TokenizerJSON(); err != nil {
		return err
	}
	if files["tokenizer_config.json"], err = v.TokenizerConfigJSON(); err != nil {
		return err
	}
	setIDs := func(o *ordered.Object) {
		for i, id := range []int{v.BOS, v.EOS, v.Pad} {
			key := []string{"bos_token_id", "eos_token_id", "pad_token_id"}[i]
			o.Set(key, nil)
			if id >= 0 {
				o.Set(key, id)
			}
		}
	}
	setIDs(config)
	if text, err := ordered.Parse(config.Get("text_config")); err == nil { // It has defaults of its own.
		setIDs(&text)
		config.Set("text_config", text)
	}
	vocab.RecordOf(e.ck).WriteConfig(config)
	g, err := e.ck.Generation()
	if err != nil {
		return err
	}
	data, err := g.JSON(v)
	if data != nil {
		files[model.GenerationFile] = data
	}
	return err
}
