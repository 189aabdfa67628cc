package evaluator

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/paretopress/paretopress/internal/pairing"
	"github.com/paretopress/paretopress/model"
)

// VocabularyLoss is what pruning the vocabulary costs on a text. A KL divergence over the kept
// tokens does not include it.
type VocabularyLoss struct {
	Before int `json:"tokens_before"`
	After  int `json:"tokens"`
	// Removed is the mean probability, from 0 to 1, that the original gives to removed tokens.
	Removed float64 `json:"removed_probability"`
	// Positions is the number of positions that Removed was measured at.
	Positions int `json:"positions"`
	// Length is the number of tokens that the text needs, divided by the number that it needed before.
	Length float64 `json:"length_ratio"`
}

func (l VocabularyLoss) String() string {
	return fmt.Sprintf("the KL divergence is over the %d kept tokens of %d; the original gives %.3f %% of its "+
		"probability to removed tokens, and the text needs %.2f %% more tokens",
		l.After, l.Before, 100*l.Removed, 100*(l.Length-1))
}

// Plus returns a KL divergence over the kept tokens plus the loss, in nats per token. Words for how
// close a model is go by this sum. It includes the logarithm of Length, because text in a removed
// language is spelled in bytes, which both models predict alike. A nil loss adds nothing.
func (l *VocabularyLoss) Plus(kl float64) float64 {
	if l == nil {
		return kl
	}
	return kl - math.Log1p(-l.Removed) + math.Log(max(1, l.Length))
}

// lossWindows is the largest number of windows on which the removed probability is measured.
const lossWindows = 8

// MeasureVocabulary compares a model with a copy that differs only by its pruned vocabulary. The
// windows hold tokens of the copy, which stays loaded in the runtime.
//
// The copy renormalizes the original's probabilities. So the ratio of the two probabilities of any
// kept token is the original's probability of all kept tokens.
func MeasureVocabulary(ctx context.Context, rt Runtime, original, pruned *model.Checkpoint, windows [][]int32) (*VocabularyLoss, error) {
	match, err := pairing.Compare(original, pruned)
	if err != nil {
		return nil, err
	}
	kept := match.Kept
	if kept == nil || len(windows) == 0 {
		return nil, errors.New("evaluator: want a model, its pruned copy and at least one window")
	}
	var narrow, wide [][]int32
	for i := range min(len(windows), lossWindows) {
		w := windows[i*len(windows)/min(len(windows), lossWindows)]
		narrow, wide = append(narrow, w), append(wide, kept.Widen(w))
	}
	before, err := tokenLosses(ctx, rt, original, wide)
	if err != nil {
		return nil, err
	}
	after, err := tokenLosses(ctx, rt, pruned, narrow)
	if err != nil {
		return nil, err
	}
	loss := &VocabularyLoss{Before: original.Config().Vocab, After: len(kept), Positions: len(before)}
	for i := range before {
		loss.Removed -= math.Expm1(after[i]-before[i]) / float64(len(before))
	}
	loss.Removed = max(0, loss.Removed)
	loss.Length, err = lengthRatio(original, pruned, windows)
	return loss, err
}

// tokenLosses loads a model and returns the NLL of every token but the first of each window.
func tokenLosses(ctx context.Context, rt Runtime, ck *model.Checkpoint, windows [][]int32) (all []float64, err error) {
	scorer, ok := rt.(interface {
		TokenNLL(ctx context.Context, window []int32) ([]float64, error)
	})
	if !ok {
		return nil, fmt.Errorf("evaluator: %v cannot score single tokens", rt)
	}
	if _, err := rt.Load(ctx, ck); err != nil {
		return nil, err
	}
	Pair(rt, pairing.Own(ck)) // Padding is not among the removed tokens.
	for _, w := range windows {
		each, err := scorer.TokenNLL(ctx, w)
		if err != nil {
			return nil, err
		}
		all = append(all, each...)
	}
	return all, nil
}

// TokenNLL returns the NLL of each token of a window after the first.
func (r *cpuRuntime) TokenNLL(ctx context.Context, window []int32) (each []float64, err error) {
	logProbs, err := r.model.LogProbs(ctx, window, nil)
	for _, p := range logProbs {
		each = append(each, -float64(p))
	}
	return each, err
}

// lengthRatio encodes the text of some windows with both vocabularies, and compares the lengths.
func lengthRatio(original, pruned *model.Checkpoint, windows [][]int32) (float64, error) {
	wide, errWide := original.Tokenizer()
	narrow, errNarrow := pruned.Tokenizer()
	if err := errors.Join(errWide, errNarrow); err != nil {
		return 0, err
	}
	before, after := 0, 0
	for _, w := range windows {
		text := narrow.Decode(w)
		before += len(wide.Encode(text))
		after += len(narrow.Encode(text))
	}
	return float64(after) / float64(max(1, before)), nil
}
