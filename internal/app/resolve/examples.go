package resolve

import (
	"cmp"
	"context"
	"path/filepath"
	"strings"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/answers"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/examples"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/internal/shrink"
	"github.com/paretopress/paretopress/internal/taskjob"
	"github.com/paretopress/paretopress/model"
)

// planTask completes a nas job with examples. For a new job it finds all bad input, and plans the stages.
func (rs *Resolver) planTask(ctx context.Context, job jobs.Subnets, at catalog.Where) (p SubnetsPlan, err error) {
	job.Size = sameSize(job.Size)
	if err := job.Validate(); err != nil {
		return p, fault.AsUsage(err)
	}
	if strings.EqualFold(filepath.Ext(at.Out), ".gguf") {
		return p, fault.BadSetting("out", "nas writes several files, so give a directory; the selected file in it is %s", jobdir.Selected)
	}
	if err := absoluteTask(&job); err != nil {
		return p, err
	}
	in, err := rs.openTask(ctx, &job)
	if err != nil {
		return p, err
	}
	p.Plan, err = subnetsShape.place(rs, job.Name, job, at, job.Model, job.Teacher)
	if err != nil {
		return p, err
	}
	if p.Exists {
		return rs.storedSubnets(p.Plan)
	}
	if err := rs.tryTask(ctx, job, in); err != nil {
		return p, fault.AsUsage(err)
	}
	// The free memory changes from minute to minute, and the plan should not.
	in.Memory = cmp.Or(int64(rs.Cache.Most), evaluator.MachineMemory()/4*3)
	in.Speed = shrink.Speed(in.Model.Config(), shrink.Options{
		Threads: rs.ThreadCount(), Numerics: evaluator.MustParseNumerics(job.Numerics),
	})
	p.examples = in.Examples
	p.Task, err = taskjob.New(p.Folder, job, in)
	if err != nil {
		return p, fault.AsUsage(err)
	}
	return p, checkTaskDir(p.Task)
}

// absoluteTask makes the paths of a job with examples absolute.
func absoluteTask(job *jobs.Subnets) error {
	if job.Fitness().BringsCommand() {
		line, err := AbsoluteCommand(job.FitnessCommand)
		if err != nil {
			return fault.BadSetting("fitness-command", "%w", err)
		}
		job.FitnessCommand = line
	}
	return absolutePaths(pathSetting{"model", &job.Model, true}, pathSetting{"teacher", &job.Teacher, true},
		pathSetting{"examples", &job.Examples, true}, pathSetting{"test", &job.Test, true})
}

// openTask reads the examples and opens the models, and records their digests in the job. The
// examples come first, since a download may take long.
func (rs *Resolver) openTask(ctx context.Context, job *jobs.Subnets) (in taskjob.Inputs, err error) {
	in.Examples, err = rs.readExamples(*job)
	if err != nil {
		return in, fault.AsUsage(err)
	}
	job.ExamplesDigest = durable.Digest(in.Examples.Encode())
	in.Model, job.ModelDigest, err = rs.openPinned(ctx, &job.Model)
	if err != nil {
		return in, err
	}
	if c := in.Model.Config(); c.Listed() {
		return in, fault.Unsupported("nas cannot train %s; use it as --teacher for another --model", c.Family())
	}
	if job.Teacher != "" {
		in.Teacher, job.TeacherDigest, err = rs.openPinned(ctx, &job.Teacher)
	}
	return in, err
}

func (rs *Resolver) readExamples(job jobs.Subnets) (*examples.Set, error) {
	set, warnings, err := examples.Read(examples.Source{
		Path: job.Examples, Test: job.Test, PromptField: job.PromptField, AnswerField: job.AnswerField,
		Teacher: job.Teacher != "",
	})
	if err != nil {
		return nil, err
	}
	if job.Teacher != "" && len(set.Unanswered()) == 0 {
		return nil, fault.Setting("teacher", "every example has an answer, so the teacher has nothing to do; leave it out")
	}
	if job.Model == jobs.Builtin && job.Examples != examples.Builtin {
		warnings = append(warnings, "the built-in model is a toy; for a real task, give a pretrained --model")
	}
	for _, warning := range warnings {
		rs.Say("warning %s", warning)
	}
	return set, nil
}

// openPinned opens a model and returns its digest. It pins a reference to the Hub to a commit.
func (rs *Resolver) openPinned(ctx context.Context, ref *string) (*model.Checkpoint, string, error) {
	if err := rs.fetchModels(ctx, ref); err != nil {
		return nil, "", err
	}
	ck, err := rs.OpenAny(ctx, *ref)
	if err != nil {
		return nil, "", err
	}
	digest, err := ck.Digest()
	return ck, digest, err
}

// tryTask checks the teacher and the fitness command, which would otherwise fail much later.
func (rs *Resolver) tryTask(ctx context.Context, job jobs.Subnets, in taskjob.Inputs) error {
	if in.Teacher != nil {
		o := answers.Options{Evaluator: rs.Options().WithDefaults()}
		if err := answers.CheckTeacher(in.Teacher, in.Examples.Unanswered(), o); err != nil {
			return err
		}
	}
	if job.Fitness().BringsCommand() {
		return answers.TryCommand(ctx, job.FitnessCommand, in.Examples)
	}
	if job.FitnessCommand != "" {
		rs.Say("warning %[1]s is the name of a command, so the job will wait for a worker that has --allow-command %[1]s=COMMAND",
			job.FitnessCommand)
	}
	return nil
}

// checkTaskDir returns an error if a new job's files do not fit into its directory.
func checkTaskDir(job *taskjob.Job) error {
	if err := job.CheckFree(); err != nil {
		return catalog.Taken(fault.BadSetting("out", "%w; choose another directory", err))
	}
	disk, free, known := machine.DiskOf(job.Dir)
	if need := job.Plan.Disk(); known && need > free {
		return fault.Setting("out", "the job needs up to %s in %s, but only %s are free; choose another disk",
			ui.Megabytes(need), disk, ui.Megabytes(free))
	}
	return nil
}
