package tokenizer

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
)

// These are the files of a checkpoint that describe its tokenizer.
const (
	jsonFile    = "tokenizer.json"
	piecesFile  = "tokenizer.model"
	vocabFile   = "vocab.json"
	configFile  = "tokenizer_config.json"
	addedFile   = "added_tokens.json"
	specialFile = "special_tokens_map.json"
)

// combined is what all files of a checkpoint say about its tokenizer together. The order in which
// they override each other is that of transformers 5 (_from_pretrained in
// tokenization_utils_base.py, and TokenizersBackend in tokenization_utils_tokenizers.py).
type combined struct {
	*Folder
	config settings // tokenizer_config.json
	model  settings // config.json
	class  string   // see chooseClass

	source string         // the file that the vocabulary comes from
	pieces *spmModel      // its content, if it is tokenizer.model
	json   *tokenizerJSON // its content or equivalent, with the added tokens of all files
	spec   *tokenizerSpec // how text is encoded

	names     map[string]string // the texts of special tokens by their keys, such as bos_token
	ends      ends              // what is put around a text
	templates templates

	patternCorrected bool  // see correctTekkenPattern
	unusable         error // see [Vocabulary.Check]
	warnings         []string
}

// combine reads all files of the tokenizer.
func (t *Folder) combine() (*combined, error) {
	c := &combined{Folder: t}
	steps := []func() error{
		c.readSettings, c.readSource, c.readTemplates, c.addTokens, c.correctTekkenPattern, c.readEnds,
		c.removeTokensWithoutRows, c.makeSpec,
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return nil, err
		}
	}
	return c, nil
}

func (c *combined) warn(format string, args ...any) {
	c.warnings = append(c.warnings, fmt.Sprintf(format, args...))
}

// inFile names the file that an error is about. It returns nil if err is nil.
func inFile(name string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", name, err)
}

func (c *combined) inSource(err error) error { return inFile(c.source, err) }

func (c *combined) readSettings() (err error) {
	if err := json.Unmarshal(c.Model, &c.model); err != nil && c.Model != nil {
		return inFile("config.json", fault.Malformed("%v", err))
	}
	c.config, err = c.settings(configFile)
	c.class = c.chooseClass()
	if split, _ := c.config.flag("split_special_tokens"); split {
		c.warn("split_special_tokens in %s is ignored, because chat templates need their special tokens and GGUF "+
			"has no such setting: transformers reads those tokens as ordinary text unless you remove it", configFile)
	}
	return err
}

// readSource reads the file that holds the vocabulary.
func (c *combined) readSource() (err error) {
	readers := []struct {
		file string
		read func(data []byte) (*tokenizerJSON, error)
	}{{jsonFile, readJSON}, {piecesFile, c.readPieces}, {vocabFile, c.readVocab}, {TekkenFile, readTekken}}
	for _, r := range readers {
		if data, ok := c.Files[r.file]; ok {
			c.source = r.file
			c.json, err = r.read(data)
			return c.inSource(err)
		}
	}
	return errors.New("the directory has no tokenizer.json, tokenizer.model, vocab.json or tekken.json: download " +
		"the tokenizer's files too, or copy them from the model that this one was made from")
}

func readJSON(data []byte) (*tokenizerJSON, error) {
	j := new(tokenizerJSON)
	if err := json.Unmarshal(data, j); err != nil {
		return nil, fault.Malformed("%v", err)
	}
	return j, nil
}

// readPieces returns the tokens of a tokenizer.model. Its merges follow from scores, which a
// tokenizer.json cannot hold, so [combined.tokenizer] adds them.
func (c *combined) readPieces(data []byte) (*tokenizerJSON, error) {
	m, err := parseSentencePiece(data)
	if err != nil {
		return nil, err
	}
	if len(m.pieces) > c.Rows {
		return nil, fault.Malformed("it has %d pieces and the embedding %d rows", len(m.pieces), c.Rows)
	}
	c.pieces = m
	j := new(tokenizerJSON)
	j.Model.Vocab, j.Model.ByteFallback, j.Model.FuseUnk = map[string]int64{}, true, true
	for id, t := range m.vocabulary().Tokens {
		j.Model.Vocab[t.Text] = int64(id)
		if t.Type.matched() {
			j.Added = append(j.Added, addedJSON{ID: int64(id), Content: t.Text, Special: t.Type != TokenUserDefined})
		}
		if id == m.unk {
			j.Model.Unk = t.Text
		}
	}
	return j, nil
}

func (c *combined) makeSpec() (err error) {
	if c.spec, err = c.json.spec(); err != nil {
		return c.inSource(err)
	}
	if c.pieces != nil {
		c.spec.normal = spmNormalizer(c.pieces.prefix)
	}
	c.applySpacePrefix()
	return nil
}

// tokenizer returns the tokenizer, or an error if it is damaged.
func (c *combined) tokenizer() (*Tokenizer, error) {
	if c.pieces != nil {
		var err error
		if c.spec.merges, c.spec.ranks, err = c.pieces.vocabulary().scoreMerges(); err != nil {
			return nil, c.inSource(err)
		}
	}
	tok, err := c.spec.build()
	if err == nil {
		err = tok.checkSpaces()
	}
	if err != nil {
		return nil, c.inSource(err)
	}
	return tok, nil
}

// listTokens names some tokens in a message: the first three, and how many more there are.
func listTokens(texts []string) string {
	const most = 3
	var quoted []string
	for _, text := range texts[:min(len(texts), most)] {
		quoted = append(quoted, fmt.Sprintf("%q", text))
	}
	list := strings.Join(quoted, ", ")
	if len(texts) > most {
		list += fmt.Sprintf(" and %d more", len(texts)-most)
	}
	return list
}
