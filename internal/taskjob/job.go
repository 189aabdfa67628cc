// Package taskjob is the directory of a nas job with examples: its plan, its steps and their
// results. It knows neither Temporal nor stores.
//
// The directory is the job's only state. Each step is a function from files to files, and it is done
// when its last output exists, so any step can be interrupted and repeated.
package taskjob

import (
	"context"
	"errors"
	"os"
	"path"
	"path/filepath"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/examples"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/model"
)

// Files that all stages share. Names in this package are relative to the job's directory and have
// forward slashes.
const (
	examplesFile    = jobdir.Inputs + "/examples.json"
	labelledFile    = jobdir.Inputs + "/labelled.json" // the examples after the teacher has answered
	baseFile        = jobdir.Inputs + "/base.gguf"
	calibrationFile = jobdir.Inputs + "/calibration.jsonl"
)

// Files of a stage, in the order in which they are written.
const (
	modelFile     = "model.gguf" // in 16 bits
	resultFile    = "result.json"
	runDir        = "quantize"
	quantizedFile = "quantized.gguf" // It moves to the job's directory once it is scored.
	scoresFile    = "scores.json"
)

// Job is a job with its plan.
type Job struct {
	Dir      string
	Settings jobs.Subnets
	Plan     Plan
}

// Open reads the job in a directory.
func Open(dir string) (*Job, error) {
	settings, err := jobs.ReadSubnets(dir)
	if err != nil {
		return nil, err
	}
	j := &Job{Dir: dir, Settings: settings}
	return j, durable.ReadJSON(j.path(jobdir.Plan), &j.Plan)
}

// IsAt reports whether a directory holds a nas job with examples.
func IsAt(dir string) bool {
	settings, err := jobs.ReadSubnets(dir)
	return err == nil && settings.HasExamples()
}

// Create writes a new job into its directory, with its own copy of the examples.
func (j *Job) Create(set *examples.Set) error {
	if j.has(jobdir.SubnetsJob) && j.has(jobdir.Plan) { // A concurrent call was faster, and its plan holds.
		return nil
	}
	if err := set.Save(j.path(examplesFile)); err != nil {
		return err
	}
	if err := j.writeJSON(jobdir.Plan, j.Plan); err != nil {
		return err
	}
	return j.Settings.Write(j.Dir)
}

// CheckFree returns an error if the job would overwrite a file in its directory.
func (j *Job) CheckFree() error {
	return durable.Free(j.Dir, nil, append(jobdir.Examples.Names(jobdir.Replaced), j.Plan.products()...)...)
}

// Remove removes the files of [jobdir.Examples]. Unless all is set, it keeps the quantized models
// and the teacher's answers.
func Remove(dir string, all bool, keep jobdir.Keep) error {
	j, err := Open(dir)
	if j == nil { // Without a plan, the files with fixed names can still be removed.
		return err
	}
	for _, stage := range j.Plan.stages() {
		if err := jobdir.RemoveTree(j.path(inStage(stage.Name, runDir)), keep); err != nil {
			return err
		}
	}
	if !all {
		return jobdir.Examples.Remove(dir, keep, jobdir.Examples.Names(jobdir.Product)...)
	}
	for _, name := range j.Plan.products() {
		if err := jobdir.RemoveModel(j.path(name), keep); err != nil {
			return err
		}
	}
	return jobdir.Examples.Remove(dir, keep)
}

func inStage(stage, name string) string { return path.Join(jobdir.Stages, stage, name) }

func (j *Job) path(name string) string { return filepath.Join(j.Dir, filepath.FromSlash(name)) }

func (j *Job) has(name string) bool {
	_, err := os.Stat(j.path(name))
	return err == nil
}

func (j *Job) writeJSON(name string, v any) error {
	return durable.Write(j.path(name), durable.EncodeJSON(v))
}

// answeredFile returns the file in which every example has an answer.
func (j *Job) answeredFile() string {
	if j.Plan.Unanswered > 0 {
		return labelledFile
	}
	return examplesFile
}

func (j *Job) examples() (*examples.Set, error) { return examples.Load(j.path(j.answeredFile())) }

// openModel opens a model and checks that it is the one that the job was started with.
func (j *Job) openModel(ctx context.Context, ref, digest string, o evaluator.Options) (*model.Checkpoint, error) {
	location, err := evaluator.Locate(ctx, ref, o.Hub, nil)
	if err != nil {
		return nil, err
	}
	ck, err := model.OpenAny(location)
	if err != nil {
		return nil, err
	}
	now, err := ck.Digest()
	if err == nil && now != digest {
		err = jobs.ChangedSince(ref, "search", j.Dir)
	}
	if err != nil {
		return nil, errors.Join(err, ck.Close())
	}
	return ck, nil
}
