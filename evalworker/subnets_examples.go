package evalworker

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/evalworker/remote"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/taskfront"
	"github.com/paretopress/paretopress/internal/taskjob"
	"github.com/paretopress/paretopress/workflows/payload"
)

// maxParts limits the parts that are started together, since Temporal limits pending activities.
const maxParts = 200

// prepareTask is [Workbench.PrepareSubnets] for a job with examples.
func (w *Workbench) prepareTask(ctx context.Context, in payload.PrepareSubnetsInput, link *remote.Link) (out payload.PrepareSubnetsResult, err error) {
	job, err := taskjob.Open(in.Folder)
	if err != nil {
		return out, err
	}
	if err := w.host.Forget(filepath.Join(in.Folder, jobdir.Stages)); err != nil {
		return out, err
	}
	for {
		result, err := job.Publish()
		if err != nil {
			return out, err
		}
		out = taskProgress(job, result)
		next := job.Next()
		if next == nil {
			return out, nil
		}
		if len(next.Parts) == 0 {
			at := slices.IndexFunc(out.Steps, func(s payload.SubnetsStep) bool { return s.Name == next.Name })
			out.Steps[at].Run, err = prepareQuantization(job, *next, in.ID)
			return out, err
		}
		parts, collected, err := shareParts(ctx, link, job, *next)
		if err != nil || !collected {
			out.Parts, out.Needs.Command = parts, next.Command
			return out, err
		}
	}
}

// taskProgress returns the steps and the files of a job with examples.
func taskProgress(job *taskjob.Job, result taskfront.Result) (out payload.PrepareSubnetsResult) {
	for _, s := range job.Steps() {
		left, done := job.Unfinished(s)
		out.Steps = append(out.Steps, payload.SubnetsStep{
			Name: s.Name, Does: s.Does, Takes: s.Takes, Done: done, Parts: len(s.Parts), PartsDone: len(s.Parts) - len(left),
		})
	}
	for _, f := range result.Files {
		out.Files = append(out.Files, payload.ScoredFile{
			Path: filepath.Join(job.Dir, f.Name), Bytes: f.Bytes, Validation: f.Validation.Value, Test: f.Test.Value,
		})
	}
	return out
}

// prepareQuantization makes the directory of a step's run. It returns nil if the step is no run.
func prepareQuantization(job *taskjob.Job, step taskjob.Step, jobID string) (*payload.RunInput, error) {
	run, dir, err := job.Run(step)
	if dir == "" || err != nil {
		return nil, err
	}
	in := RunInput(dir, jobID+"/"+step.Name, run) // The slash keeps workers from adopting it as a job.
	in.Quick = true
	// Its paths are absolute, so it starts afresh if the job's directory has moved.
	if old, err := jobs.ReadRun(dir); err == nil && old.Model != run.Model {
		if err := durable.RemoveAll(dir); err != nil {
			return nil, err
		}
	}
	return &in, makeJob(dir, in.ID, jobdir.RunJob, run.Write)
}

// shareParts offers the unfinished parts of a step to the workers. collected reports that the store
// had the outputs of some of them, so the job has come further than its directory said.
func shareParts(ctx context.Context, link *remote.Link, job *taskjob.Job, step taskjob.Step) (list []payload.SubnetsPart, collected bool, err error) {
	parts, _ := job.Unfinished(step)
	parts = parts[:min(len(parts), maxParts)]
	for _, part := range parts {
		inputs, err := part.Inputs()
		if err != nil {
			return nil, false, err
		}
		offer := remote.Part{Inputs: inputs, Outputs: part.Outputs}
		if part.Teacher {
			offer.Model, offer.ModelDigest = job.Settings.Teacher, job.Settings.TeacherDigest
		}
		shared, done, err := link.SharePart(ctx, job.Dir, offer)
		if err != nil {
			return nil, false, err
		}
		collected = collected || done
		list = append(list, payload.SubnetsPart{Folder: job.Dir, Name: part.Name, Shared: shared, Among: len(parts)})
	}
	return list, collected, nil
}

func (w *Workbench) writeBase(ctx context.Context, folder string) error {
	job, err := taskjob.Open(folder)
	if err != nil {
		return err
	}
	return job.WriteBase(ctx, w.host.Options)
}

// RunPart does a part of a step of a job with examples, unless it is done. A part that was started
// alone uses all threads of the workbench.
func (w *Workbench) RunPart(ctx context.Context, in payload.SubnetsPart, report Reporter) (struct{}, error) {
	o := w.host.Options
	together := max(1, min(o.Slots, in.Among))
	o.Threads, o.Slots = max(1, o.Threads/together), 1
	run := func(folder, teacher string) error {
		job, err := taskjob.Open(folder)
		if err != nil {
			return err
		}
		job.Settings.Teacher = cmp.Or(teacher, job.Settings.Teacher)
		return job.RunPart(ctx, in.Name, o, report)
	}
	if in.Shared == "" {
		return struct{}{}, run(in.Folder, "")
	}
	return struct{}{}, w.link.RunPart(ctx, in.Shared, run)
}
