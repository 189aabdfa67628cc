package evalworker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/inputs"
	"github.com/paretopress/paretopress/evalworker/remote"
	"github.com/paretopress/paretopress/evalworker/score"
	"github.com/paretopress/paretopress/evalworker/training"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/workflows/payload"
)

// SortTokens is the number of tokens to measure the importance of channels on.
const SortTokens = 1 << 14

// RunInput returns the input of the workflow that carries out a run.
func RunInput(folder, id string, j jobs.Run) payload.RunInput {
	return payload.RunInput{Folder: folder, ID: id, Model: j.ModelName(), Space: j.Space, Target: j.Target, Method: j.Method, Seed: j.Seed, Budget: j.Budget, Time: j.Time, Heal: j.Heal, Refine: j.Refines(),
		Needs: needsOf(j)}
}

// needsOf returns what workers must have for a job.
func needsOf(j jobs.Run) payload.Needs {
	n := payload.Needs{Command: j.CommandID()}
	if search.IsOwn(j.Method) {
		n.Optimizer = j.Method
	}
	return n
}

// FinetuneInput returns the input of the workflow that carries out a training.
func FinetuneInput(folder, id string, j jobs.Training) payload.FinetuneInput {
	return payload.FinetuneInput{Folder: folder, ID: id, Model: j.ModelName(), Method: j.Method, Objective: j.Objective, Steps: j.Steps}
}

// PrepareSubnets makes a folder for each run and each training of a search for subnetworks, unless
// there is one, and returns the steps of the job with those that are done. It also writes the
// builtin model's text, if the job has no other, since the models of the steps have none.
//
// For a job with examples it publishes the results so far, and prepares only the next step.
func (w *Workbench) PrepareSubnets(ctx context.Context, in payload.PrepareSubnetsInput, _ Reporter) (payload.PrepareSubnetsResult, error) {
	return w.prepareSubnets(ctx, in, &remote.Link{})
}

// prepareSubnets also exchanges the parts of the next step through a link.
func (w *Workbench) prepareSubnets(ctx context.Context, in payload.PrepareSubnetsInput, link *remote.Link) (payload.PrepareSubnetsResult, error) {
	var out payload.PrepareSubnetsResult
	job, err := jobs.ReadSubnets(in.Folder)
	if err != nil {
		return out, err
	}
	if job.HasExamples() {
		return w.prepareTask(ctx, in, link)
	}
	if job.Text == "" && job.Model == jobs.Builtin {
		if err := durable.Write(job.TextIn(in.Folder), score.BuiltinText()); err != nil {
			return out, fmt.Errorf("evalworker: %w", err)
		}
	}
	if err := durable.Sweep(in.Folder, durable.StaleAfter); err != nil {
		return out, fmt.Errorf("evalworker: %w", err)
	}
	for _, s := range job.Plan(in.Folder) {
		step := payload.SubnetsStep{Name: s.Name, Does: s.Does}
		if step.Done, err = StepDone(s); err != nil {
			return out, err
		}
		id := in.ID + "-" + s.Name
		switch {
		case s.Run != nil:
			var run jobs.Run
			if run, err = s.Run.Limited(s.Path); err != nil {
				return out, err
			}
			input := RunInput(s.Path, id, run)
			step.Run = &input
			err = makeJob(s.Path, id, jobdir.RunJob, s.Run.Write)
		case s.Training != nil:
			input := FinetuneInput(s.Path, id, *s.Training)
			step.Training = &input
			err = makeJob(s.Path, id, jobdir.TrainingJob, s.Training.Write)
		}
		if err != nil {
			return out, fmt.Errorf("evalworker: %w", err)
		}
		out.Steps = append(out.Steps, step)
	}
	return out, nil
}

// makeJob makes the folder of a job with its id and, by write, its file, unless it has one.
func makeJob(folder, id, file string, write func(folder string) error) error {
	if found, err := exists(filepath.Join(folder, file)); found || err != nil {
		return err
	}
	if err := os.MkdirAll(folder, 0o755); err != nil {
		return err
	}
	if err := jobs.WriteID(folder, id); err != nil {
		return err
	}
	return write(folder)
}

// exists reports whether there is something at path.
func exists(path string) (bool, error) {
	_, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// StepDone reports whether a step of a search for subnetworks has its result.
func StepDone(s jobs.SubnetsStep) (done bool, err error) {
	switch {
	case s.Run != nil:
		var result front.Front
		result, err = front.Read(s.Path)
		done = !result.Partial
	case s.Training != nil:
		var res payload.FinishFinetuneResult
		res, err = training.ReadResult(s.Path)
		done = res.Steps >= s.Training.Steps
	default:
		return exists(s.Path)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return done, err
}

// ownTrainingWindows is the number of windows of a text that a model writes itself, to train its
// subnetworks on it as well.
const ownTrainingWindows = 4 * jobs.OwnWindows

// writeSubnetsText lets the model of a search for subnetworks write its text, unless the job names
// one or it exists.
func (w *Workbench) writeSubnetsText(ctx context.Context, job jobs.Subnets, path string, report Reporter) error {
	if job.Text != "" {
		return nil
	}
	s, err := w.host.Pool.Acquire(ctx, evaluator.Key{Ref: job.Model, Numerics: evaluator.MustParseNumerics(job.Numerics)})
	if err != nil {
		return err
	}
	defer w.host.Pool.Release(s)
	return inputs.WriteText(ctx, s, jobs.Run{Text: path, MaxWindows: cmp.Or(job.MaxWindows, ownTrainingWindows), SeqLen: job.SeqLen, Seed: job.Seed}, report)
}

// MakeModel writes the model of a step of a search for subnetworks, unless it exists.
func (w *Workbench) MakeModel(ctx context.Context, in payload.MakeModelInput, report Reporter) (payload.MakeModelResult, error) {
	at := func(name string) string { return filepath.Join(in.Folder, name) }
	out := payload.MakeModelResult{Path: at(in.Step)}
	job, err := jobs.ReadSubnets(in.Folder)
	if err != nil {
		return out, err
	}
	if job.HasExamples() {
		return payload.MakeModelResult{}, w.writeBase(ctx, in.Folder)
	}
	if found, err := exists(out.Path); found || err != nil {
		return out, err
	}
	// What is left of an attempt that was killed is replaced.
	x := ExportInput{Out: out.Path, Force: true, Text: job.TextIn(in.Folder), SeqLen: job.SeqLen, MaxWindows: 4, Command: "paretopress nas"}
	switch in.Step {
	case jobdir.StepSorted:
		if err := w.writeSubnetsText(ctx, job, x.Text, report); err != nil {
			return out, err
		}
		_, err := w.Sort(ctx, SortInput{Model: job.Model, Text: x.Text, SeqLen: job.SeqLen, Tokens: SortTokens, Out: out.Path}, report)
		return out, err
	case jobdir.StepTuned:
		x.Model, x.Delta, x.Format = at(jobdir.StepSorted), filepath.Join(at(jobdir.StepTune), training.DeltaFile), FormatHuggingFace
	case jobdir.StepSubnet:
		// The best of that size, as it is or after its training.
		x.Folder, x.Point, x.Text, x.Format = at(jobdir.StepSearch), search.TargetSize+"="+job.Size, "", FormatGGUF
	default:
		return out, fault.Job("evalworker: nas has no model %q", in.Step)
	}
	_, err = w.Export(ctx, x, report)
	return out, err
}
