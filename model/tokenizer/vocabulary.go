package tokenizer

import (
	"fmt"
	"unicode/utf8"

	"github.com/paretopress/paretopress/internal/fault"
)

// Kinds of vocabularies.
const (
	BPE           = "bpe" // byte-level BPE, tokenizer.ggml.model "gpt2"
	SentencePiece = "spm" // SentencePiece's BPE, tokenizer.ggml.model "llama"
	// Gemma4 is SentencePiece's BPE with a list of merges instead of scores, tokenizer.ggml.model
	// "gemma4".
	Gemma4 = "gemma4"
)

// TokenType is the purpose of a token, with ggml's numbers.
type TokenType int32

// The types of tokens.
const (
	TokenNormal      TokenType = 1
	TokenUnknown     TokenType = 2
	TokenControl     TokenType = 3 // matched in the text itself; decodes to nothing
	TokenUserDefined TokenType = 4 // matched in the text itself
	TokenUnused      TokenType = 5 // pads the vocabulary to the rows of the embedding
	TokenByte        TokenType = 6 // byte token of SentencePiece: <0x00> to <0xFF>
)

// matched reports whether tokens of the type are matched in the text itself.
func (t TokenType) matched() bool {
	return t == TokenUnknown || t == TokenControl || t == TokenUserDefined
}

// merges reports whether SentencePiece merges tokens of the type.
func (t TokenType) merges() bool { return !t.matched() && t != TokenByte }

// Vocabulary is the tokenizer of a model with the content of GGUF metadata, whatever file it was
// read from. Its slices and maps must not be changed. If [Vocabulary.CheckGGUF] returns an error,
// it describes the tokens and the templates, but not how text is encoded.
type Vocabulary struct {
	Kind string // BPE, SentencePiece or Gemma4
	// Pre is llama.cpp's name of the pre-tokenizer: "smollm", "llama-bpe", "qwen2", …; "default"
	// for SentencePiece and Gemma4.
	Pre    string
	Tokens []Token // one for each row of the embedding
	// Merges are the merges of byte-level BPE and Gemma4, "left right", in order. SentencePiece has
	// scores instead.
	Merges []string

	BOS, EOS, Unknown, Pad int  // token numbers; -1: none
	Mask                   int  // for Gemma4: a token number; -1: none
	AddBOS, AddEOS         bool // whether runtimes put BOS before a text, EOS after it
	AddSpacePrefix         bool // for SentencePiece: put a space before a text
	NFC                    bool // for byte-level BPE: texts are first brought to normalization form C

	ChatTemplate  string            // Jinja; empty: none
	ChatTemplates map[string]string // additional named templates, such as tool_use; nil: none

	beyond   error // see CheckGGUF
	unusable error // see Check
	phi3     bool  // see phi3Name
}

// Check returns an error if no runtime could generate text with the tokenizer and its model, because
// the embedding has no row for the token that begins or ends a text. Such a model can still be
// evaluated on plain text.
func (v *Vocabulary) Check() error { return v.unusable }

// CheckGGUF returns an error if GGUF cannot express how the tokenizer encodes text. It then can
// become neither a GGUF file nor, by [Vocabulary.Tokenizer] and [Vocabulary.TokenizerJSON], another
// tokenizer; the tokenizer read from its own files still works.
func (v *Vocabulary) CheckGGUF() error { return v.beyond }

// Token is a token.
type Token struct {
	// Text is the text as stored in GGUF: in the byte alphabet for byte-level BPE, with ▁ for a
	// space for the other kinds. Tokens that are matched in the text have their literal text.
	Text  string
	Type  TokenType
	Score float32 // for SentencePiece: pairs merge in the order of their results' scores
}

// newVocabulary returns a vocabulary without special tokens.
func newVocabulary(kind string) *Vocabulary {
	return &Vocabulary{Kind: kind, Pre: "default", BOS: -1, EOS: -1, Unknown: -1, Pad: -1, Mask: -1}
}

// complete pads the tokens to one for each row of the embedding, and checks that their texts are
// distinct.
func (v *Vocabulary) complete(rows int) error {
	if len(v.Tokens) > rows {
		return fault.Malformed("the tokenizer has %d tokens and the embedding %d rows", len(v.Tokens), rows)
	}
	for id := len(v.Tokens); id < rows; id++ {
		pad := padToken(id)
		if v.Kind == BPE {
			pad.Score = 0 // like all tokens of byte-level BPE
		}
		v.Tokens = append(v.Tokens, pad)
	}
	seen := make(map[string]int, rows)
	for id, t := range v.Tokens {
		if !utf8.ValidString(t.Text) {
			return fault.Malformed("token %d, %q, is not UTF-8", id, t.Text)
		}
		if t.Text == "" {
			continue // runtimes generate a name
		}
		if other, ok := seen[t.Text]; ok {
			return fault.Malformed("tokens %d and %d are both %q", other, id, t.Text)
		}
		seen[t.Text] = id
	}
	for _, id := range []*int{&v.BOS, &v.EOS, &v.Unknown, &v.Pad, &v.Mask} {
		if *id >= rows {
			*id = -1
		}
	}
	v.AddBOS, v.AddEOS = v.AddBOS && v.BOS >= 0, v.AddEOS && v.EOS >= 0
	return nil
}

// padToken returns the placeholder for a missing token.
func padToken(id int) Token {
	return Token{Text: fmt.Sprintf("[PAD%d]", id), Type: TokenUnused, Score: -10000}
}

// Tokenizer returns the tokenizer of the vocabulary.
func (v *Vocabulary) Tokenizer() (*Tokenizer, error) {
	if v.beyond != nil {
		return nil, v.beyond
	}
	s := &tokenizerSpec{vocab: make(map[string]int32, len(v.Tokens)), tokens: make([]string, len(v.Tokens))}
	for id, t := range v.Tokens {
		s.tokens[id] = t.Text
		s.vocab[t.Text] = int32(id)
		if t.Type.matched() {
			s.added = append(s.added, addedSpec{text: t.Text, addedToken: addedToken{id: int32(id), rstrip: v.stripsAfter(t)}})
		}
	}
	if v.Kind != BPE {
		s.chars, s.fallback, s.fuse, s.normal = true, true, true, spmNormalizer(v.AddSpacePrefix)
		if v.Unknown >= 0 && v.Unknown < len(v.Tokens) {
			s.unk = v.Tokens[v.Unknown].Text
		}
	} else {
		pre := ggufPre[v.Pre]
		s.stages, s.whole = pre.stages(), pre.whole
		if v.NFC {
			s.normal = normalizer{{nfc: true}}
		}
	}
	var err error
	if s.merges, s.ranks, err = v.pairs(); err != nil {
		return nil, err
	}
	return s.build()
}

// pairs returns the pairs of tokens that merge, in order. They have ranks only if they follow from
// scores, where several may share one.
func (v *Vocabulary) pairs() (pairs [][2]string, ranks []int32, err error) {
	if v.Kind == SentencePiece {
		return v.scoreMerges()
	}
	pairs = make([][2]string, len(v.Merges))
	for i, m := range v.Merges {
		pair, ok := splitMerge(m)
		if !ok {
			return nil, nil, fault.Malformed("merge %d, %q, is not two tokens with a space between", i, m)
		}
		pairs[i] = pair
	}
	return pairs, nil, nil
}
