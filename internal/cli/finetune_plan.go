package cli

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"github.com/paretopress/paretopress/evalworker/inputs"
	"github.com/paretopress/paretopress/evalworker/training"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/workflows/payload"
)

// trainingPlan is a training that is about to be started or resumed.
type trainingPlan struct {
	jobLocation
	job jobs.Training
}

// done reports whether all steps were made and measured.
func (p trainingPlan) done() (bool, error) {
	res, err := readTrained(p.folder)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil && res.Steps >= p.job.Steps, err
}

// planTraining derives the training's id and folder from the job and checks what the folder holds.
// As for runs, --resume begins a job that is named and has not begun.
func (s *session) planTraining(ctx context.Context, flags *pflag.FlagSet, rf runFlags) (trainingPlan, error) {
	named := anyChanged(flags, "model", "text", "config", "file")
	if rf.resume && rf.out != "" && !named {
		return s.planResumedTraining(flags, rf.out)
	}
	job, err := s.buildTraining(ctx, flags, rf.file)
	if err != nil {
		return trainingPlan{}, err
	}
	job, err = renew(s, trainingKind, job.Name, job, rf, trainingKey, trainingKeyIn, inputs.RenewedTraining)
	if err != nil {
		return trainingPlan{}, err
	}
	key, err := trainingKey(job)
	if err != nil {
		return trainingPlan{}, err
	}
	rf.resume = rf.resume && !named
	at, err := s.locate(trainingKind, job.Name, key, rf, trainingKeyIn, job.Model, job.Teacher)
	return trainingPlan{at, job}, err
}

// planResumedTraining reads everything from the folder of an earlier training.
func (s *session) planResumedTraining(flags *pflag.FlagSet, out string) (trainingPlan, error) {
	of := pflag.NewFlagSet("job", pflag.ContinueOnError)
	finetuneFlags(of, &jobs.Training{})
	at, err := s.locateResumed(trainingKind, flags, of, out)
	p := trainingPlan{jobLocation: at}
	if err == nil {
		p.job, err = jobs.ReadTraining(p.folder)
	}
	if err != nil {
		return p, err
	}
	_, changed, err := inputs.RenewedTraining(p.folder, p.job)
	if len(changed) > 0 {
		err = jobs.ChangedSince(changed[0], trainingKind.name, p.folder)
	}
	return p, err
}

// buildTraining builds the job of a training as buildJob does for a run.
func (s *session) buildTraining(ctx context.Context, flags *pflag.FlagSet, file string) (jobs.Training, error) {
	job, err := readJob(flags, file, finetuneFlags)
	if err == nil {
		err = expandJob(s, &job, finetuneFlags)
	}
	if err != nil {
		return job, err
	}
	switch density, params := flags.Changed("density"), flags.Changed("params"); { // one replaces the other
	case density && !params:
		job.Params = 0
	case params && !density:
		job.Density = 0
	}
	job.Instructions = job.Instructions || !job.HasInstructions() && jobs.HasInstructions(job.Text)
	job.SetNew(s.fastByDefault())
	if err := training.Validate(job); err != nil {
		return job, usageError{err}
	}
	if job.Bank != "" && job.Config == "" {
		return job, usagef("--bank needs --config")
	}
	err = absolutePaths(pathFlag{"--model", &job.Model, true}, pathFlag{"--teacher", &job.Teacher, true}, pathFlag{"--config", &job.Config, true}, pathFlag{"--bank", &job.Bank, true}, pathFlag{"--subnets", &job.Subnets, true}, pathFlag{"--text", &job.Text, true})
	if err != nil {
		return job, err
	}
	return job, s.fetchModels(ctx, &job.Model, &job.Teacher) // last: it may take long
}

// trainingKey returns the job without the settings that do not affect the result, so that equal
// work has equal ids.
func trainingKey(j jobs.Training) ([]byte, error) {
	j.Bank = ""
	return yaml.Marshal(j)
}

// trainingKeyIn returns the key of the training in a folder.
func trainingKeyIn(folder string) ([]byte, error) {
	old, err := jobs.ReadTraining(folder)
	if err != nil {
		return nil, err
	}
	return trainingKey(old)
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
