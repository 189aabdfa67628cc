package cli

import (
	"cmp"
	"context"
	"fmt"

	"go.yaml.in/yaml/v3"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/inputs"
	"github.com/paretopress/paretopress/evalworker/training"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/search"
)

// subnetsPlan is a search for subnetworks that is about to be started or resumed.
type subnetsPlan = planOf[jobs.Subnets]

var subnetsShape = shape[jobs.Subnets]{kind: subnetsKind, read: jobs.ReadSubnets, key: func(j jobs.Subnets) ([]byte, error) {
	j.Bank = ""
	return yaml.Marshal(j)
}}

// stepLeft returns the name of the first step of a search for subnetworks that is not done, or ""
// if all are.
func stepLeft(folder string, job jobs.Subnets) (string, error) {
	for _, step := range job.Plan(folder) {
		if done, err := evalworker.StepDone(step); err != nil || !done {
			return step.Name, err
		}
	}
	return "", nil
}

// planSubnets derives the job's id and folder from the job and checks what the folder holds.
func (s *session) planSubnets(ctx context.Context, r request[jobs.Subnets]) (subnetsPlan, error) {
	if r.resume && r.out != "" {
		return subnetsShape.begun(s, r)
	}
	job, err := s.buildSubnets(ctx, r)
	if err != nil {
		return subnetsPlan{}, err
	}
	return subnetsShape.place(s, job.Name, job, r.where, job.Model)
}

// buildSubnets builds the job of nas as buildJob does for a run.
func (s *session) buildSubnets(ctx context.Context, r request[jobs.Subnets]) (jobs.Subnets, error) {
	job, err := r.checked(s.home())
	if err != nil {
		return job, err
	}
	job.SetNew(s.fastByDefault())
	if job.Bank, err = s.bankFolder(job.Bank); err != nil {
		return job, err
	}
	known := job
	known.Size = cmp.Or(job.Size, "1GB") // the default needs the model
	if err := known.Validate(); err != nil {
		return job, fault.AsUsage(err)
	}
	for _, step := range known.Plan("/") {
		if step.Training != nil {
			if err := training.Validate(*step.Training); err != nil {
				return job, fault.AsUsage(err)
			}
		}
	}
	if err := absolutePaths(pathFlag{"model", &job.Model, true}, pathFlag{"text", &job.Text, true}, pathFlag{"bank", &job.Bank, false}); err != nil {
		return job, err
	}
	if err := s.fetchModels(ctx, &job.Model); err != nil {
		return job, err
	}
	return job, s.setSubnetSize(ctx, &job)
}

// checkSubnets validates the job against its model and text by its first run, whose model does not
// exist yet but has the same shape.
func (s *session) checkSubnets(ctx context.Context, p subnetsPlan) error {
	for _, step := range p.job.Plan(p.folder) {
		if step.Run != nil {
			step.Run.Model, step.Run.Text = p.job.Model, p.job.Text
			return inputs.Check(ctx, *step.Run, s.hub())
		}
	}
	return nil
}

// setSubnetSize sets the default size of the subnetwork to go on with, and checks that it is one of
// those that are trained.
func (s *session) setSubnetSize(ctx context.Context, job *jobs.Subnets) error {
	ck, err := s.openAny(ctx, job.Model)
	if err != nil {
		return err
	}
	if c := ck.Config(); c.Listed() {
		return fmt.Errorf("nas cannot make %s narrower or shallower; paretopress run --size rounds it", c.Family())
	}
	whole := level.DenseBytes * ck.Config().Parameters()
	job.SetSize(whole)
	size, err := search.ParseSize(job.Size)
	if err != nil {
		return fault.BadSetting("size", "%w", err)
	}
	var blocks int64 // their bytes
	for _, m := range ck.Config().Modules() {
		blocks += level.DenseBytes * int64(m.Rows) * int64(m.Cols)
	}
	if least := whole - int64((1-job.Smallest)*float64(blocks)); size < least {
		return fault.BadSetting("size", "%s is less than the smallest subnetwork that is trained, %s (--smallest %v)", job.Size, megabytes(least), job.Smallest)
	}
	return nil
}
