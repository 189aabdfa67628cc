package tokenizer

import (
	"encoding/json"
	"errors"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
)

// readVocab returns what transformers makes of a vocab.json and the merges.txt beside it. These
// files do not say how text is split, so the class of the tokenizer has to.
func (c *combined) readVocab(data []byte) (*tokenizerJSON, error) {
	name := c.class
	if name == "" {
		name = c.namedClass()
	}
	class := classes[name]
	if class.pattern == "" {
		return nil, fault.Unsupported("there is no tokenizer.json, and the tokenizer_class is %q (%s and %s are supported): "+
			"save the tokenizer with transformers, which writes tokenizer.json", c.namedClass(), classGPT2, classQwen2)
	}
	merges, ok := c.Files["merges.txt"]
	if !ok {
		return nil, errors.New("the directory has no merges.txt, which belongs to this file")
	}
	j := byteLevelJSON(class.pattern)
	if prefix, _ := c.config.flag("add_prefix_space"); prefix && name == classGPT2 {
		j.PreTokenizer = &stepJSON{Type: "ByteLevel"} // It adds the space before it splits the text.
	} else {
		*j.PreTokenizer.PreTokenizers[1].Space = prefix
	}
	if class.nfc {
		j.Normalizer = &stepJSON{Type: "NFC"}
	}
	if err := json.Unmarshal(data, &j.Model.Vocab); err != nil {
		return nil, fault.Malformed("%v", err)
	}
	for i, line := range strings.Split(string(merges), "\n") {
		line = strings.TrimRight(line, "\r")
		if line == "" || i == 0 && strings.HasPrefix(line, "#version") {
			continue
		}
		pair, ok := splitMerge(line)
		if !ok {
			return nil, fault.Malformed("line %d of merges.txt is not two tokens with a space between", i+1)
		}
		j.Model.Merges = append(j.Model.Merges, pair)
	}
	return j, nil
}

// byteLevelJSON returns a byte-level tokenizer without tokens that splits text by a pattern.
func byteLevelJSON(pattern string) *tokenizerJSON {
	split := stepJSON{Type: "Split", Behavior: "Isolated"}
	split.Pattern.Regex = pattern
	level := stepJSON{Type: "ByteLevel", Space: new(bool), UseRegex: new(bool)}
	return &tokenizerJSON{
		PreTokenizer: &stepJSON{Type: "Sequence", PreTokenizers: []stepJSON{split, level}},
		Decoder:      &stepJSON{Type: "ByteLevel"},
	}
}
