package tokenfuzz

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
)

type object = map[string]any

// fragments are the pieces of all texts. Pre-tokenizers and normalizers disagree about them.
var fragments = []string{
	"the", "light", "rays", "It's", "DON'T", "we'll", "McAdam", "1704", "12345", "3.14", "7", "naïve", "cafe\u0301", "café",
	"हिन्दी", "数据", "模型", "свет", "😀", "(", ")", ",", ".", "!?", "/", "_", "<", "|>", "x",
}

var separators = []string{" ", " ", " ", " ", "", "", "\n", "\n\n", "  ", "   ", "\t", " \n", "\r\n"}

func pick[T any](rng *rand.Rand, from ...T) T { return from[rng.IntN(len(from))] }

// randomText returns n fragments and own words, with separators between them.
func randomText(rng *rand.Rand, n int, own []string) string {
	var text strings.Builder
	for i := range n {
		if i > 0 {
			text.WriteString(pick(rng, separators...))
		}
		if len(own) > 0 && rng.IntN(3) == 0 {
			text.WriteString(pick(rng, own...))
		} else {
			text.WriteString(pick(rng, fragments...))
		}
	}
	return text.String()
}

// vocabulary is a small BPE vocabulary.
type vocabulary struct {
	tokens []string
	merges [][2]string
}

// grow adds tokens by merging random neighbours in a text of symbols. Unlike a real vocabulary, it
// merges across the boundaries of words, so that a wrong pre-tokenizer changes the tokens.
func (v *vocabulary) grow(rng *rand.Rand, text []string, allowed func(token string) bool) {
	for range 260 {
		at := rng.IntN(len(text) - 1)
		left, right := text[at], text[at+1]
		if len(left+right) > 14 || !allowed(left+right) || slices.Contains(v.tokens, left+right) {
			continue
		}
		v.tokens, v.merges = append(v.tokens, left+right), append(v.merges, [2]string{left, right})
		merged := text[:0]
		for i := 0; i < len(text); i++ {
			if i+1 < len(text) && text[i] == left && text[i+1] == right {
				merged = append(merged, left+right)
				i++
			} else {
				merged = append(merged, text[i])
			}
		}
		text = merged
	}
}

// byteLetters has GPT-2's printable character for each byte.
var byteLetters = func() (letters []string) {
	other := rune(256)
	for b := range rune(256) {
		if b <= ' ' || b >= 0x7f && b <= 0xa0 || b == 0xad {
			b = other
			other++
		}
		letters = append(letters, string(b))
	}
	return letters
}()

// byteVocabulary returns a vocabulary of byte-level BPE that begins with the given tokens.
func byteVocabulary(rng *rand.Rand, first []string) *vocabulary {
	v := &vocabulary{tokens: slices.Concat(first, byteLetters)}
	var text []string
	for _, b := range []byte(randomText(rng, 300, nil)) {
		text = append(text, byteLetters[b])
	}
	v.grow(rng, text, func(string) bool { return true })
	return v
}

// pieceVocabulary returns a vocabulary of SentencePiece's kind that begins with the given tokens.
func pieceVocabulary(rng *rand.Rand, first []string) *vocabulary {
	v := &vocabulary{tokens: slices.Clone(first)}
	for b := range 256 {
		v.tokens = append(v.tokens, fmt.Sprintf("<0x%02X>", b))
	}
	const onlyBytes = "\n\r\t😀模"
	text := strings.Split(strings.ReplaceAll(randomText(rng, 300, nil), " ", "▁"), "")
	chars := slices.Compact(slices.Sorted(slices.Values(text)))
	v.grow(rng, text, func(token string) bool {
		return !strings.ContainsAny(token, onlyBytes) && strings.LastIndex(token, "▁") <= 0
	})
	v.tokens = append(v.tokens, slices.DeleteFunc(chars, func(c string) bool { return strings.Contains(onlyBytes, c) })...)

	// SentencePiece merges any two pieces that make a piece.
	ids := v.ids()
	v.merges = nil
	for _, token := range v.tokens[len(first)+256:] {
		var pairs [][2]string
		for cut := range token {
			_, hasLeft := ids[token[:cut]]
			if _, hasRight := ids[token[cut:]]; hasLeft && hasRight {
				pairs = append(pairs, [2]string{token[:cut], token[cut:]})
			}
		}
		slices.SortFunc(pairs, func(a, b [2]string) int { return cmp.Compare(len(b[0]), len(a[0])) })
		v.merges = append(v.merges, pairs...)
	}
	return v
}

func (v *vocabulary) ids() map[string]int {
	ids := map[string]int{}
	for id, token := range v.tokens {
		ids[token] = id
	}
	return ids
}

// mergeLines returns each merge as two tokens with a space between them.
func (v *vocabulary) mergeLines() (lines []string) {
	for _, m := range v.merges {
		lines = append(lines, m[0]+" "+m[1])
	}
	return lines
}

// sentencePiece returns a tokenizer.model whose first pieces, up to the bytes, are special. roles has
// the ids of the unknown token, BOS and EOS.
func (v *vocabulary) sentencePiece(prefix bool, roles [3]int) (file []byte) {
	number := func(b []byte, field protowire.Number, n int) []byte {
		return protowire.AppendVarint(protowire.AppendTag(b, field, protowire.VarintType), uint64(n))
	}
	bytes := func(b []byte, field protowire.Number, value []byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(b, field, protowire.BytesType), value)
	}
	firstByte := slices.Index(v.tokens, "<0x00>")
	for id, token := range v.tokens {
		kind, score := 1, float32(min(0, firstByte+256-id))
		switch {
		case id == roles[0]:
			kind = 2
		case id < firstByte:
			kind = 3
		case id < firstByte+256:
			kind = 6
		}
		piece := protowire.AppendTag(bytes(nil, 1, []byte(token)), 2, protowire.Fixed32Type)
		file = bytes(file, 1, number(protowire.AppendFixed32(piece, math.Float32bits(score)), 3, kind))
	}
	trainer := number(number(nil, 3, 2), 35, 1) // BPE with byte fallback
	for i, id := range roles {
		trainer = bytes(number(trainer, protowire.Number(40+i), id), protowire.Number(45+i), []byte(v.tokens[id]))
	}
	dummyPrefix := 0
	if prefix {
		dummyPrefix = 1
	}
	return bytes(bytes(file, 2, trainer), 3, number(number(nil, 3, dummyPrefix), 4, 0))
}

// tekken returns a tekken.json whose first tokens, up to the bytes, are special. Older files do not
// list those.
func (v *vocabulary) tekken(listSpecial bool) object {
	count := slices.Index(v.tokens, byteLetters[0])
	var special, tokens []object
	for id, token := range v.tokens[:count] {
		special = append(special, object{"rank": id, "token_str": token, "is_control": true})
	}
	// The last token lies beyond the size of the vocabulary, and must be ignored.
	for rank, token := range append(slices.Clone(v.tokens[count:]), "lightĠlightĠlight") {
		var raw []byte
		for _, letter := range token {
			raw = append(raw, byte(slices.Index(byteLetters, string(letter))))
		}
		tokens = append(tokens, object{"rank": rank, "token_bytes": base64.StdEncoding.EncodeToString(raw)})
	}
	file := object{"vocab": tokens, "config": object{
		"pattern": patternTekken, "default_vocab_size": len(v.tokens), "default_num_special_tokens": count, "version": "v7",
	}}
	if listSpecial {
		file["special_tokens"] = special
	}
	return file
}
