package vocab

import (
	"bytes"
	"encoding/json"
	"regexp"
	"strconv"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/ordered"
)

// idMember matches the members of config.json and generation_config.json that hold token ids.
var idMember = regexp.MustCompile(`_token_(ids?|index)$|suppress_tokens$|_words_ids$|^sequence_bias$`)

// renumberMembers returns JSON with new ids in all members, at any depth, whose names match.
// Invalid JSON is returned unchanged.
func renumberMembers(data []byte, names *regexp.Regexp, newID renumbering) []byte {
	var indented bytes.Buffer
	if json.Indent(&indented, renumberValue(data, "", names, newID), "", "  ") != nil {
		return data
	}
	return append(indented.Bytes(), '\n')
}

// renumberValue does the same for the value of the member with a key.
func renumberValue(value json.RawMessage, key string, names *regexp.Regexp, newID renumbering) json.RawMessage {
	if id, err := strconv.Atoi(string(value)); err == nil && names.MatchString(key) {
		return []byte(strconv.Itoa(newID(id)))
	}
	if object, err := ordered.Parse(value); err == nil {
		for i, m := range object {
			object[i].Value = renumberValue(m.Value, m.Key, names, newID)
		}
		value, _ = object.MarshalJSON() // Only the keys are encoded, which cannot fail.
		return value
	}
	var list []json.RawMessage
	if json.Unmarshal(value, &list) != nil {
		return value
	}
	for i, element := range list {
		list[i] = renumberValue(element, key, names, newID)
	}
	return durable.EncodeJSON(list)
}

// config returns the config.json of the pruned model. It sets the sizes even if the original
// leaves them to the defaults of transformers.
func (c Cut) config(data []byte, perLayerEmbedding bool) ([]byte, error) {
	config, err := ordered.Parse(renumberMembers(data, idMember, c.newID))
	if err != nil {
		return nil, err
	}
	resize := func(o *ordered.Object) {
		const perLayer = "vocab_size_per_layer_input"
		o.Set("vocab_size", len(c.Kept))
		if perLayerEmbedding || o.Get(perLayer) != nil {
			o.Set(perLayer, len(c.Kept))
		}
	}
	text, _ := ordered.Parse(config.Get("text_config")) // Only multimodal models have one.
	if text != nil {
		resize(&text)
		config.Set("text_config", text)
	}
	if text == nil || config.Get("vocab_size") != nil {
		resize(&config)
	}
	c.Record.WriteConfig(&config)
	return config.File()
}
