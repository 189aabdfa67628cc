package inputs

import (
	"github.com/paretopress/paretopress/evalworker/builder"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/model"
)

// ExpertsVersion returns the version by which a new run of a job rounds the experts of a model. It
// is empty for a dense model.
func ExpertsVersion(job jobs.Run, c model.Config) string {
	switch {
	case c.Experts.Count == 0:
		return ""
	case job.Deployable == jobs.DeployableGGUF && job.QuantMethod == jobs.QuantCD:
		return builder.LateScalesVersion
	}
	return builder.ExpertsVersion
}

// CalibrationTokens returns the largest number of tokens that a run calibrates on, given the version
// by which it rounds experts.
//
// An MoE model takes half of the default number if that still gives every expert a Gram matrix of
// its own. On Granite 3.1 1B-A400M, the other half would lower the experts' errors by only 2 to 3 %.
func CalibrationTokens(job jobs.Run, c model.Config, experts string) int64 {
	const half = jobs.DefaultCalibrationTokens / 2
	if experts != builder.LateScalesVersion || job.CalibrationTokens != jobs.DefaultCalibrationTokens {
		return job.CalibrationTokens
	}
	for _, m := range c.BranchModules() {
		if m.Count > 1 && !evaluator.HasOwnGrams(c.Experts, m.Cols, half) {
			return job.CalibrationTokens
		}
	}
	return half
}

// limitCalibration drops the calibration windows that a run does not need. Windows may differ in
// length.
func (o *Opened) limitCalibration(experts string) {
	left := CalibrationTokens(o.Job, o.Slot.Config(), experts)
	if left == o.Job.CalibrationTokens {
		return
	}
	for i, window := range o.Split.Calibration.Tokens {
		if left -= int64(len(window)); left <= 0 {
			o.Split.Calibration = o.Split.Calibration.First(i + 1)
			return
		}
	}
}
