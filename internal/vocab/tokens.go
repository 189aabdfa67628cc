package vocab

import (
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/tokenizer"
)

// Texts returns the bytes that each token of a model stands for. Padding has none.
func Texts(ck *model.Checkpoint) ([]string, error) {
	v, err := ck.Vocabulary()
	if err != nil {
		return nil, err
	}
	t, err := ck.Tokenizer()
	if err != nil {
		return nil, err
	}
	texts := make([]string, len(v.Tokens))
	for id, token := range v.Tokens {
		if !isPadding(token) {
			texts[id] = string(t.Decode([]int32{int32(id)}))
		}
	}
	return texts, nil
}

var (
	paddingName = regexp.MustCompile(`^\[PAD\d+\]$`)
	// markerName matches tokens that runtimes may look up by name, whatever type a file gives them.
	markerName = regexp.MustCompile(`^<.+>$|^\[[A-Z_/]+\]$`)
)

func isPadding(t tokenizer.Token) bool { return t.Text == "" || paddingName.MatchString(t.Text) }

// spelling returns a token's text in a form that is the same in all file formats.
func spelling(t tokenizer.Token) string {
	if isPadding(t) {
		return ""
	}
	return strings.ReplaceAll(t.Text, " ", "▁")
}

const (
	// fixedTokens is the number of tokens that keep their ids, because file formats and runtimes
	// have default ids among them.
	fixedTokens = 16
	// RowMultiple divides the size of a pruned vocabulary. The fast kernels of llama.cpp and vLLM
	// need whole tiles of rows.
	RowMultiple = 64
	// graniteRows is a size at which llama.cpp's converter takes a Llama for Granite, and drops its BOS.
	graniteRows = 49152
)

// toolCall has the words that a model writes in tool calls, even if its template does not.
const toolCall = `[{"type": "function", "id": null, "name": true, "arguments": {"parameters": false}}] ` +
	"system user assistant tool json"

// Complete returns the wanted tokens of a model together with all that must stay: special tokens,
// added tokens other than ordinary words, single bytes, the words of chat templates, the tokens in
// its settings, and all tokens that any of these are merged from. It returns an error if the model
// cannot be pruned safely.
func Complete(ck *model.Checkpoint, wanted func(id int) bool) (Kept, error) {
	s, err := NewSelection(ck)
	if err != nil {
		return nil, err
	}
	v, _ := ck.Vocabulary() // NewSelection has read it.
	texts := s.Texts
	templates, named := templateText(v), namedTexts(ck, v)
	for id, token := range v.Tokens {
		switch {
		case s.named[id] || id < fixedTokens:
			s.Add(id)
		case isPadding(token):
		case addedWord(token) && named[token.Text]:
			s.Add(id)
		case token.Type != tokenizer.TokenNormal && !addedWord(token), len(texts[id]) == 1, wanted(id),
			markerName.MatchString(texts[id]), strings.Contains(templates, texts[id]):
			s.Add(id)
		}
	}
	s.fillUp(v)
	slices.Sort(s.kept)
	return s.kept, nil
}

// fallsBackToBytes reports whether a SentencePiece tokenizer encodes unknown characters as bytes.
func fallsBackToBytes(v *tokenizer.Vocabulary, t *tokenizer.Tokenizer) bool {
	bytes := 0
	for _, token := range v.Tokens {
		if token.Type == tokenizer.TokenByte {
			bytes++
		}
	}
	const unassigned = "\U000DFFF0"
	const usedByUTF8 = 243
	return bytes >= usedByUTF8 && strings.HasSuffix(string(t.Decode(t.Encode([]byte(unassigned)))), unassigned)
}

// templateText returns all text that a model's chat templates can put around messages.
func templateText(v *tokenizer.Vocabulary) string {
	sources := append(slices.Sorted(maps.Values(v.ChatTemplates)), v.ChatTemplate, toolCall)
	return strings.NewReplacer(`\n`, "\n", `\t`, "\t", `\"`, `"`, `\'`, "'").Replace(strings.Join(sources, "\n"))
}

// partsOf returns for each token the tokens that it can be merged from.
func partsOf(v *tokenizer.Vocabulary) [][]int {
	ids := make(map[string]int, len(v.Tokens))
	for id, t := range v.Tokens {
		if _, taken := ids[spelling(t)]; !taken || t.Type == tokenizer.TokenNormal {
			ids[spelling(t)] = id
		}
	}
	parts := make([][]int, len(v.Tokens))
	merge := func(left, right string) {
		var found []int
		for _, half := range []string{left, right} {
			if id, ok := ids[half]; ok {
				found = append(found, id)
			} else if utf8.RuneCountInString(half) > 1 { // llama.cpp also merges characters without a token.
				return
			}
		}
		if id, ok := ids[left+right]; ok {
			parts[id] = append(parts[id], found...)
		}
	}
	for _, pair := range v.Merges {
		left, right, _ := strings.Cut(pair, " ")
		merge(left, right)
	}
	if v.Kind != tokenizer.SentencePiece {
		return parts
	}
	for text := range ids { // SentencePiece merges any two neighbors that spell a token.
		for at := range text {
			if at > 0 {
				merge(text[:at], text[at:])
			}
		}
	}
	return parts
}

// Selection is a set of a model's tokens that contains all tokens that its members are merged from.
type Selection struct {
	Texts []string // the [Texts] of all tokens of the model

	named map[int]bool
	parts [][]int
	stays []bool
	kept  Kept
}

// NewSelection returns an empty selection, or an error if the model cannot be pruned safely.
func NewSelection(ck *model.Checkpoint) (*Selection, error) {
	texts, err := Texts(ck)
	if err != nil {
		return nil, err
	}
	v, _ := ck.Vocabulary() // Texts has read both.
	t, _ := ck.Tokenizer()
	if v.Kind != tokenizer.BPE && !fallsBackToBytes(v, t) {
		return nil, errors.New("its tokenizer has no byte fallback, so removed characters could not be encoded")
	}
	named, err := namedTokens(ck)
	if err != nil {
		return nil, err
	}
	return &Selection{Texts: texts, named: named, parts: partsOf(v), stays: make([]bool, len(texts))}, nil
}

// Add adds a token with its parts, and returns those of them that are new.
func (s *Selection) Add(id int) []int {
	if s.stays[id] {
		return nil
	}
	before := len(s.kept)
	s.stays[id] = true
	s.kept = append(s.kept, id)
	for _, part := range s.parts[id] {
		s.Add(part)
	}
	return s.kept[before:]
}

// fillUp adds the most frequent tokens until the size suits all runtimes. Padding would not do,
// since a row of zeros takes probability from real tokens. If all real tokens stay, so does the
// padding, and nothing is pruned.
func (s *Selection) fillUp(v *tokenizer.Vocabulary) {
	for id, token := range v.Tokens {
		if s.stays[id] || isPadding(token) {
			continue
		}
		if len(s.kept)%RowMultiple == 0 && len(s.kept) != graniteRows {
			return
		}
		if !slices.ContainsFunc(s.parts[id], func(part int) bool { return !s.stays[part] }) {
			s.Add(id)
		}
	}
	for id := range v.Tokens {
		s.Add(id)
	}
}
