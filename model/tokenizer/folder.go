package tokenizer

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"

	"github.com/paretopress/paretopress/internal/fault"
)

// Folder is the tokenizer of a Hugging Face checkpoint. Its vocabulary comes from the first of
// tokenizer.json, tokenizer.model, vocab.json with merges.txt, and tekken.json that exists. Added
// tokens, settings and chat templates come from the other files, as in transformers.
type Folder struct {
	Files map[string][]byte                 // files that are already read: see [FolderFiles]
	Open  func(name string) ([]byte, error) // reads another file of the folder; fs.ErrNotExist if it does not exist
	Glob  func(pattern string) []string     // lists the files of the folder that match, sorted; nil: none
	Model []byte                            // config.json
	Arch  string                            // the usual model_type of its family
	Rows  int                               // rows of the embedding
}

// FolderFiles lists the files that identify a tokenizer: the first list whose first file exists, or
// else [TekkenFile]. Those files must be in [Folder.Files].
var FolderFiles = [3][]string{
	{"tokenizer.json"},
	{"tokenizer.model", "added_tokens.json", "tokenizer_config.json"},
	{"vocab.json", "merges.txt", "added_tokens.json", "tokenizer_config.json"},
}

// read returns the content of a file, or nil if it does not exist.
func (t *Folder) read(name string) ([]byte, error) {
	if data, ok := t.Files[name]; ok || t.Open == nil {
		return data, nil
	}
	data, err := t.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return data, err
}

// decode reads a JSON file into v, which stays as it is if the file does not exist.
func (t *Folder) decode(name string, v any) error {
	data, err := t.read(name)
	if err != nil || data == nil {
		return err
	}
	if err := json.Unmarshal(data, v); err != nil {
		return fmt.Errorf("%s: %w", name, fault.Malformed("%v", err))
	}
	return nil
}

// Tokenizer reads the tokenizer. A caller who needs the vocabulary too should use [Folder.Read].
func (t *Folder) Tokenizer() (*Tokenizer, error) { return t.Read().Tokenizer() }

// Vocabulary reads the tokenizer in neutral form.
func (t *Folder) Vocabulary() (*Vocabulary, error) { return t.Read().Vocabulary() }
