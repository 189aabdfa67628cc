package tokenizer

import "strings"

// EncodeWord returns the tokens of a piece of text by applying only the merges. Unlike
// [Tokenizer.Encode], it adds no leading space, and the piece may begin or end within a character.
func (t *Tokenizer) EncodeWord(piece []byte) []int32 {
	word := string(piece)
	if t.bpe.chars {
		word = strings.ReplaceAll(word, " ", spmSpace)
	}
	return t.bpe.encode(nil, word, new(merger))
}

// Spell returns the [Token.Text] of a normal token that decodes to the given bytes.
func (v *Vocabulary) Spell(text string) string {
	if v.Kind != BPE {
		return strings.ReplaceAll(text, " ", spmSpace)
	}
	runes := make([]rune, len(text))
	for i := range runes {
		runes[i] = byteRune[text[i]]
	}
	return string(runes)
}
