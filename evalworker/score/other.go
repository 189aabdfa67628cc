package score

import (
	"cmp"
	"context"
	"errors"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/evaluator/llama"
	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Beside scores any file of a run's model as the run scores its own: against the same original, on
// the same held-out windows, and with the same rounding of inputs, or none.
// A file of another model gives an error that matches [fault.ErrJob].
func Beside(ctx context.Context, h *host.Host, folder, path string, report payload.Reporter) (out Result, err error) {
	r, err := rundir.Open(folder)
	if err != nil {
		return out, err
	}
	in := Input{Model: path, Teacher: cmp.Or(r.Job.Teacher, r.Job.Model), Numerics: r.Prepared.Numerics, SeqLen: r.Prepared.SeqLen, asLlamaCpp: r.Prepared.AsLlamaCpp}
	if in.own, err = r.FinalWindows(); err != nil {
		return out, err
	}
	file, err := model.OpenAny(path)
	if err != nil {
		return out, fault.Mark(fault.ErrJob, err)
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	if evaluator.InEngine(file.Config()) {
		return Model(ctx, h, in, report)
	}
	if out, err := acrossVocabularies(ctx, h, in, report); !errors.Is(err, errSameVocabulary) {
		return out, err
	}
	s, err := h.Acquire(ctx, evaluator.Key{Ref: in.Teacher, Numerics: evaluator.MustParseNumerics(in.Numerics), Evaluator: llama.Name})
	if err != nil {
		return out, err
	}
	defer h.Pool.Release(s)
	weights, err := matricesOf(file, path, s.Checkpoint)
	if err != nil {
		return out, err
	}
	score, err := Windows(ctx, h, s, in.own, weights, true, report)
	if err != nil {
		return out, err
	}
	out = Result{Bytes: file.FileBytes(), FileBytes: file.FileBytes(), Evaluator: s.Computes()}
	out.setText(score, true)
	return out, nil
}

// matricesOf returns the variant of a model that has the matrices of a file.
func matricesOf(file *model.Checkpoint, path string, original *model.Checkpoint) (model.Variant, error) {
	v := model.Variant{}
	optional := original.OptionalTensors()
	for _, m := range original.Config().Matrices() {
		if optional[m.Name] {
			continue
		}
		w, err := file.Counterpart(original, m.Name)
		if err != nil {
			return nil, fault.Job("it is not a version of the run's model: %w", err)
		}
		if rows, cols := w.Shape(); rows != m.Rows || cols != m.Cols {
			return nil, fault.Job("it is not a version of the run's model: %s is %d x %d, not %d x %d", m.Name, rows, cols, m.Rows, m.Cols)
		}
		v[m.Name] = model.Replacement{Name: "file", Source: path, Weights: w}
	}
	return v, nil
}
