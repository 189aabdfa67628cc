package score

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/evaluator/llama"
	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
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
		return out, fault.Mark(fault.ErrJob, fault.Setting("teacher", "%s is not a GGUF file, which llama.cpp could run", in.Model))
	}
	if in.Config != "" || in.Delta != "" || in.Task != "" {
		return out, fault.Mark(fault.ErrJob, fault.Setting("teacher", "llama.cpp compares two files on a text: there is no --config, --delta or --task with it"))
	}
	shapes := map[string][2]int{} // of one expert: the file may have fewer
	for _, m := range all[0].Config().Matrices() {
		shapes[m.Name] = [2]int{m.Rows / m.Count, m.Cols}
	}
	for _, m := range all[1].Config().Matrices() {
		if shapes[m.Name] != [2]int{m.Rows / m.Count, m.Cols} {
			return out, fault.Mark(fault.ErrJob, fault.Setting("teacher", "%s has no matrix like %s of %s: they are not versions of one model", in.Teacher, m.Name, in.Model))
		}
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
	began := time.Now()
	o, err := s.Evaluator.(*llama.Model).ScoreFile(ctx, all[1].GGUFPath(), windows.Tokens, report.Count(progress))
	if err != nil {
		return out, fmt.Errorf("evalworker: %s: %w", in.Model, err)
	}
	score := rundir.Score{Seconds: time.Since(began).Seconds()}
	AddWindows(&score, o.Windows)
	AddPositions(&score, o)
	out.setText(score, true)
	out.FileBytes, out.Evaluator = all[1].FileBytes(), s.Computes()
	out.Bytes = out.FileBytes
	return out, nil
}
