package tokenizer

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/paretopress/paretopress/internal/ordered"
)

// corrections returns the files of [Reading.Corrections].
func (c *combined) corrections() (files map[string][]byte, err error) {
	files = map[string][]byte{}
	c.copyProcessorTemplates(files)
	switch {
	case c.source == TekkenFile:
		err = c.convertTekken(files)
	case c.patternCorrected:
		files[jsonFile], err = withTekkenPattern(c.Files[jsonFile])
	}
	if err == nil && c.source == jsonFile && c.class == classQwen35 && c.namedClass() == classQwen2 {
		files[configFile], err = c.withoutQwen2Class()
	}
	return files, err
}

// withoutQwen2Class returns the tokenizer_config.json of a Qwen3.5 model with a class that splits
// text correctly. Its checkpoints name Qwen2's class, which AutoTokenizer overrules for the
// model_type qwen3_5, but not for qwen3_5_text, which a copy without the vision encoder has.
func (c *combined) withoutQwen2Class() ([]byte, error) {
	data, err := c.read(configFile)
	if err != nil {
		return nil, err
	}
	config, _ := ordered.Parse(data) // readSettings has parsed the file, if it exists.
	config.Set(keyClass, classQwen35)
	return config.File()
}

// copyProcessorTemplates writes the templates of a processor into the files that a tokenizer reads.
func (c *combined) copyProcessorTemplates(files map[string][]byte) {
	if !slices.Contains(processorFiles, c.templates.file) {
		return
	}
	if c.templates.ChatTemplate != "" {
		files[templateFile] = []byte(c.templates.ChatTemplate)
	}
	for name, text := range c.templates.ChatTemplates {
		files[TemplateFolder+"/"+name+".jinja"] = []byte(text)
	}
}

// convertTekken adds the files that transformers needs if Mistral's library is not installed.
func (c *combined) convertTekken(files map[string][]byte) error {
	v, err := c.vocabulary()
	if err != nil {
		return err
	}
	if files[jsonFile], err = v.TokenizerJSON(); err != nil {
		return err
	}
	files[configFile], err = v.TokenizerConfigJSON()
	return err
}

// withTekkenPattern returns a tokenizer.json in which Tekken's pattern replaces Llama 3's.
func withTekkenPattern(data []byte) ([]byte, error) {
	file, err := ordered.Parse(data)
	if err != nil {
		return nil, err
	}
	// The member is encoded again, because files differ in how they escape the pattern.
	var pre any
	if err := json.Unmarshal(file.Get("pre_tokenizer"), &pre); err != nil {
		return nil, err
	}
	encoded, _ := json.Marshal(pre) // Decoded values and strings can always be encoded.
	wrong, _ := json.Marshal(patternLlama3)
	right, _ := json.Marshal(patternTekken)
	file.Set("pre_tokenizer", json.RawMessage(bytes.Replace(encoded, wrong, right, 1)))
	return file.MarshalJSON()
}
