package taskmodel

import (
	"slices"
	"strings"

	"github.com/paretopress/paretopress/model/tokenizer"
)

// encoder turns samples into tokens of a task's vocabulary.
type encoder struct {
	format    *format
	tokenizer *tokenizer.Tokenizer
	tokens    []tokenizer.Token
	ids       map[string]int32 // the tokens that runtimes print, by the bytes that they stand for
	start     int32
	end       int32
}

func newEncoder(v *tokenizer.Vocabulary, f *format) (*encoder, error) {
	t, err := v.Tokenizer()
	if err != nil {
		return nil, err
	}
	e := &encoder{f, t, v.Tokens, map[string]int32{}, int32(v.BOS), int32(v.EOS)}
	for id, token := range v.Tokens {
		text := e.decode(int32(id))
		_, taken := e.ids[text]
		if printed(token) && (!taken || token.Type != tokenizer.TokenByte) {
			e.ids[text] = int32(id)
		}
	}
	return e, nil
}

// printed reports whether runtimes put a token's text into an answer.
func printed(t tokenizer.Token) bool {
	return t.Type == tokenizer.TokenNormal || t.Type == tokenizer.TokenUserDefined || t.Type == tokenizer.TokenByte
}

func (e *encoder) decode(ids ...int32) string { return string(e.tokenizer.Decode(ids)) }

// sequence returns the tokens of the prompt and the answer, and how many belong to the prompt.
func (e *encoder) sequence(s sample) (tokens []int32, prompt int) {
	tokens = append([]int32{e.start}, e.tokenizer.Encode([]byte(s.prompt+separator))...)
	prompt = len(tokens)
	for _, p := range e.format.pieces(s) {
		tokens = append(tokens, e.piece(p)...)
	}
	return append(tokens, e.end), prompt
}

func (e *encoder) piece(p piece) []int32 {
	if id, ok := e.ids[p.text]; ok && p.kind == phrase {
		return []int32{id}
	}
	if p.kind != unspaced {
		return e.exactly(p.text)
	}
	spaced := e.exactly(" " + p.text)
	twin := strings.TrimPrefix(e.decode(spaced[0]), " ")
	return append(e.piece(piece{twin, phrase}), spaced[1:]...)
}

// exactly returns tokens that decode to the text. It falls back to single bytes if the tokenizer
// would normalize the text, or find special tokens in it.
func (e *encoder) exactly(text string) []int32 {
	ids := e.tokenizer.Encode([]byte(text))
	hidden := slices.ContainsFunc(ids, func(id int32) bool { return !printed(e.tokens[id]) })
	if !hidden && e.decode(ids...) == text {
		return ids
	}
	ids = make([]int32, len(text))
	for i := range ids {
		ids[i] = e.ids[text[i:i+1]]
	}
	return ids
}
