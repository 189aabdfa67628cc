package score

import (
	"context"
	"slices"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/training"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/tokenizer"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/workflows/payload"
)

// AddWindows adds the scores of further windows.
func AddWindows(s *rundir.Score, windows []evaluator.WindowScore) {
	sums := s.Scores()
	for _, w := range windows {
		s.Tokens = append(s.Tokens, w.Tokens)
		for _, o := range objective.List() {
			*sums.Of(o) = append(*sums.Of(o), *w.Of(o))
		}
	}
	s.Sums = objective.Sums(sums)
}

// AddPositions adds how near the predictions of further windows are to the teacher's.
func AddPositions(s *rundir.Score, o evaluator.Outcome) {
	if s.Positions == nil {
		s.Positions = new(objective.Positions)
	}
	for i, kl := range o.KL {
		s.Positions.Add(kl, o.SameTop[i])
	}
	s.Positions.Choices += o.Routing.Choices
	s.Positions.OtherChoices += o.Routing.Other
}

// Windows scores a candidate on windows. With kl it also measures the KL divergence from the
// teacher, on as many windows at a time as the cache can hold its predictions for.
func Windows(ctx context.Context, h *host.Host, s *evaluator.Slot, windows corpus.Windows, c model.Variant, kl bool, report payload.Reporter) (rundir.Score, error) {
	var score rundir.Score
	err := addScores(ctx, &score, s, windows, c, kl, report)
	return score, err
}

// addScores is like [Windows], but adds to the scores of earlier windows.
func addScores(ctx context.Context, score *rundir.Score, s *evaluator.Slot, windows corpus.Windows, c model.Variant, kl bool, report payload.Reporter) error {
	if windows.Counted != nil {
		scores, took, err := training.Score(ctx, s, windows, c, kl, report)
		AddWindows(score, scores)
		score.Seconds += took.Seconds()
		return err
	}
	n := windows.Len()
	if kl {
		n = s.MaxTeacherWindows(len(windows.Tokens[0]))
	}
	progress := payload.Progress{Total: int64(windows.Len()), Unit: "windows"}
	for chunk := range slices.Chunk(windows.Tokens, n) {
		var teacher evaluator.Teacher
		if kl {
			progress.Note = originalNote
			var err error
			if teacher, err = s.Teacher(ctx, chunk, func() { report(progress) }); err != nil {
				return err
			}
		}
		progress.Note = ""
		first := progress.Done
		elapsed := machine.Stopwatch()
		outcomes, err := s.Score(ctx, chunk, teacher, []model.Variant{c}, func(done int) {
			progress.Done = first + int64(done)
			report(progress)
		})
		if err == nil {
			err = outcomes[0].Err
		}
		if err != nil {
			return err
		}
		score.Seconds += elapsed().Seconds()
		AddWindows(score, outcomes[0].Windows)
		if kl {
			AddPositions(score, outcomes[0])
		}
	}
	return nil
}

// readWindows returns the windows of a text that a model is scored on, of a file of instructions
// their answers as [training.ReadAnswers] does. limit, if not 0, is their maximum number.
func readWindows(name string, ck *model.Checkpoint, seqLen, limit int) (w corpus.Windows, text corpus.Source, err error) {
	if text, err = corpus.Read(name, ""); err != nil {
		return w, text, err
	}
	w, err = windowsOf(text, ck, seqLen, limit)
	return w, text, err
}

// windowsOf is readWindows for a text that was read.
func windowsOf(text corpus.Source, ck *model.Checkpoint, seqLen, limit int) (corpus.Windows, error) {
	if text.JSON() {
		return training.ReadAnswers(text, ck, ck.Config().Within(seqLen), limit)
	}
	return text.Cut(ck, seqLen, limit)
}

// Tokens returns the tokens of a text that is read as eval and run read it, without tokens at its
// start, and the model's tokenizer.
func Tokens(ck *model.Checkpoint, name string) (*tokenizer.Tokenizer, []int32, error) {
	t, err := ck.Tokenizer()
	if err != nil {
		return nil, nil, err
	}
	text, err := corpus.Read(name, "")
	if err != nil {
		return nil, nil, err
	}
	ids, err := text.Tokens(ck)
	return t, ids, err
}

// BuiltinText returns the text that jobs on the builtin model have by default.
func BuiltinText() []byte {
	text, err := corpus.Read("", "")
	if err != nil {
		panic("evalworker: the text in the program cannot be read: " + err.Error())
	}
	return text.Data
}
