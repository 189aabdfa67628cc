package modeltest

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Alphabets has the letters of the words of [Multilingual], by language.
var Alphabets = map[string]string{"en": "aeinrsté", "ru": "авеинорс", "zh": "一人大中国的是不"}

// Words returns n random words of an alphabet, each after a space.
func Words(rng *rand.Rand, alphabet string, n int) string {
	var text []rune
	letters := []rune(alphabet)
	for range n {
		text = append(text, ' ')
		for range 1 + rng.IntN(5) {
			text = append(text, letters[rng.IntN(len(letters))])
		}
	}
	return string(text)
}

// Multilingual returns the checkpoint of a tiny Llama with a separate output layer and a chat
// template. Its tokens mix the [Alphabets], and its special tokens come last. The tokenizer is
// byte-level BPE or, with sentencePiece, BPE of characters with byte fallback.
func Multilingual(tb testing.TB, sentencePiece bool) string {
	tb.Helper()
	file, tokens := multilingualTokenizer(tb, sentencePiece)
	m := Model{
		Arch: "llama", Layers: 1, Hidden: 32, Heads: 4, KVHeads: 2, HeadDim: 8, FFN: 64, NormEps: 1e-5, Theta: 10000,
		Vocab: tokens + 3, Positions: 128, BF16: true,
		Config: map[string]any{"bos_token_id": tokens - 2, "eos_token_id": tokens - 1},
	}
	m.Fill()
	dir := tb.TempDir()
	m.Write(tb, dir)
	for name, content := range map[string]string{
		"tokenizer.json":         string(file),
		"generation_config.json": fmt.Sprintf(`{"eos_token_id": [%d], "suppress_tokens": [%d]}`, tokens-1, tokens-3),
		"chat_template.jinja":    `{% for m in messages %}<|begin|>{{ m.content }}<|im_end|>{% endfor %}`,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644); err != nil {
			tb.Fatal(err)
		}
	}
	return dir
}

// multilingualTokenizer returns a tokenizer.json and its number of tokens.
func multilingualTokenizer(tb testing.TB, sentencePiece bool) ([]byte, int) {
	type object = map[string]any
	var file object
	if err := json.Unmarshal(ByteTokenizer(), &file); err != nil {
		tb.Fatal(err)
	}
	tokens := make([]string, 256)
	for text, id := range file["model"].(object)["vocab"].(object) {
		tokens[int(id.(float64))] = text
	}
	symbols := func(word string) (list []string) {
		for _, b := range []byte(word) {
			list = append(list, tokens[b])
		}
		return list
	}
	if sentencePiece {
		for b := range 256 {
			tokens[b] = fmt.Sprintf("<0x%02X>", b)
		}
		symbols = func(word string) []string { return strings.Split(strings.ReplaceAll(word, " ", "▁"), "") }
		file["normalizer"] = object{"type": "Replace", "pattern": object{"String": " "}, "content": "▁"}
		file["pre_tokenizer"], file["decoder"] = nil, object{"type": "ByteFallback"}
	}
	ids, merges := growVocabulary(tokens, symbols)
	file["model"] = object{"type": "BPE", "vocab": ids, "merges": merges, "byte_fallback": sentencePiece}
	var added []object
	for i, text := range []string{"<|begin|>", "<|im_end|>"} {
		added = append(added, object{"id": len(ids) + i, "content": text, "special": true})
	}
	file["added_tokens"] = added
	data, err := json.Marshal(file)
	if err != nil {
		tb.Fatal(err)
	}
	return data, len(ids) + len(added)
}

// growVocabulary adds the beginnings of random words to some tokens. Every way of joining two
// tokens into a third is a merge, as in SentencePiece.
func growVocabulary(tokens []string, symbols func(word string) []string) (ids map[string]int, merges [][2]string) {
	ids = map[string]int{}
	for id, token := range tokens {
		ids[token] = id
	}
	rng := rand.New(rand.NewPCG(7, 7))
	for i := 0; len(tokens) < 900; i++ {
		word := Words(rng, Alphabets[[]string{"en", "ru", "zh"}[i%3]], 1)
		beginning := ""
		for _, symbol := range symbols(word[i%2:]) {
			beginning += symbol
			for _, token := range []string{symbol, beginning} {
				if _, known := ids[token]; !known {
					ids[token] = len(tokens)
					tokens = append(tokens, token)
				}
			}
		}
	}
	for _, token := range tokens[256:] {
		for at := range token {
			if ids[token[:at]] > 0 && ids[token[at:]] > 0 {
				merges = append(merges, [2]string{token[:at], token[at:]})
			}
		}
	}
	return ids, merges
}
