package tokenizer

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
)

// slowClasses are the tokenizer classes of transformers whose files are vocab.json and merges.txt,
// with what the classes know and the files do not: how texts are normalised and split.
var slowClasses = map[string]struct{ normalizer, pattern any }{
	"GPT2Tokenizer":  {nil, patternGPT2},
	"Qwen2Tokenizer": {object{"type": "NFC"}, patternQwen2},
}

// json returns the content of tokenizer.json, and the name of its file for errors. If the folder
// has vocab.json and merges.txt instead, it is what transformers makes of them. It is nil if the
// folder has neither.
func (t *Folder) json() (name string, data []byte, err error) {
	if data, ok := t.Files["tokenizer.json"]; ok {
		return "tokenizer.json", data, nil
	}
	vocab, ok := t.Files["vocab.json"]
	if !ok {
		return "", nil, nil
	}
	data, err = t.slow(vocab)
	return "vocab.json", data, err
}

// slow returns the tokenizer.json for a vocab.json and the files beside it.
func (t *Folder) slow(vocab []byte) ([]byte, error) {
	cfg, err := t.settings("tokenizer_config.json")
	if err != nil {
		return nil, err
	}
	name := strings.TrimSuffix(cfg.text("tokenizer_class"), "Fast")
	if name == "" && strings.HasPrefix(t.Arch, "qwen") {
		name = "Qwen2Tokenizer"
	}
	class, ok := slowClasses[name]
	if !ok {
		return nil, fault.Unsupported("vocab.json without tokenizer.json for tokenizer_class %q (%s are supported): save the tokenizer with transformers, which writes tokenizer.json",
			name, strings.Join(slices.Sorted(maps.Keys(slowClasses)), " and "))
	}
	if strings.HasPrefix(t.Arch, "qwen3_5") {
		class.pattern = patternQwen35 // transformers ignores the class that these folders name
	}
	text, ok := t.Files["merges.txt"]
	if !ok {
		return nil, errors.New("the directory has vocab.json, but no merges.txt")
	}
	merges := []string{}
	for i, line := range strings.Split(string(text), "\n") {
		if line = strings.TrimRight(line, "\r"); line != "" && (i > 0 || !strings.HasPrefix(line, "#version")) {
			merges = append(merges, line)
		}
	}
	added, err := t.slowAdded(cfg)
	if err != nil {
		return nil, err
	}
	return marshal(object{
		"added_tokens": added, "normalizer": class.normalizer,
		"pre_tokenizer": object{"type": "Sequence", "pretokenizers": []object{
			{"type": "Split", "pattern": object{"Regex": class.pattern}, "behavior": "Isolated", "invert": false},
			{"type": "ByteLevel", "add_prefix_space": false, "use_regex": false},
		}},
		"decoder": object{"type": "ByteLevel"},
		"model":   object{"type": "BPE", "vocab": json.RawMessage(vocab), "merges": merges},
	})
}

// slowAdded returns the tokens that are matched in the text: the entries of added_tokens_decoder in
// tokenizer_config.json and of added_tokens.json, and the special tokens, which get the next
// numbers if the vocabulary lacks them.
func (t *Folder) slowAdded(cfg settings) ([]addedJSON, error) {
	var ids, added map[string]int64
	if err := cmp.Or(t.decode("vocab.json", &ids), t.decode("added_tokens.json", &added)); err != nil {
		return nil, err
	}
	list, next := map[string]addedJSON{}, int64(len(ids))
	for text, id := range added {
		list[text] = addedJSON{ID: id, Content: text}
	}
	var decoder map[string]addedJSON
	if raw, ok := cfg["added_tokens_decoder"]; ok {
		if err := json.Unmarshal(raw, &decoder); err != nil {
			return nil, fmt.Errorf("tokenizer_config.json: %w", fault.Malformed("added_tokens_decoder: %v", err))
		}
	}
	for key, a := range decoder {
		id, err := strconv.Atoi(key)
		if err != nil {
			return nil, fmt.Errorf("tokenizer_config.json: %w", fault.Malformed("added_tokens_decoder has the number %q", key))
		}
		a.ID = int64(id)
		list[a.Content] = a
	}
	for _, a := range list {
		next = max(next, a.ID+1)
	}
	special := []string{}
	for _, name := range []string{"bos", "eos", "unk", "pad"} {
		special = append(special, cfg.text(name+"_token"))
	}
	var more []string
	_ = json.Unmarshal(cfg["additional_special_tokens"], &more) // others are in added_tokens_decoder
	for _, text := range append(special, more...) {
		a, ok := list[text]
		if id, known := ids[text]; !ok && known {
			a.ID = id
		} else if !ok {
			a.ID = next
		}
		if text != "" {
			a.Content, a.Special = text, true
			list[text], next = a, max(next, a.ID+1)
		}
	}
	return slices.SortedFunc(maps.Values(list), func(a, b addedJSON) int { return cmp.Compare(a.ID, b.ID) }), nil
}
