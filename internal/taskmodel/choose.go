package taskmodel

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/vocab"
	"github.com/paretopress/paretopress/model"
)

// These constants control the size of the vocabulary.
const (
	minCount        = 3    // A token or phrase must occur this often in the training examples.
	smallVocabulary = 1024 // A vocabulary may always have this many tokens, even rare ones.
	maxPhrases      = 1024 // This limit does not apply to a closed set of answers.
	embeddingShare  = 0.25 // of the final file's size
	embeddingBits   = 4.5  // for each parameter
	minUnspaced     = 0.05 // With this many unspaced values per example, words get twins.
)

// tokenLimit returns the number of tokens that a file of size bytes has room for.
func tokenLimit(c model.Config, size int64) int {
	if size <= 0 {
		return math.MaxInt32
	}
	parameters := c.Hidden + c.Layers*c.PerLayerDim
	if !c.TieEmbeddings {
		parameters += c.Hidden
	}
	tokens := int(float64(size) * embeddingShare * 8 / embeddingBits / float64(parameters))
	return max(smallVocabulary, tokens/vocab.RowMultiple*vocab.RowMultiple)
}

// usage counts what the training examples consist of.
type usage struct {
	tokens   map[int32]int // of the source model
	phrases  map[string]int
	unspaced int
}

func (u *usage) count(tokens []int32, times int) {
	for _, id := range tokens {
		u.tokens[id] += times
	}
}

func (b *builder) usage(training []sample, f *format) *usage {
	u := &usage{tokens: map[int32]int{}, phrases: map[string]int{}}
	for _, s := range training {
		u.count(b.encode(s.prompt), 1)
		for _, p := range f.pieces(s) {
			if p.kind == unspaced {
				u.unspaced++
				p.text = " " + p.text
			}
			if p.kind == phrase {
				u.phrases[p.text]++
			} else if !strings.Contains(s.prompt, p.text) { // A copy does not make a word more common.
				u.count(b.encode(p.text), 1)
			}
		}
	}
	return u
}

// choose fills the vocabulary with the most frequent phrases and tokens, up to about limit.
func (b *builder) choose(training []sample, f *format, limit int) {
	u := b.usage(training, f)
	b.twins = float64(u.unspaced) >= minUnspaced*float64(len(training))
	b.addBytes()
	room, opening := min(maxPhrases, limit/4), strings.Join(f.opening, "")
	for _, text := range byFrequency(u.phrases) {
		tokens := b.encode(text)
		switch {
		case len(tokens) == 1 && f.closed:
			b.keep(int(tokens[0]))
		case len(tokens) > 1 && canBeToken(text) && (f.closed || room > 0 && u.phrases[text] >= minCount):
			b.addPhrase(text, cmp.Or(strings.TrimPrefix(text, opening), text))
			room--
		default:
			u.count(tokens, u.phrases[text])
		}
	}
	for _, id := range byFrequency(u.tokens) {
		if u.tokens[id] < minCount {
			limit = smallVocabulary
		}
		if len(b.entries) >= limit-vocab.RowMultiple/2 { // This leaves room for a token's parts.
			break
		}
		b.keep(int(id))
	}
	b.fillUp()
}

// canBeToken reports whether a new token may have this text. llama.cpp has rules of its own for
// runs of line breaks, and prints SentencePiece's sign for a space as a space.
func canBeToken(text string) bool {
	return len(text) <= maxPhrase && strings.TrimSpace(text) != "" && !strings.ContainsAny(text, "▁\x00")
}

func byFrequency[K cmp.Ordered](counts map[K]int) []K {
	return slices.SortedFunc(maps.Keys(counts), func(a, b K) int {
		return cmp.Or(counts[b]-counts[a], cmp.Compare(a, b))
	})
}
