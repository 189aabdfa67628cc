package resolve

import (
	"context"

	"go.yaml.in/yaml/v3"

	"github.com/paretopress/paretopress/evalworker/inputs"
	"github.com/paretopress/paretopress/evalworker/training"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/filecheck"
	"github.com/paretopress/paretopress/internal/jobs"
)

// TrainingPlan is a training that is about to be started or resumed.
type TrainingPlan = Plan[jobs.Training]

var trainingShape = shape[jobs.Training]{catalog.Training, jobs.ReadTraining, func(j jobs.Training) ([]byte, error) {
	j.Bank = ""
	return yaml.Marshal(j)
}, inputs.RenewedTraining}

// PlanTraining derives the training's id and folder from the job and checks what the folder holds.
// As for runs, --resume begins a job that is named and has not begun.
func (rs *Resolver) PlanTraining(ctx context.Context, r Request[jobs.Training]) (TrainingPlan, error) {
	if err := rs.Catalog.CheckWritable(r.Where); err != nil {
		return TrainingPlan{}, err
	}
	named := r.File || r.types("model", "text", "config")
	if r.Resume && r.Out != "" && !named {
		p, err := trainingShape.begun(rs, r)
		if err != nil {
			return p, err
		}
		job := p.Job
		job.Config = job.WithCopies(p.Folder).Config // Whatever became of the original does not matter.
		_, changed, err := inputs.RenewedTraining(p.Folder, job)
		if len(changed) > 0 {
			err = jobs.ChangedSince(changed[0], catalog.Training.Name, p.Folder)
		}
		return p, err
	}
	job, err := rs.buildTraining(ctx, r)
	if err == nil && r.Resume && named && r.Out != "" { // which changed inputs must refuse
		_, err = trainingShape.renew(rs, job.Name, job, r.Where)
	}
	if err != nil {
		return TrainingPlan{}, err
	}
	r.Resume = r.Resume && !named
	return trainingShape.place(rs, job.Name, job, r.Where, job.Model, job.Teacher)
}

// buildTraining builds the job of a training as BuildJob does for a run.
func (rs *Resolver) buildTraining(ctx context.Context, r Request[jobs.Training]) (jobs.Training, error) {
	job, err := r.Checked(rs.Catalog.Home())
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
	job.SetNew(rs.FastByDefault())
	if err := training.Validate(job); err != nil {
		return job, fault.AsUsage(err)
	}
	if job.Bank != "" && job.Config == "" {
		return job, fault.Usage("--bank needs --config")
	}
	job.Bank = rs.FindBank(job.Bank)
	isNew := !r.Resume // A training that has begun has copies of its inputs, and its bank can be rebuilt.
	err = absolutePaths(pathSetting{"model", &job.Model, true}, pathSetting{"teacher", &job.Teacher, true},
		pathSetting{"config", &job.Config, isNew}, pathSetting{"bank", &job.Bank, isNew},
		pathSetting{"subnets", &job.Subnets, isNew}, pathSetting{"text", &job.Text, isNew})
	if err != nil {
		return job, err
	}
	if err := rs.fetchModels(ctx, &job.Model, &job.Teacher); err != nil { // late: it may take long
		return job, err
	}
	if ck, err := rs.OpenAny(ctx, job.Model); err == nil && job.Config == "" && filecheck.Quantized(ck) {
		rs.Say("warning the model is quantized, but merging a fine-tuning stores its trained matrices in 16 bits; " +
			"to keep the size, use run --size --heal on the original model")
	}
	job.Teacher, err = rs.settleTeacher(ctx, job.Model, job.Teacher)
	return job, err
}
