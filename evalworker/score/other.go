package score

import (
	"cmp"
	"context"

	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Beside scores any file of a run's model as the run scores its own: against the same original, on
// the same held-out windows, and with the same rounding of inputs, or none.
// A file of another model gives an error that matches [fault.ErrJob].
func Beside(ctx context.Context, h *host.Host, folder, path string, report payload.Reporter) (out Result, err error) {
	in, err := LikeRun(folder)
	if err != nil {
		return out, err
	}
	in.Model = path
	return Model(ctx, h, in, report)
}

// LikeRun returns the input with which [Files] scores a text as [Beside] does. Setting its
// Evaluator changes only what answers the tasks.
func LikeRun(dir string) (Input, error) {
	r, err := rundir.Open(dir)
	if err != nil {
		return Input{}, err
	}
	in := Input{
		Teacher: cmp.Or(r.Job.Teacher, r.Job.Model), Numerics: r.Prepared.Numerics, SeqLen: r.Prepared.SeqLen,
		Part: jobs.PartHeldOut, asLlamaCpp: r.Prepared.AsLlamaCpp,
	}
	in.own, err = r.FinalWindows()
	return in, err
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
