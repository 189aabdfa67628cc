package score

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/evaluator/llama"
	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// errEngineCompares means that the engine computes both models, and compares more of them.
var errEngineCompares = errors.New("the engine compares these models")

// scoreFile compares a file with its original, in.Teacher, by llama.cpp, as that runs the file.
func scoreFile(ctx context.Context, h *host.Host, in Input, report payload.Reporter) (out Result, err error) {
	var all [2]*model.Checkpoint // original, file
	listed := in.Evaluator == llama.Name
	for i, ref := range []string{in.Teacher, in.Model} {
		path, err := h.Pool.Locate(ctx, ref, nil)
		if err != nil {
			return out, err
		}
		if all[i], err = model.OpenAny(path); err != nil {
			return out, fault.Mark(fault.ErrJob, err)
		}
		defer func() { err = errors.Join(err, all[i].Close()) }()
		listed = listed || !evaluator.InEngine(all[i].Config())
	}
	if !listed {
		return out, errEngineCompares
	}
	if all[1].GGUFPath() == "" {
		return out, fault.Mark(fault.ErrJob, fault.Setting("teacher", "%s is not a GGUF file, so llama.cpp cannot run it", in.Model))
	}
	if in.Config != "" || in.Delta != "" || in.Task != "" {
		return out, fault.Mark(fault.ErrJob, fault.Setting("teacher", "llama.cpp can only compare two files on a text: --config, --delta and --task cannot be used with it"))
	}
	if name := foreignMatrix(all[0], all[1]); name != "" {
		return out, fault.Mark(fault.ErrJob, fault.Setting("teacher", "%s has no matrix like %s of %s: they are not versions of one model", in.Teacher, name, in.Model))
	}
	s, err := h.Acquire(ctx, evaluator.Key{Ref: in.Teacher, Numerics: evaluator.MustParseNumerics(cmp.Or(in.Numerics, jobs.NumericsExact)), Evaluator: llama.Name})
	if err != nil {
		return out, err
	}
	defer h.Pool.Release(s)
	windows, note, err := in.windows(s)
	if err != nil {
		return out, err
	}
	out.Note = note
	progress := payload.Progress{Total: int64(windows.Len()), Unit: "windows"}
	report(progress)
	elapsed := machine.Stopwatch()
	o, err := s.Evaluator.(*llama.Model).ScoreFile(ctx, all[1].GGUFPath(), windows.Tokens, report.Count(progress))
	if err != nil {
		return out, fmt.Errorf("evalworker: %s: %w", in.Model, err)
	}
	score := rundir.Score{Seconds: elapsed().Seconds()}
	AddWindows(&score, o.Windows)
	AddPositions(&score, o)
	out.setText(score, true)
	out.FileBytes, out.Evaluator = all[1].FileBytes(), s.Computes()
	out.Bytes = out.FileBytes
	out.Vocabulary, err = in.vocabularyLoss(ctx, h, windows)
	return out, err
}

// foreignMatrix returns the name of a matrix of a file that its original does not have, or "". The
// file may have fewer experts, other joined matrices, or an MTP head that the original lacks.
func foreignMatrix(original, file *model.Checkpoint) string {
	shapes := map[string][2]int{} // by GGUF name, since only one of the two may be a listed model
	for _, m := range original.Config().Matrices() {
		shapes[m.Tensor] = [2]int{m.Rows, m.Cols}
	}
	optional := file.OptionalTensors()
	for _, m := range file.Config().Matrices() {
		if optional[m.Name] || shapes[m.Tensor] == [2]int{m.Rows, m.Cols} {
			continue
		}
		if _, err := original.Counterpart(file, m.Name); err != nil {
			return m.Name
		}
	}
	return ""
}
