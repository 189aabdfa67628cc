package taskmodel

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/vocab"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/tokenizer"
)

const (
	// newToken is the source id of a token that the source model lacks. Such tokens come last.
	newToken = math.MaxInt32
	// newScore makes SentencePiece merge new tokens only after all others.
	newScore = -2e9
)

// entry is a token of a task's vocabulary, with the origin of its embedding.
type entry struct {
	tokenizer.Token
	source int     // its id in the source model, or newToken
	like   []int32 // A new token's row is the mean of the rows of these source tokens.
	twin   bool
}

// builder collects the tokens of a task's vocabulary.
type builder struct {
	source    *tokenizer.Vocabulary
	tokenizer *tokenizer.Tokenizer // of the source, but it puts no space before a text
	selection *vocab.Selection
	entries   map[string]entry // by Token.Text
	twins     bool             // Each word that is kept gets a twin.

	start, end, unknown string // the texts of special tokens
}

// newBuilder returns a vocabulary that has only the special tokens.
func newBuilder(ck *model.Checkpoint) (b *builder, err error) {
	b = &builder{entries: map[string]entry{}}
	if b.selection, err = vocab.NewSelection(ck); err != nil {
		return nil, err
	}
	b.source, _ = ck.Vocabulary() // NewSelection has read it.
	unprefixed := *b.source
	unprefixed.AddSpacePrefix = false
	if b.tokenizer, err = unprefixed.Tokenizer(); err != nil {
		return nil, err
	}
	if b.source.Kind != tokenizer.BPE { // Without one, llama.cpp would assume that it is token 0.
		b.unknown = b.special(b.source.Unknown, "<unk>")
	}
	b.end = b.special(b.source.EOS, "<|endoftext|>")
	b.start = b.special(usualStart(b.source), "<|request|>")
	b.special(-1, separator)
	return b, nil
}

// usualStart returns the BOS token if the model's inputs begin with it, and otherwise -1. Many models
// name a BOS token that they have never seen in the first position. After it, Granite 4.0 forms no
// attention sink (Sun et al., arXiv 2402.17762), and cannot learn the task.
func usualStart(v *tokenizer.Vocabulary) int {
	if v.BOS < 0 || v.AddBOS || strings.Contains(v.ChatTemplate, "bos_token") {
		return v.BOS
	}
	if v.BOS != v.EOS && strings.Contains(v.ChatTemplate, v.Tokens[v.BOS].Text) {
		return v.BOS
	}
	return -1
}

func (b *builder) encode(text string) []int32 { return b.tokenizer.Encode([]byte(text)) }

func controlToken(text string) tokenizer.Token {
	return tokenizer.Token{Text: text, Type: tokenizer.TokenControl}
}

// special keeps a special token of the source and returns its text. If the source has no such
// token, a new one with the given name starts out as a line break.
func (b *builder) special(id int, name string) string {
	if id < 0 || len(b.selection.Texts[id]) < len("<s>") { // Some settings name an ordinary byte.
		b.addNew(entry{Token: controlToken(name), like: b.encode("\n")})
		return name
	}
	name = b.source.Tokens[id].Text
	b.entries[name] = entry{Token: controlToken(name), source: id}
	return name
}

// keep adds a token of the source, the tokens that it is merged from, and their twins.
func (b *builder) keep(id int) {
	for _, id := range b.selection.Add(id) {
		token := b.source.Tokens[id]
		if !printed(token) || b.entries[token.Text].Type == tokenizer.TokenControl {
			continue
		}
		b.entries[token.Text] = entry{Token: token, source: id}
		word, spaced := strings.CutPrefix(b.selection.Texts[id], " ")
		if b.twins && spaced && strings.ContainsFunc(word, alphanumeric) {
			b.addNew(entry{Token: b.normalToken(word), like: []int32{int32(id)}, twin: true})
		}
	}
}

func (b *builder) normalToken(text string) tokenizer.Token {
	return tokenizer.Token{Text: b.source.Spell(text), Type: tokenizer.TokenNormal, Score: newScore}
}

// addNew adds a new token unless its text is taken.
func (b *builder) addNew(e entry) {
	if _, taken := b.entries[e.Text]; !taken {
		e.source = newToken
		b.entries[e.Text] = e
	}
}

// addBytes makes every text encodable. Some byte-level vocabularies lack a few control characters.
func (b *builder) addBytes() {
	for id, text := range b.selection.Texts {
		if len(text) == 1 {
			b.keep(id)
		}
	}
	for c := 0; c < 256 && b.source.Kind == tokenizer.BPE; c++ {
		b.addNew(entry{Token: b.normalToken(string([]byte{byte(c)})), like: b.encode("?")})
	}
}

// addPhrase adds a token whose embedding starts from the words in meaning.
func (b *builder) addPhrase(text, meaning string) {
	like := slices.DeleteFunc(b.encode(meaning), func(id int32) bool {
		return !strings.ContainsFunc(b.selection.Texts[id], alphanumeric)
	})
	if len(like) == 0 {
		like = b.encode(text)
	}
	b.addNew(entry{Token: b.normalToken(text), like: like})
	if b.source.Kind != tokenizer.SentencePiece {
		return
	}
	for _, r := range text { // Unlike our tokenizer, llama.cpp also merges characters without a token.
		b.addNew(entry{Token: b.normalToken(string(r)), like: b.encode(string(r))})
	}
}

// fillUp adds the source's first tokens, which are its most common, until the size suits the fast
// kernels of llama.cpp.
func (b *builder) fillUp() {
	b.twins = false // Tokens that come in pairs could miss the size.
	for id, text := range b.selection.Texts {
		if len(b.entries)%vocab.RowMultiple == 0 {
			return
		}
		if b.source.Tokens[id].Type == tokenizer.TokenNormal && text != "" && text[0] != '<' {
			b.keep(id)
		}
	}
}

// finish returns the vocabulary, and its entries in the same order.
func (b *builder) finish() (*tokenizer.Vocabulary, []entry) {
	entries := slices.SortedFunc(maps.Values(b.entries), func(x, y entry) int {
		return cmp.Or(x.source-y.source, cmp.Compare(x.Text, y.Text))
	})
	id := func(text string) int { return slices.IndexFunc(entries, func(e entry) bool { return e.Text == text }) }
	v := &tokenizer.Vocabulary{
		Kind: b.source.Kind, Pre: b.source.Pre, NFC: b.source.NFC,
		BOS: id(b.start), EOS: id(b.end), Unknown: id(b.unknown), Pad: -1, Mask: -1,
	}
	for _, e := range entries {
		v.Tokens = append(v.Tokens, e.Token)
	}
	for _, merge := range b.source.Merges {
		left, right, _ := strings.Cut(merge, " ")
		if b.kept(left) && b.kept(right) && b.kept(left+right) {
			v.Merges = append(v.Merges, merge)
		}
	}
	return v, entries
}

// kept reports whether the vocabulary has the source's token with this text.
func (b *builder) kept(text string) bool {
	e, ok := b.entries[text]
	return ok && e.source != newToken
}

// twinPairs returns the source ids of the words that are kept both with and without a space.
func (b *builder) twinPairs(entries []entry) (spaced, bare []int32) {
	for _, e := range entries {
		word, hasSpace := strings.CutPrefix(e.Text, b.source.Spell(" "))
		if hasSpace && len(word) > 2 && b.kept(e.Text) && b.kept(word) {
			spaced = append(spaced, int32(e.source))
			bare = append(bare, int32(b.entries[word].source))
		}
	}
	return spaced, bare
}
