package tokenizer

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
)

// Folder is the tokenizer of a model folder: tokenizer.json or, if it does not exist,
// tokenizer.model, or else vocab.json with merges.txt, with the settings in other files.
type Folder struct {
	Files map[string][]byte                 // the existing files of [FolderFiles], by name
	Open  func(name string) ([]byte, error) // reads another file of the folder; fs.ErrNotExist if it does not exist
	Glob  func(pattern string) []string     // lists the files of the folder that match, sorted; nil: none
	Model []byte                            // config.json
	Arch  string                            // the usual model_type of its family
	Rows  int                               // rows of the embedding
}

// FolderFiles lists the files that determine the encoding of text: the first list if its first file
// exists, otherwise the second, otherwise the third.
var FolderFiles = [3][]string{
	{"tokenizer.json"},
	{"tokenizer.model", "added_tokens.json", "tokenizer_config.json"},
	{"vocab.json", "merges.txt", "added_tokens.json", "tokenizer_config.json"},
}

// read returns the content of a file, or nil if it does not exist.
func (t *Folder) read(name string) ([]byte, error) {
	if data, ok := t.Files[name]; ok {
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

// parse reads tokenizer.json, or what stands for it, without the added tokens that have no
// embedding: Gemma's for pictures comes after all others, and models of text lack its row. It
// returns nil if the folder has a tokenizer.model instead. name is the file's name, for errors.
func (t *Folder) parse() (j *tokenizerJSON, name string, err error) {
	name, data, err := t.json()
	if err != nil || data == nil {
		return nil, name, err
	}
	j = new(tokenizerJSON)
	if err := json.Unmarshal(data, j); err != nil {
		return nil, name, fmt.Errorf("%s: %w", name, fault.Malformed("%v", err))
	}
	j.Added = slices.DeleteFunc(j.Added, func(a addedJSON) bool {
		without := a.ID >= int64(t.Rows)
		if without {
			delete(j.Model.Vocab, a.Content)
		}
		return without
	})
	return j, name, nil
}

// Tokenizer reads the tokenizer.
func (t *Folder) Tokenizer() (*Tokenizer, error) {
	j, name, err := t.parse()
	if err != nil {
		return nil, err
	}
	if j == nil {
		v, err := t.Vocabulary()
		if err != nil {
			return nil, err
		}
		return v.Tokenizer()
	}
	s, err := j.spec()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	tok, err := s.build()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return tok, nil
}

// Vocabulary reads the tokenizer in neutral form.
func (t *Folder) Vocabulary() (*Vocabulary, error) {
	j, _, err := t.parse()
	if err != nil {
		return nil, err
	}
	if j == nil && len(t.Files) == 0 {
		return nil, errors.New("the directory has no tokenizer.json, tokenizer.model or vocab.json: copy " +
			"the tokenizer's files into it, from the model that this one was made from")
	}
	cfg, err := t.settings("tokenizer_config.json")
	if err != nil {
		return nil, err
	}
	v, err := t.tokens(j, cfg)
	if err != nil {
		return nil, err
	}
	if err := t.specials(v, j, cfg); err != nil {
		return nil, err
	}
	if err := t.chatTemplates(v, cfg); err != nil {
		return nil, err
	}
	return v, v.complete(t.Rows)
}

// tokens reads the tokens and their merges.
func (t *Folder) tokens(j *tokenizerJSON, cfg settings) (*Vocabulary, error) {
	var s *tokenizerSpec
	if j != nil {
		var err error
		if s, err = j.spec(); err != nil {
			return nil, fmt.Errorf("tokenizer.json: %w", err)
		}
		if !s.chars {
			v := j.bytesVocabulary(s, familyPre[t.Arch])
			v.beyond = inJSON(v.beyond)
			return v, nil
		}
		if strings.HasPrefix(t.Arch, "gemma4") {
			return j.gemma4Vocabulary(s), nil
		}
	}
	data, err := t.read("tokenizer.model")
	if err != nil {
		return nil, err
	}
	var m *spmModel
	if data != nil {
		m, err = parseSentencePiece(data)
		switch {
		case err != nil && s == nil:
			return nil, fmt.Errorf("tokenizer.model: %w", err)
		case err != nil || s != nil && !m.agrees(s):
			m = nil // not the same tokenizer as tokenizer.json
		}
	}
	var v *Vocabulary
	if m == nil {
		v = j.charsVocabulary(s)
	} else if v, err = t.piecesVocabulary(m, cfg); err != nil {
		return nil, err
	}
	if s != nil {
		v.AddSpacePrefix, err = s.spacePrefix()
		v.beyond = inJSON(cmp.Or(v.beyond, err))
		j.addTokens(v)
		v.phi3 = j.isPhi3()
	}
	return v, nil
}

// inJSON names the file that an error is about.
func inJSON(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("tokenizer.json: %w", err)
}

// agrees reports whether the pieces equal the tokens of a tokenizer.json, except for added ones.
func (m *spmModel) agrees(s *tokenizerSpec) bool {
	added := map[int32]bool{}
	for _, a := range s.added {
		added[a.id] = true
	}
	for id := range max(len(m.pieces), len(s.tokens)) {
		switch {
		case added[int32(id)]:
		case id >= len(m.pieces) || id >= len(s.tokens) || s.tokens[id] != m.pieces[id].Text:
			return false
		}
	}
	return true
}

// piecesVocabulary returns the vocabulary of a tokenizer.model with the changes in
// added_tokens.json and in added_tokens_decoder of tokenizer_config.json.
func (t *Folder) piecesVocabulary(m *spmModel, cfg settings) (*Vocabulary, error) {
	rows := t.Rows
	if len(m.pieces) > rows {
		return nil, fault.Malformed("tokenizer.model has %d pieces and the embedding %d rows", len(m.pieces), rows)
	}
	v := newVocabulary(SentencePiece)
	v.BOS, v.EOS, v.Unknown, v.Pad, v.AddBOS, v.AddSpacePrefix = m.bos, m.eos, m.unk, m.pad, true, m.prefix
	v.Tokens = slices.Clone(m.pieces)
	for id := range v.Tokens {
		if t := &v.Tokens[id]; t.Type == TokenUserDefined {
			t.Text = strings.ReplaceAll(t.Text, spmSpace, " ")
		}
	}
	for id := len(v.Tokens); id < rows; id++ {
		v.Tokens = append(v.Tokens, padToken(id))
	}
	var added map[string]int
	if err := t.decode("added_tokens.json", &added); err != nil {
		return nil, err
	}
	for _, text := range slices.Sorted(maps.Keys(added)) {
		if id := added[text]; id >= 0 && id < rows { // others have no embedding
			v.Tokens[id] = Token{Text: text, Type: TokenUserDefined, Score: addedScore}
		}
	}
	var decoder map[string]struct {
		Content string `json:"content"`
		Special bool   `json:"special"`
	}
	if raw, ok := cfg["added_tokens_decoder"]; ok {
		if err := json.Unmarshal(raw, &decoder); err != nil {
			return nil, fmt.Errorf("tokenizer_config.json: %w", fault.Malformed("added_tokens_decoder: %v", err))
		}
	}
	for _, key := range slices.Sorted(maps.Keys(decoder)) {
		if id, err := strconv.Atoi(key); err == nil && id >= 0 && id < rows {
			v.Tokens[id] = addedVocabularyToken(decoder[key].Content, decoder[key].Special)
		}
	}
	if raw, ok := cfg["add_prefix_space"]; ok {
		_ = json.Unmarshal(raw, &v.AddSpacePrefix) // null has no effect
	}
	return v, nil
}
