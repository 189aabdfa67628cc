package prune

import (
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/paretopress/paretopress/internal/vocab"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/tokenizer"
)

// Vocabulary says which tokens of a model to keep. With both languages and a sample, it keeps the
// tokens that either needs.
type Vocabulary struct {
	// Languages are BCP 47 tags such as "en". All tokens in their scripts stay, and so do ASCII,
	// digits, punctuation, symbols and emoji.
	Languages []string
	// Sample is text of the kind that the model will read and write, as the model's tokens. They stay,
	// together with a margin for unseen text.
	Sample []int32
	// KeepAdded keeps all tokens that were added to the tokenizer. Otherwise, those that are ordinary
	// words are treated like other tokens.
	KeepAdded bool
}

// ErrShortSample means that a sample is too short or too repetitive to choose tokens from.
var ErrShortSample = errors.New("the text is too short to choose tokens from")

const (
	minSample   = 5000 // tokens
	minDistinct = 100
	// missRate is the share of the tokens of unseen text that the margin may fail to cover.
	missRate = 0.005
	// sampleParts is the number of consecutive parts of a sample, each of which serves once as
	// unseen text.
	sampleParts = 8
	// minMargin is the share of the vocabulary that stays in any case, since a model answers in its
	// own words.
	minMargin = 0.1
)

// Select chooses the tokens of a model. The result's Write method writes the pruned model, which
// can encode any text, and splits text of kept tokens exactly as before. Select returns an error
// for an unknown language, for a short sample ([ErrShortSample]), and for a model that cannot be
// pruned safely, such as one that hashes token ids.
func (v Vocabulary) Select(ck *model.Checkpoint) (vocab.Cut, error) {
	record := &vocab.Record{Before: ck.Config().Vocab, FromText: len(v.Sample) > 0, Encoder: ck.Pictures()}
	cut := vocab.Cut{Model: ck, Record: record}
	texts, err := vocab.Texts(ck)
	if err != nil {
		return cut, err
	}
	if record.Languages, record.Scripts, err = vocab.ParseLanguages(v.Languages); err != nil {
		return cut, err
	}
	wanted := make([]bool, len(texts))
	for id, text := range texts {
		wanted[id] = len(v.Languages) > 0 && record.Scripts.Spell(text)
	}
	if record.FromText || len(v.Languages) == 0 {
		scripts, err := addSample(wanted, texts, v.Sample)
		if err != nil {
			return cut, err
		}
		record.Scripts = record.Scripts.With(scripts)
	}
	if err := checkEarlierCut(vocab.RecordOf(ck), record.Scripts); err != nil {
		return cut, err
	}
	all, _ := ck.Vocabulary() // Texts has read it.
	stays := func(id int) bool { return wanted[id] || v.KeepAdded && all.Tokens[id].Type != tokenizer.TokenNormal }
	if cut.Kept, err = vocab.Complete(ck, stays); err != nil {
		return cut, err
	}
	each, err := vocab.TokenBytes(ck)
	record.After = len(cut.Kept)
	record.Saved = each * int64(record.Before-record.After)
	return cut, err
}

// checkEarlierCut refuses scripts whose tokens an earlier pruning has removed. earlier may be nil.
func checkEarlierCut(earlier *vocab.Record, wanted vocab.Scripts) error {
	for _, script := range wanted {
		if earlier != nil && script != "Latin" && !slices.Contains(earlier.Scripts, script) { // ASCII always stays.
			return fmt.Errorf("its %s tokens have already been removed, so start from the original model", script)
		}
	}
	return nil
}

// addSample marks the tokens of a sample and its margin as wanted, and returns its scripts.
//
// The margin has other spellings of the sample's words, single characters, numbers, and the most
// frequent tokens of the scripts. BPE numbers tokens roughly by frequency, so those are the tokens
// below some id. Cross-validation finds the id: a word that only one part of the sample has would
// have been missed without that part.
func addSample(wanted []bool, texts []string, sample []int32) (vocab.Scripts, error) {
	stems := make([]string, len(texts))
	for id, text := range texts {
		stems[id] = stem(text)
	}
	var whole []byte
	parts := map[string]uint{} // a bit for each part that has the stem
	for i, id := range sample {
		if id < 0 || int(id) >= len(texts) {
			return nil, fmt.Errorf("the sample has token %d, but the model has only %d tokens", id, len(texts))
		}
		parts[stems[id]] |= 1 << (i * sampleParts / len(sample))
		whole = append(whole, texts[id]...)
	}
	if len(sample) < minSample || len(parts) < min(minDistinct, len(texts)/32) {
		return nil, fmt.Errorf("%w: it has %d tokens (%d distinct), but at least %d (%d distinct) are needed",
			ErrShortSample, len(sample), len(parts), minSample, min(minDistinct, len(texts)/32))
	}
	var missed []int
	for _, id := range sample {
		if bits.OnesCount(parts[stems[id]]) == 1 && !elementary(texts[id]) {
			missed = append(missed, int(id))
		}
	}
	slices.Sort(missed)
	frequent := int(minMargin * float64(len(texts)))
	if excess := len(missed) - int(missRate*float64(len(sample))); excess > 0 {
		frequent = max(frequent, missed[excess-1])
	}
	scripts := vocab.ScriptsOf(whole)
	for id, text := range texts {
		margin := (id <= frequent || elementary(text)) && scripts.Spell(text)
		wanted[id] = wanted[id] || margin || parts[stems[id]] != 0
	}
	return scripts, nil
}

// stem returns a token without its capitalization and its leading space.
func stem(token string) string {
	if !utf8.ValidString(token) {
		return token
	}
	return strings.ToLower(strings.TrimPrefix(token, " "))
}

// elementary reports whether a token is a single character, a number or white space. Models have
// hardly ever seen these in smaller pieces.
func elementary(token string) bool {
	return utf8.RuneCountInString(strings.TrimFunc(strings.TrimSpace(token), unicode.IsDigit)) <= 1
}
