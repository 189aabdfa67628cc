package check

import (
	"context"
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/pairing"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/objective"
)

// Divergence is the KL divergence from the original to the file at a length of the context, in nats
// per token.
type Divergence struct {
	Context int            `json:"context"` // tokens up to the last scored one
	Tokens  int            `json:"tokens"`  // scored
	KL      objective.Mean `json:"kl"`
	Words   string         `json:"closeness"` // see [objective.Closeness]
	// Noise is the KL divergence of the original from itself when the runtime computes it in other
	// batches. Differences below it are the runtime's.
	Noise float64 `json:"runtime_noise"`
	// AtShort is the KL divergence of the same tokens after the short context; only at the long one.
	AtShort *objective.Mean `json:"kl_at_short_context,omitempty"`
}

// The short context in tokens, how many windows of that length are scored, and how many of a text's
// first windows they are chosen from.
const (
	shortContext = 512
	shortWindows = 4
	textWindows  = 128
)

// segment is the number of tokens that count as one sample for a standard error.
const segment = 128

// passages are the texts that the KL divergence is measured on.
type passages struct {
	short []evaluator.Passage
	long  []evaluator.Passage // none, or one that scores the tokens of the last short passage
}

// passagesOf cuts the passages from a text. Only every fourth window is scored, which no run
// calibrates or searches on. long is the longest context to measure at, in tokens.
func passagesOf(ck *model.Checkpoint, name string, long int) (p passages, err error) {
	text, err := corpus.ReadFirst(name, max(long, textWindows*shortContext))
	if err == nil && jobs.IsGeneralText(name) {
		text, err = text.InKeptLanguages(ck)
	}
	if err != nil {
		return p, err
	}
	ids, err := text.Tokens(ck)
	if err != nil {
		return p, err
	}
	bos, err := corpus.Begin(ck)
	if err != nil {
		return p, err
	}
	short := ck.Config().Within(shortContext)
	passage := func(end, n int) evaluator.Passage {
		tokens := slices.Clone(ids[end-n : end])
		if bos >= 0 {
			tokens[0] = bos
		}
		return evaluator.Passage{Tokens: tokens, From: n - short + 1}
	}
	heldOut := min(len(ids), max(long+4*short, textWindows*short)) / (4 * short)
	if heldOut == 0 {
		return p, fault.Job("--text: %s has %d tokens, want at least %d", text.Name, len(ids), 4*short)
	}
	n := min(shortWindows, heldOut)
	for i := range n {
		p.short = append(p.short, passage((i+1)*heldOut/n*4*short, short))
	}
	end := heldOut * 4 * short
	if long = min(ck.Config().Within(long), end); long > short {
		p.long = append(p.long, passage(end, long))
	}
	return p, nil
}

// tokens returns the number of tokens in all passages.
func (p passages) tokens() (n int) {
	for _, x := range slices.Concat(p.short, p.long) {
		n += len(x.Tokens)
	}
	return n
}

// spelled returns the passages with only the tokens that a file has too, in the original's ids.
// They keep their length, and their last tokens stay the same at both contexts.
func (p passages) spelled(match *pairing.Match) passages {
	spell := func(list []evaluator.Passage) (out []evaluator.Passage) {
		for _, x := range list {
			first, rest := match.Spell(x.Tokens[:1]), match.Spell(x.Tokens[1:])
			rest = rest[max(0, len(rest)+len(first)-len(x.Tokens)):]
			out = append(out, evaluator.Passage{Tokens: slices.Concat(first, rest), From: x.From})
		}
		return out
	}
	return passages{spell(p.short), spell(p.long)}
}

func (p passages) equal(other passages) bool {
	same := func(a, b evaluator.Passage) bool { return slices.Equal(a.Tokens, b.Tokens) }
	return slices.EqualFunc(slices.Concat(p.short, p.long), slices.Concat(other.short, other.long), same)
}

// noise is the runtime's own noise at both contexts, see [Divergence].
type noise struct{ short, long float64 }

// teach has the runtime keep the loaded model's predictions. It measures the runtime's noise on the
// last short passage, and on the long one if longNoise is set. step is called with the number of
// tokens of each passage that is done.
func (p passages) teach(ctx context.Context, rt evaluator.Runtime, longNoise bool, step func(tokens int)) (n noise, err error) {
	for _, of := range []struct {
		list     []evaluator.Passage
		noise    *float64
		measured bool
	}{{p.short, &n.short, true}, {p.long, &n.long, longNoise}} {
		for i, x := range of.list {
			kl, err := rt.Teach(ctx, x, of.measured && i == len(of.list)-1)
			if err != nil {
				return n, fmt.Errorf("at a context of %d tokens: %w", len(x.Tokens), err)
			}
			if kl != nil {
				*of.noise = max(0, meanOf(kl).Value)
			}
			step(len(x.Tokens))
		}
	}
	return n, nil
}

// compare measures the loaded model beside the kept predictions. long is nil if there is no long
// passage.
func (p passages) compare(ctx context.Context, rt evaluator.Runtime, match *pairing.Match, n noise,
	step func(tokens int)) (short, long *Divergence, err error) {
	var each [][]float64
	for _, x := range slices.Concat(p.short, p.long) {
		kl, err := rt.KL(ctx, evaluator.Passage{Tokens: match.ToFile(x.Tokens), From: x.From})
		if err != nil {
			return nil, nil, fmt.Errorf("at a context of %d tokens: %w", len(x.Tokens), err)
		}
		each = append(each, kl)
		step(len(x.Tokens))
	}
	of := func(x evaluator.Passage, kl []float64, noise float64) *Divergence {
		m := meanOf(kl)
		return &Divergence{Context: len(x.Tokens), Tokens: len(kl), KL: m, Words: objective.Closeness(m.Value), Noise: noise}
	}
	short = of(p.short[0], slices.Concat(each[:len(p.short)]...), n.short)
	if len(p.long) > 0 {
		long = of(p.long[0], each[len(p.short)], n.long)
		long.AtShort = new(meanOf(each[len(p.short)-1]))
	}
	return short, long, nil
}

// meanOf returns the mean of the numbers of some tokens in a row.
func meanOf(each []float64) objective.Mean {
	var sums []float64
	var counts []int
	for part := range slices.Chunk(each, segment) {
		sum := 0.0
		for _, x := range part {
			sum += x
		}
		sums, counts = append(sums, sum), append(counts, len(part))
	}
	return objective.MeanOf(sums, counts)
}
