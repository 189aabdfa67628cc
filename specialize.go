package paretopress

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/taskfront"
	"github.com/paretopress/paretopress/workflows"
)

// Task describes one narrow task by examples. A zero field has the command's default.
type Task struct {
	// Model is the pretrained model to start from, given as in [Job].
	Model string
	// Examples is a JSONL, JSON or CSV file with prompts and answers, or "builtin". It is required.
	Examples string
	// Test is a separate file of test examples. By default, a part of Examples is held out.
	Test string
	// Teacher is a model that answers the prompts that have no answer.
	Teacher string
	// Size is the maximum size of the selected file, such as "10MB". By default, the smallest file
	// within two points of the best validation accuracy is selected.
	Size string
	// Time is how long the job should take on this machine. It sets the amount of training in
	// advance, and is not a deadline.
	Time time.Duration
	// Settings holds any other key of a nas job file, such as "answer-field" or "work", as in [Job].
	Settings map[string]string
}

// TaskResult is the result of [Specialize].
type TaskResult struct {
	ID, Folder string     // the job's ID and directory
	Files      []TaskFile // from the smallest to the largest
	Selected   *TaskFile  // It is nil if no file fits Task.Size yet.
	Problems   []string   // If the selected file is not good enough, these sentences say why.
}

// TaskFile is a GGUF file that does one task. Its accuracies are between 0 and 1.
type TaskFile struct {
	Path       string
	Bytes      int64
	Validation float64 // the accuracy that the selection goes by
	// Accuracy is measured on the test examples. Low and High bound its 95 % confidence interval.
	Accuracy, Low, High float64
	Latency             time.Duration // the time of one answer, or 0 if it was not measured
}

// StepTask is the [Progress.Step] in which [Specialize] asks the teacher, trains or scores a file.
const StepTask = workflows.ActivityRunPart

// Specialize finds the smallest model that does a task, like "paretopress nas --examples". It prunes
// the model while it trains it on the examples, quantizes several sizes, and scores each file.
//
// It works in this process, so [Options.Client] must be nil, and [Options.Out] names a directory.
// Repeating the call resumes the job. If an error occurs after the work has begun, the result has
// the files that were scored so far. The kinds of errors are those of [Compress].
func Specialize(ctx context.Context, task Task, o Options) (_ TaskResult, err error) {
	request, names, err := task.request(o.Out)
	defer classify(&err, names)
	if err != nil {
		return TaskResult{}, err
	}
	if o.Client != nil {
		return TaskResult{}, fault.Usage("a task runs only in this process; leave Options.Client nil")
	}
	if fitness := request.Job.Fitness(); fitness.FitnessCommand != "" && !fitness.BringsCommand() {
		return TaskResult{}, fault.BadSetting("fitness-command", "only workers know commands by name; give a command line with {answers}")
	}
	rs, err := o.resolver(names)
	if err != nil {
		return TaskResult{}, err
	}
	rs.Catalog.OnlyData, rs.Catalog.StartAgain = o.Out == "", true
	p, err := rs.PlanSubnets(ctx, request)
	rs.CloseModels()
	if err != nil {
		return TaskResult{}, err
	}
	release, err := rs.Catalog.Enter(ctx, catalog.Subnets, p.Location, true, p.Write)
	if err != nil {
		return TaskResult{}, err
	}
	defer release()
	rs.Commands = p.Job.Fitness().OwnCommand()
	w := evalworker.NewWorkbench(rs.Options())
	defer func() { _ = w.Close() }() // All results are stored already.
	err = inProcess(ctx, p.Folder, func() error { return w.RunSubnets(ctx, p.Folder, rs.Watch) })
	result, unread := taskResultAt(p.Location)
	return result, cmp.Or(err, unread)
}

// request returns the task as the command would have it, and the fields that its flags stand for.
func (t Task) request(out string) (resolve.Request[jobs.Subnets], fieldNames, error) {
	settings, names := map[string]string{"examples": ""}, fieldNames{}
	maps.Copy(settings, t.Settings)
	for _, key := range resolve.Keys[jobs.Subnets]() {
		names[key] = fmt.Sprintf("Task.Settings[%q]", key)
	}
	fields := map[string]string{
		"Model": t.Model, "Examples": t.Examples, "Test": t.Test, "Teacher": t.Teacher, "Size": t.Size, "Time": "",
	}
	if t.Time != 0 {
		fields["Time"] = t.Time.String()
	}
	for field, value := range fields {
		key := strings.ToLower(field)
		names[key] = "Task." + field
		if value != "" {
			settings[key] = value
		}
	}
	var typed []resolve.Setting
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		names[key] = cmp.Or(names[key], fmt.Sprintf("Task.Settings[%q]", key))
		typed = append(typed, resolve.Setting{Key: key, Value: settings[key]})
	}
	r, err := resolve.NewRequest[jobs.Subnets](resolve.File{}, typed, nil)
	r.Out = out
	return r, names, err
}

func taskResultAt(at catalog.Location) (TaskResult, error) {
	stored, err := taskfront.Read(at.Folder)
	result := TaskResult{ID: at.ID, Folder: at.Folder, Problems: stored.Problems}
	for _, f := range stored.Files {
		file := TaskFile{
			Path: filepath.Join(at.Folder, f.Name), Bytes: f.Bytes, Validation: f.Validation.Value,
			Accuracy: f.Test.Value, Low: f.Test.Low, High: f.Test.High,
		}
		if f.Latency != nil {
			file.Latency = time.Duration(f.Latency.Milliseconds * float64(time.Millisecond))
		}
		if f.Name == stored.Selected {
			result.Selected = &file
		}
		result.Files = append(result.Files, file)
	}
	return result, err
}
