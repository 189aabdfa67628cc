package pairing

import (
	"fmt"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/model/tokenizer"
)

// Different settings often split text alike: a pre-tokenizer has several names, and a checkpoint
// has merges where its GGUF file has scores. So two tokenizers are compared by what they do to
// samples.

// samples have the kinds of text on which pre-tokenizers and normalizers disagree. None begins with
// a space, because a checkpoint of SentencePiece's kind and its GGUF file differ there.
var samples = []string{
	"Hello", "Hello world", "The history of physics, from 1543 on: naïve theories fell.",
	"1234567 89 3.14159 2024-01-31 x86 100,000", "I'm sure they'LL say it's Bob'S, don't you?",
	"func main() {\n\treturn 42\n}\n", "a  b   c    d\t\te \n\n\n  f\r\ng  ", "end.\n\nNext!\n(one) \"two\" /three/\n",
	"camelCase HTTPServer snake_case .hidden $5 +1 a=b --flag <b>", "cafe\u0301 ＡＢ ﬁne ½ Ⅻ ²",
	"Привет, мир! Καλημέρα", "你好，世界。これはペンです。안녕하세요 123", "नमस्ते दुनिया مرحبا สวัสดี", "🙂👍🏽 a\u00a0b\u200bc",
}

// mostWords limits the number of the vocabulary's own tokens that serve as samples.
const mostWords = 20000

// compareSplitting names a difference in how the two tokenizers split text.
func (t tokenizers) compareSplitting(r *Report) {
	causes := t.causes()
	example := t.firstExample(samples)
	if example == "" && causes != nil {
		example = t.firstExample(t.words())
	}
	added := t.addedTokens()
	if example == "" {
		example = t.unrecognized(added)
	}
	switch {
	case example != "" && causes != nil:
		r.add(KindSplitting, "it splits text into other tokens, and has %s: %s", strings.Join(causes, " and "), example)
	case example != "":
		r.add(KindSplitting, "it splits text into other tokens: %s", example)
	case t.otherMerges():
		r.add(KindSplitting, "it has other merges, so it may split some words into other tokens")
	default:
		if example := t.firstExample(t.inContext(added)); example != "" {
			r.add(KindSpacing, "it splits the text beside added tokens differently: %s", example)
		} else if example := t.firstExample([]string{" Hello world"}); example != "" {
			r.add(KindSpacing, "it splits a text that begins with a space differently: %s", example)
		}
	}
}

// causes lists the settings that differ.
func (t tokenizers) causes() (causes []string) {
	a, b := t.original, t.file
	if a.Kind != b.Kind {
		return []string{fmt.Sprintf("a tokenizer of kind %s instead of %s", b.Kind, a.Kind)}
	}
	if a.Pre != b.Pre {
		causes = append(causes, fmt.Sprintf("the pre-tokenizer %q instead of %q", b.Pre, a.Pre))
	}
	if a.AddSpacePrefix != b.AddSpacePrefix {
		causes = append(causes, fmt.Sprintf("add_space_prefix set to %t", b.AddSpacePrefix))
	}
	if a.NFC != b.NFC {
		causes = append(causes, "another Unicode normalization")
	}
	if t.match.Kept == nil && !slices.Equal(a.Merges, b.Merges) {
		causes = append(causes, "other merges")
	}
	if a.Kind == tokenizer.SentencePiece && t.otherScores() {
		causes = append(causes, "other token scores")
	}
	return causes
}

// otherScores reports whether a normal token has different scores in the two models.
func (t tokenizers) otherScores() bool {
	for id, other := range t.match.original.other {
		token := t.original.Tokens[id]
		if other != none && token.Type == tokenizer.TokenNormal && token.Score != t.file.Tokens[other].Score {
			return true
		}
	}
	return false
}

// otherMerges reports whether two lists of merges differ although the models have the same tokens.
func (t tokenizers) otherMerges() bool {
	m := t.match
	sameTokens := m.renamed == nil && m.original.unpaired() == nil && m.file.unpaired() == nil
	return sameTokens && t.original.Kind == t.file.Kind && !slices.Equal(t.original.Merges, t.file.Merges)
}

// words returns the texts of normal tokens, alone and joined with their neighbors.
func (t tokenizers) words() (words []string) {
	decoder, _ := t.match.original.Tokenizer() // It has been read.
	step := int32(1 + len(t.original.Tokens)/mostWords)
	last := ""
	for id := int32(0); int(id) < len(t.original.Tokens); id += step {
		if t.original.Tokens[id].Type == tokenizer.TokenNormal {
			word := strings.ToValidUTF8(string(decoder.Decode([]int32{id})), "")
			words = append(words, strings.TrimLeft(word, " "), strings.TrimLeft(last+word, " "), "x"+word)
			last = word
		}
	}
	return words
}

// addedTokens returns the original's ids of the shared tokens that it finds in a text as they are.
func (t tokenizers) addedTokens() (ids []int32) {
	for id, other := range t.match.original.other {
		token := t.original.Tokens[id]
		added := token.Type == tokenizer.TokenControl || token.Type == tokenizer.TokenUserDefined
		if added && other != none && token.Text == t.file.Tokens[other].Text {
			ids = append(ids, int32(id))
		}
	}
	return ids
}

// unrecognized describes an added token that only the original finds in a text, or returns "".
func (t tokenizers) unrecognized(added []int32) string {
	for _, id := range added {
		text := t.original.Tokens[id].Text
		original, file := t.original.encode([]byte(text)), t.file.encode([]byte(text))
		if slices.Contains(original, id) && !slices.Contains(t.match.ToOriginal(file), id) {
			return t.describe(text, original, file)
		}
	}
	return ""
}

// inContext returns samples with added tokens between white space and within words.
func (t tokenizers) inContext(added []int32) (texts []string) {
	for _, id := range added {
		token := t.original.Tokens[id].Text
		texts = append(texts, "a "+token+" b", "a\n"+token+"\nb", token+"b", "a"+token+"b")
	}
	return texts
}

// firstExample describes the first text that the tokenizers split differently, or returns "". It
// skips the texts with tokens that only one model has, because those are named already.
func (t tokenizers) firstExample(texts []string) string {
	m := t.match
	isRenamed := func(id int32) bool {
		_, found := slices.BinarySearch(m.renamed, id)
		return found
	}
	for _, text := range texts {
		original, file := t.original.encode([]byte(text)), t.file.encode([]byte(text))
		translated := m.ToOriginal(file)
		unpaired := slices.Contains(translated, none) || slices.Contains(m.ToFile(original), none)
		if unpaired || slices.Equal(original, translated) {
			continue
		}
		if !slices.ContainsFunc(slices.Concat(original, translated), isRenamed) {
			return t.describe(text, original, file)
		}
	}
	return ""
}

// describe shows the first tokens in which two encodings of a text differ.
func (t tokenizers) describe(text string, original, file []int32) string {
	translated := t.match.ToOriginal(file)
	at := 0
	for at < min(len(original), len(file)) && original[at] == translated[at] {
		at++
	}
	at = max(0, min(at, len(original)-1, len(file)-1))
	return fmt.Sprintf("in %.24q, it has %q where the original has %q",
		text, t.file.texts(file[at:]), t.original.texts(original[at:]))
}

// texts returns the texts of the first few of some tokens.
func (r reader) texts(ids []int32) (texts []string) {
	const shown = 3
	for _, id := range ids[:min(len(ids), shown)] {
		if int(id) < len(r.Tokens) { // A tokenizer may have more tokens than the embedding has rows.
			texts = append(texts, r.Tokens[id].Text)
		}
	}
	return texts
}
