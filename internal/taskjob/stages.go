package taskjob

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/answers"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/internal/shrink"
	"github.com/paretopress/paretopress/internal/taskfront"
	"github.com/paretopress/paretopress/internal/taskmodel"
	"github.com/paretopress/paretopress/internal/taskquant"
	"github.com/paretopress/paretopress/workflows/payload"
)

func (j *Job) trainingStep(round int) Step {
	stages := j.Plan.Rounds[round]
	step := Step{Name: fmt.Sprintf("train-%d", round+1), Takes: j.Plan.duration(shrink.Work(stages))}
	var does []string
	for _, stage := range stages {
		does = append(does, stage.Does)
		step.Parts = append(step.Parts, Part{
			Name:    "train " + stage.Name,
			Outputs: []string{inStage(stage.Name, modelFile), inStage(stage.Name, resultFile)},
			inputs:  func() ([]string, error) { return j.trainingInputs(stage) },
			run: func(ctx context.Context, o evaluator.Options, report payload.Reporter) error {
				return j.train(ctx, stage, o.Threads, report)
			},
		})
	}
	step.Does = strings.Join(slices.Compact(does), "; ")
	return step
}

func (j *Job) trainingInputs(stage shrink.Stage) ([]string, error) {
	start, err := j.startOf(stage)
	names := []string{j.answeredFile(), start}
	for _, from := range stage.From {
		names = append(names, inStage(from, resultFile))
	}
	return names, err
}

// startOf returns the model that a stage starts from. The stages that it chooses from must be done.
func (j *Job) startOf(stage shrink.Stage) (string, error) {
	results := map[string]shrink.Result{}
	for _, from := range stage.From {
		result, err := j.resultOf(from)
		if err != nil {
			return "", err
		}
		results[from] = result
	}
	parent := stage.Parent(results)
	if parent == "" {
		return baseFile, nil
	}
	return inStage(parent, modelFile), nil
}

func (j *Job) resultOf(stage string) (result shrink.Result, err error) {
	err = durable.ReadJSON(j.path(inStage(stage, resultFile)), &result)
	return result, err
}

func (j *Job) train(ctx context.Context, stage shrink.Stage, threads int, report payload.Reporter) error {
	set, err := j.examples()
	if err != nil {
		return err
	}
	start, err := j.startOf(stage)
	if err != nil {
		return err
	}
	data, err := taskmodel.Open(j.path(start), set)
	if err != nil {
		return err
	}
	dir := j.path(inStage(stage.Name, ""))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	files := shrink.Files{
		Start: j.path(start), Out: filepath.Join(dir, modelFile), Checkpoint: filepath.Join(dir, jobdir.Checkpoint),
	}
	result, err := shrink.Train(ctx, stage, data, files, shrink.Options{
		Threads: threads, Numerics: evaluator.MustParseNumerics(j.Settings.Numerics),
		Progress: func(done, total int, note string) {
			report(payload.Progress{Done: int64(done), Total: int64(total), Unit: "steps", Note: note})
		},
	})
	if err != nil {
		return err
	}
	if err := j.writeJSON(inStage(stage.Name, resultFile), result); err != nil {
		return err
	}
	return durable.RemoveAll(files.Checkpoint)
}

func (j *Job) quantizeStep(stage shrink.Stage) Step {
	return Step{
		Name: "quantize-" + j.labelOf(stage), Does: "quantize to at most " + machine.SizeText(stage.Bytes),
		Takes: j.Plan.quantizeTime(stage), quantizes: &stage,
		doneBy: []string{inStage(stage.Name, quantizedFile), inStage(stage.Name, scoresFile)},
	}
}

// labelOf returns what distinguishes the name of a stage's file from the others, such as 10MB.
func (j *Job) labelOf(stage shrink.Stage) string {
	return strings.TrimSuffix(strings.TrimPrefix(j.Plan.Files[stage.Name], "model-"), ".gguf")
}

// Run returns the quantization run that carries out a step, and its directory. For other steps the
// directory is empty. All earlier steps must be done.
func (j *Job) Run(s Step) (run jobs.Run, dir string, err error) {
	stage := s.quantizes
	if stage == nil {
		return run, "", nil
	}
	run, err = taskquant.Run(j.path(inStage(stage.Name, modelFile)), j.path(calibrationFile), stage.Bytes)
	run.Name, run.Seed, run.Numerics = j.Settings.Name+"-"+s.Name, j.Settings.Seed, j.Settings.Numerics
	return run, j.path(inStage(stage.Name, runDir)), err
}

func (j *Job) scoreStep(stage shrink.Stage) Step {
	part := Part{
		Name: "score " + stage.Name, Outputs: []string{inStage(stage.Name, scoresFile)},
		inputs: func() ([]string, error) {
			return []string{j.answeredFile(), inStage(stage.Name, quantizedFile), inStage(stage.Name, resultFile)}, nil
		},
		run: func(ctx context.Context, o evaluator.Options, report payload.Reporter) error {
			return j.score(ctx, stage.Name, answers.Options{Evaluator: o, Report: report})
		},
	}
	return Step{
		Name: "score-" + j.labelOf(stage), Does: "let " + j.Plan.Files[stage.Name] + " answer the held-out examples",
		Takes: j.Plan.scoreTime(stage), Parts: []Part{part}, Command: j.Settings.Fitness().CommandID(),
	}
}

func (j *Job) score(ctx context.Context, stage string, o answers.Options) error {
	// A worker only runs commands that its own user has given it, never a line from a stored job.
	command := j.Settings.Fitness().CommandID()
	o.Command, o.Limit = o.Evaluator.Commands[command], j.Settings.FitnessLimit
	if command != "" && o.Command == "" {
		return fault.Job("this worker may not run the fitness command %q; see worker --allow-command", j.Settings.FitnessCommand)
	}
	set, err := j.examples()
	if err != nil {
		return err
	}
	trained, err := j.resultOf(stage)
	if err != nil {
		return err
	}
	quantized := j.path(inStage(stage, quantizedFile))
	info, err := os.Stat(quantized)
	if err != nil {
		return err
	}
	file := taskfront.File{Name: j.Plan.Files[stage], Bytes: info.Size(), Parameters: trained.Parameters, Layers: trained.Layers}
	file.Scores, err = answers.Score(ctx, quantized, set, j.Plan.Base.LongestAnswer, o)
	if err != nil {
		return err
	}
	return j.writeJSON(inStage(stage, scoresFile), file)
}
