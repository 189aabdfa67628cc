package taskmodel

import (
	"strings"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/examples"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/gguf"
	"github.com/paretopress/paretopress/model/tokenizer"
)

const (
	// A base model's context has at least minContext tokens, and holds the longest example in each of
	// the slots that llama-server has by default.
	minContext  = 512
	serverSlots = 4
	// configBytes is about the size of the metadata that a checkpoint's config.json becomes.
	configBytes = 1024
)

// Summary describes a base model and the token sequences of its examples.
type Summary struct {
	Vocab         int     // the number of tokens
	HeaderBytes   int64   // the size of the metadata to within a kilobyte, without the list of tensors
	Examples      int     // the number of training examples
	Tokens        float64 // their mean length
	Longest       int     // the tokens of the longest example, with its answer
	LongestAnswer int     // the tokens of the longest answer, with the end token
	Context       int     // the context length
}

// Base is a base model that is not written yet.
type Base struct {
	Summary

	source       *model.Checkpoint
	vocabulary   *tokenizer.Vocabulary
	entries      []entry
	spaced, bare []int32 // source tokens that differ only by a leading space
}

// Design chooses the vocabulary and the chat template from the training examples. size is the size
// in bytes of the final file, or 0 if there is no limit. The model must stay open until
// [Base.Write] has returned. If answers are still missing, the summary leaves out their tokens.
//
// Design fails if an example is longer than the model's context, or if GGUF cannot hold the model.
func Design(ck *model.Checkpoint, set *examples.Set, size int64) (*Base, error) {
	if _, err := export.GGUFBytes(ck, nil, export.GGUFOptions{}); err != nil {
		return nil, fault.Job("--examples needs a model that a GGUF file can hold, so choose another --model: %w", err)
	}
	tokens, err := newBuilder(ck)
	if err != nil {
		return nil, fault.Job("this model's vocabulary cannot be pruned, so choose another --model: %w", err)
	}
	template := chatTemplate(set)
	all, format, err := prepare(set, template, tokens.end)
	if err != nil {
		return nil, err
	}
	tokens.choose(all[:len(set.Training)], format, tokenLimit(ck.Config(), size))
	b := &Base{source: ck}
	b.vocabulary, b.entries = tokens.finish()
	b.vocabulary.ChatTemplate = template
	b.spaced, b.bare = tokens.twinPairs(b.entries)
	b.Vocab, b.Examples = len(b.entries), len(set.Training)
	if err := b.measure(all, format); err != nil {
		return nil, err
	}
	b.Context = contextLength(ck.Config(), b.Longest)
	b.HeaderBytes = int64(len(gguf.Header(b.metadata(ck.Metadata()), nil)))
	if ck.GGUFPath() == "" {
		b.HeaderBytes += configBytes
	}
	return b, nil
}

// measure records the lengths of the sequences, and checks that the model can read them.
func (b *Base) measure(all []sample, f *format) error {
	e, err := newEncoder(b.vocabulary, f)
	if err != nil {
		return err
	}
	limit := b.source.Config().MaxPositions
	total, tooLong, longest := 0, 0, ""
	for i, s := range all {
		tokens, prompt := e.sequence(s)
		if i < b.Examples {
			total += len(tokens)
		}
		if len(tokens) > limit {
			tooLong++
		}
		if len(tokens) > b.Longest {
			b.Longest, longest = len(tokens), s.prompt
		}
		b.LongestAnswer = max(b.LongestAnswer, len(tokens)-prompt)
	}
	b.Tokens = float64(total) / float64(b.Examples)
	if tooLong > 0 {
		return fault.Job("the model's context of %d tokens is too short for %d of %d examples (the longest has %d tokens "+
			"and begins with %.40q): shorten or remove them, or choose another --model",
			limit, tooLong, len(all), b.Longest, strings.TrimSpace(longest))
	}
	return nil
}

// contextLength returns a short context, since runtimes allocate a KV cache for all of it.
func contextLength(c model.Config, longest int) int {
	if c.LearnedPositions { // The length is the shape of a tensor.
		return c.MaxPositions
	}
	length := minContext
	for length < serverSlots*longest {
		length *= 2
	}
	return min(length, c.MaxPositions)
}
