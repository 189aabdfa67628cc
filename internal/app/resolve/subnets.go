package resolve

import (
	"cmp"
	"context"
	"fmt"

	"go.yaml.in/yaml/v3"

	"github.com/paretopress/paretopress/evalworker/inputs"
	"github.com/paretopress/paretopress/evalworker/speed"
	"github.com/paretopress/paretopress/evalworker/training"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/examples"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/internal/taskjob"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/space"
)

// SubnetsPlan is a search for subnetworks that is about to be started or resumed.
type SubnetsPlan struct {
	Plan[jobs.Subnets]
	Task *taskjob.Job // It is nil unless the job has examples.

	examples *examples.Set // of a new job
}

// Write writes a new job into its directory.
func (p SubnetsPlan) Write() error {
	if p.Task != nil {
		return p.Task.Create(p.examples)
	}
	return p.Job.Write(p.Folder)
}

var subnetsShape = shape[jobs.Subnets]{kind: catalog.Subnets, read: jobs.ReadSubnets, key: func(j jobs.Subnets) ([]byte, error) {
	j.Bank = ""
	return yaml.Marshal(j)
}}

// PlanSubnets derives the job's id and folder from the job and checks what the folder holds.
func (rs *Resolver) PlanSubnets(ctx context.Context, r Request[jobs.Subnets]) (SubnetsPlan, error) {
	if err := rs.Catalog.CheckWritable(r.Where); err != nil {
		return SubnetsPlan{}, err
	}
	if r.Resume && r.Out != "" && !r.Job.HasExamples() {
		begun, err := subnetsShape.begun(rs, r)
		if err != nil {
			return SubnetsPlan{}, err
		}
		return rs.storedSubnets(begun)
	}
	job, err := r.Checked(rs.Catalog.Home())
	if err := cmp.Or(job.CheckKeys(r.given), err); err != nil {
		return SubnetsPlan{}, err
	}
	job.SetNew(rs.FastByDefault())
	if job.HasExamples() {
		return rs.planTask(ctx, job, r.Where)
	}
	job, err = rs.buildSubnets(ctx, job)
	if err != nil {
		return SubnetsPlan{}, err
	}
	placed, err := subnetsShape.place(rs, job.Name, job, r.Where, job.Model)
	return SubnetsPlan{Plan: placed}, err
}

// storedSubnets returns the plan of a job that has a directory.
func (rs *Resolver) storedSubnets(stored Plan[jobs.Subnets]) (p SubnetsPlan, err error) {
	p.Plan = stored
	if !p.Job.HasExamples() {
		return p, nil
	}
	if p.Task, err = taskjob.Open(p.Folder); err != nil {
		return p, err
	}
	return p, rs.checkReplacedByTask(stored)
}

// buildSubnets completes a job without examples, as BuildJob does for a run.
func (rs *Resolver) buildSubnets(ctx context.Context, job jobs.Subnets) (_ jobs.Subnets, err error) {
	if job.Bank, err = rs.BankFolder(job.Bank); err != nil {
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
	if err := absolutePaths(pathSetting{"model", &job.Model, true}, pathSetting{"text", &job.Text, true}, pathSetting{"task", &job.Task, true}, pathSetting{"bank", &job.Bank, false}); err != nil {
		return job, err
	}
	if err := rs.fetchModels(ctx, &job.Model); err != nil {
		return job, err
	}
	return job, rs.setSubnetSize(ctx, &job)
}

// CheckSubnets validates the job against its model and text by all of its runs. Their models do not
// exist yet, so the job's own stands in for them.
func (rs *Resolver) CheckSubnets(ctx context.Context, p SubnetsPlan) error {
	rs.SayTask(p.Job.Task)
	if p.Job.HasExamples() {
		return nil
	}
	if p.Job.Method == "scales" {
		return fault.BadSetting("method", "scales trains a quantized model, but nas trains before it quantizes; "+
			"leave the flag out")
	}
	if err := speed.CheckCommand(p.Job.SpeedCommand); err != nil && !rs.Site.Elsewhere() {
		return err
	}
	ck, err := rs.OpenAny(ctx, p.Job.Model)
	if err != nil {
		return err
	}
	for _, step := range p.Job.Plan(p.Folder) {
		if step.Run == nil {
			continue
		}
		run := *step.Run
		run.Model, run.Teacher, run.Text = p.Job.Model, "", p.Job.Text
		if run.Heal != "" && run.WritesText() { // Healing needs a text, and the job has not written its own yet.
			run.Text = jobs.GeneralText
		}
		_, err := inputs.CheckOn(ck, run)
		if run.Quantizes() {
			if err := cmp.Or(err, checkNarrowRows(ck.Config(), p.Job)); err != nil {
				return fault.Usage("nas could not quantize its result: %w; --no-quantize leaves out that step", err)
			}
		} else if err != nil {
			return err
		}
	}
	return nil
}

// checkNarrowRows returns an error if a job's widths or groups give a matrix rows that no
// quantization type of GGUF fits.
func checkNarrowRows(c model.Config, job jobs.Subnets) error {
	block := packed.Q8_0.Block() // No type has smaller blocks.
	for _, br := range c.Branches() {
		key, kept := "widths", job.Widths
		if br.Sub == model.Attention {
			key, kept = "groups", job.Groups
		}
		for _, n := range kept {
			if !c.CanNarrow(br) || n >= c.Portions(br.Block, br.Sub) {
				continue
			}
			for _, m := range br.Modules {
				if _, cols := c.Kept(m, n); cols%block != 0 {
					return fmt.Errorf("--%s %d gives %s rows of %d weights, but GGUF needs a multiple of %d",
						key, n, m.Name, cols, block)
				}
			}
		}
	}
	return nil
}

// setSubnetSize sets the default size of the subnetwork to go on with, and checks that it is one of
// those that are trained.
func (rs *Resolver) setSubnetSize(ctx context.Context, job *jobs.Subnets) error {
	ck, err := rs.OpenAny(ctx, job.Model)
	if err != nil {
		return err
	}
	if c := ck.Config(); c.Listed() {
		return fmt.Errorf("nas cannot make %s narrower or shallower; use paretopress run --size to quantize it", c.Family())
	}
	if err := ck.Config().CheckGGUF(); err != nil && !job.NoQuantize {
		return fmt.Errorf("nas ends with a GGUF file, which cannot hold this model (%w): add --no-quantize", err)
	}
	s, _, err := space.Build(ck.Config(), jobs.Run{Space: jobs.SpaceWidth, Widths: job.Widths, Groups: job.Groups}, space.Sizes{})
	if err != nil {
		return err
	}
	whole, byDefault := s.Bytes(make(search.Candidate, len(s.Units))), job.Size == ""
	least := max(s.LeastBytes(), whole-int64((1-job.Smallest)*float64(whole-s.FixedBytes)))
	job.SetSize(whole)
	switch size, err := search.ParseSize(job.Size); {
	case err != nil:
		return fault.BadSetting("size", "%w", err)
	case size < least && byDefault: // Much of the model is its embedding.
		job.Size = fmt.Sprintf("%dkB", (least+whole)/2/1000+1)
	case size < least:
		return fault.BadSetting("size", "%s is less than the smallest subnetwork that is trained, %s (--smallest %v)",
			job.Size, ui.Megabytes(least), job.Smallest)
	}
	return nil
}
