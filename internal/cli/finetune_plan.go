package cli

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"go.yaml.in/yaml/v3"

	"github.com/paretopress/paretopress/evalworker/inputs"
	"github.com/paretopress/paretopress/evalworker/training"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/workflows/payload"
)

// trainingPlan is a training that is about to be started or resumed.
type trainingPlan = planOf[jobs.Training]

var trainingShape = shape[jobs.Training]{trainingKind, jobs.ReadTraining, func(j jobs.Training) ([]byte, error) {
	j.Bank = ""
	return yaml.Marshal(j)
}, inputs.RenewedTraining}

// trained reports whether all steps of a training were made and measured.
func trained(folder string, job jobs.Training) (bool, error) {
	res, err := readTrained(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil && res.Steps >= job.Steps, err
}

// planTraining derives the training's id and folder from the job and checks what the folder holds.
// As for runs, --resume begins a job that is named and has not begun.
func (s *session) planTraining(ctx context.Context, r request[jobs.Training]) (trainingPlan, error) {
	named := r.file || r.types("model", "text", "config")
	if r.resume && r.out != "" && !named {
		p, err := trainingShape.begun(s, r)
		if err != nil {
			return p, err
		}
		_, changed, err := inputs.RenewedTraining(p.folder, p.job)
		if len(changed) > 0 {
			err = jobs.ChangedSince(changed[0], trainingKind.name, p.folder)
		}
		return p, err
	}
	job, err := s.buildTraining(ctx, r)
	if err == nil && r.resume && named && r.out != "" { // which changed inputs must refuse
		_, err = trainingShape.renew(s, job.Name, job, r.where)
	}
	if err != nil {
		return trainingPlan{}, err
	}
	r.resume = r.resume && !named
	return trainingShape.place(s, job.Name, job, r.where, job.Model, job.Teacher)
}

// buildTraining builds the job of a training as buildJob does for a run.
func (s *session) buildTraining(ctx context.Context, r request[jobs.Training]) (jobs.Training, error) {
	job, err := r.checked(s.home())
	if err != nil {
		return job, err
	}
	switch density, params := r.types("density"), r.types("params"); { // one replaces the other
	case density && !params:
		job.Params = 0
	case params && !density:
		job.Density = 0
	}
	job.Instructions = job.Instructions || !job.HasInstructions() && jobs.HasInstructions(job.Text)
	job.SetNew(s.fastByDefault())
	if err := training.Validate(job); err != nil {
		return job, fault.AsUsage(err)
	}
	if job.Bank != "" && job.Config == "" {
		return job, fault.Usage("--bank needs --config")
	}
	err = absolutePaths(pathFlag{"model", &job.Model, true}, pathFlag{"teacher", &job.Teacher, true}, pathFlag{"config", &job.Config, true}, pathFlag{"bank", &job.Bank, true}, pathFlag{"subnets", &job.Subnets, true}, pathFlag{"text", &job.Text, true})
	if err != nil {
		return job, err
	}
	return job, s.fetchModels(ctx, &job.Model, &job.Teacher) // last: it may take long
}

// readTrained reads the result of a training. If the training has not ended the error is
// fs.ErrNotExist.
func readTrained(folder string) (payload.FinishFinetuneResult, error) {
	if _, err := os.Stat(filepath.Join(folder, jobdir.Result)); err != nil {
		return payload.FinishFinetuneResult{}, err
	}
	return training.ReadResult(folder)
}

// learnt returns how many tokens a training has learnt from, as of its result or last checkpoint,
// and how many it will have at its end. Instructions are shorter than a window, so that the job
// alone does not tell.
func learnt(folder string, job jobs.Training) (tokens, all int64) {
	tokens, steps := training.Learnt(folder)
	if res, err := readTrained(folder); err == nil {
		tokens, steps = res.Tokens, res.Steps
	}
	if steps == 0 {
		return 0, job.Tokens()
	}
	return tokens, tokens * int64(job.Steps) / int64(steps)
}
