package score

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/evaluator/llama"
	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/pairing"
	"github.com/paretopress/paretopress/internal/vocab"
	"github.com/paretopress/paretopress/model"
)

// errSameVocabulary means that a model is not a pruned version of its teacher.
var errSameVocabulary = errors.New("no vocabulary is pruned")

// withModels calls use with two open models.
func withModels(ctx context.Context, o evaluator.Options, first, second string, use func(a, b *model.Checkpoint) error) error {
	var both [2]*model.Checkpoint
	for i, ref := range []string{first, second} {
		path, err := evaluator.Locate(ctx, ref, o.WithDefaults().Hub, nil)
		if err != nil {
			return err
		}
		if both[i], err = model.OpenAny(path); err != nil {
			return fault.Mark(fault.ErrJob, err)
		}
		defer func() { _ = both[i].Close() }() // opened for reading only
	}
	return use(both[0], both[1])
}

// acrossVocabularies scores a model with a pruned vocabulary against its teacher. A temporary copy
// with the same tokens takes the teacher's place.
func acrossVocabularies(ctx context.Context, h *host.Host, in Input, score func(*host.Host, Input) (Result, error)) (out Result, err error) {
	err = withModels(ctx, h.Options, in.Teacher, in.Model, func(teacher, file *model.Checkpoint) error {
		match, err := pairing.Compare(teacher, file)
		if err != nil {
			return fault.Setting("teacher", "%w", err)
		}
		if match.Kept == nil {
			return errSameVocabulary
		}
		cut := vocab.Cut{Model: teacher, Kept: match.Kept}
		in.unpruned = in.Teacher
		if in.own, err = narrowed(in.own, cut, file); err != nil {
			return err
		}
		return cut.Temporary(ctx, "pruned", func(path string) (err error) {
			in.Teacher = path
			own := host.New(h.Options) // The caller's pool would keep the copy open.
			out, err = score(own, in)
			out.FileBytes = file.FileBytes()
			return errors.Join(err, own.Close())
		})
	})
	return out, err
}

// narrowed returns windows in the tokens of a pruned model. They keep their length.
func narrowed(w corpus.Windows, cut vocab.Cut, pruned *model.Checkpoint) (corpus.Windows, error) {
	wide, errWide := cut.Model.Tokenizer()
	narrow, errNarrow := pruned.Tokenizer()
	if err := errors.Join(errWide, errNarrow); err != nil {
		return w, err
	}
	w.Tokens = slices.Clone(w.Tokens)
	for i, ids := range w.Tokens {
		w.Tokens[i] = cut.Kept.Narrow(ids, wide, narrow)[:len(ids)]
	}
	return w, nil
}

// vocabularyLoss measures what pruning has cost the input's reference, or returns nil if that has
// all its tokens.
func (in Input) vocabularyLoss(ctx context.Context, h *host.Host, w corpus.Windows) (*evaluator.VocabularyLoss, error) {
	if in.unpruned == "" {
		return nil, nil
	}
	return VocabularyLoss(ctx, h.Options, in.Evaluator, in.unpruned, cmp.Or(in.Teacher, in.Model), w)
}

// VocabularyLoss is [evaluator.MeasureVocabulary] for two models that are named as in a job. It
// uses llama.cpp if by names that evaluator, or if the engine does not support the models.
func VocabularyLoss(ctx context.Context, o evaluator.Options, by, original, pruned string, w corpus.Windows) (loss *evaluator.VocabularyLoss, err error) {
	err = withModels(ctx, o, original, pruned, func(original, pruned *model.Checkpoint) (err error) {
		rt := evaluator.EngineRuntime(o)
		if o.Llama != nil && (by == llama.Name || !evaluator.InEngine(original.Config())) {
			if rt, err = newLlamaRuntime(ctx, o); err != nil {
				return err
			}
		}
		defer rt.Close()
		loss, err = evaluator.MeasureVocabulary(ctx, rt, original, pruned, w.Tokens)
		return err
	})
	return loss, err
}
