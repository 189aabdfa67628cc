package taskjob

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/shrink"
	"github.com/paretopress/paretopress/internal/taskmodel"
	"github.com/paretopress/paretopress/internal/taskquant"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Step is a step of the job. It has parts, or it quantizes a stage, or it is [Job.WriteBase].
type Step struct {
	Name, Does string
	Takes      time.Duration
	Parts      []Part
	Command    string // the fitness command that a worker needs for the parts, by its ID

	quantizes *shrink.Stage
	doneBy    []string // If one of these files exists, the step is done whatever its parts say.
}

// Part is work that any worker can do, given copies of a few files.
type Part struct {
	Name    string
	Outputs []string // They share a directory, which also holds the checkpoint.
	Teacher bool     // It needs the teacher model.

	inputs func() ([]string, error)
	run    func(context.Context, evaluator.Options, payload.Reporter) error
}

// Steps returns the steps in their order. It reads no files.
func (j *Job) Steps() (steps []Step) {
	p := &j.Plan
	if p.Unanswered > 0 {
		steps = append(steps, j.teacherStep())
	}
	steps = append(steps, Step{
		Name: "vocabulary", Does: fmt.Sprintf("prune the vocabulary to %d tokens", p.Base.Vocab),
		Takes: stepOverhead, doneBy: []string{calibrationFile},
	})
	for i, round := range p.Rounds {
		steps = append(steps, j.trainingStep(i))
		for _, stage := range round {
			if stage.Bytes > 0 {
				steps = append(steps, j.quantizeStep(stage), j.scoreStep(stage))
			}
		}
	}
	return steps
}

// Unfinished returns the parts of a step that lack their outputs, and whether the step is done.
func (j *Job) Unfinished(s Step) (parts []Part, done bool) {
	if slices.ContainsFunc(s.doneBy, j.has) {
		return nil, true
	}
	for _, part := range s.Parts {
		if !j.has(part.Outputs[len(part.Outputs)-1]) {
			parts = append(parts, part)
		}
	}
	return parts, len(s.Parts) > 0 && len(parts) == 0
}

// Next returns the first step that is not done, or nil if all are.
func (j *Job) Next() *Step {
	for _, step := range j.Steps() {
		if _, done := j.Unfinished(step); !done {
			return &step
		}
	}
	return nil
}

// Inputs returns the files that a part reads. All earlier steps must be done.
func (p Part) Inputs() ([]string, error) {
	names, err := p.inputs()
	return append(names, jobdir.SubnetsJob, jobdir.Plan), err
}

// RunPart does the part with a name, unless it is done.
func (j *Job) RunPart(ctx context.Context, name string, o evaluator.Options, report payload.Reporter) error {
	for _, step := range j.Steps() {
		parts, _ := j.Unfinished(step)
		for _, part := range parts {
			if part.Name == name {
				return part.run(ctx, o, report)
			}
		}
	}
	return nil
}

// WriteBase writes the model that the first stages start from, and the calibration data for
// quantization. With a teacher, it first gathers the answers and completes the plan.
func (j *Job) WriteBase(ctx context.Context, o evaluator.Options) error {
	if err := j.gatherAnswers(); err != nil {
		return err
	}
	set, err := j.examples()
	if err != nil {
		return err
	}
	ck, err := j.openModel(ctx, j.Settings.Model, j.Settings.ModelDigest, o)
	if err != nil {
		return err
	}
	defer func() { _ = ck.Close() }() // It is only read.
	base, err := taskmodel.Design(ck, set, j.Plan.Goal.Size)
	if err != nil {
		return err
	}
	if err := j.completePlan(ck.Config(), base.Summary, set); err != nil {
		return err
	}
	if err := base.Write(ctx, j.path(baseFile)); err != nil {
		return err
	}
	data, err := taskmodel.Open(j.path(baseFile), set)
	if err != nil {
		return err
	}
	return taskquant.WriteCalibration(j.path(calibrationFile), data)
}
