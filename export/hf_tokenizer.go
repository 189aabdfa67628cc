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
	for _, token := range []struct {
		key string
		id  int
	}{{"bos_token_id", v.BOS}, {"eos_token_id", v.EOS}, {"pad_token_id", v.Pad}} {
		config.Set(token.key, nil)
		if token.id >= 0 {
			config.Set(token.key, token.id)
		}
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
