package jobs

import (
	"errors"
	"slices"
	"strconv"

	"github.com/paretopress/paretopress/internal/fault"
)

// Values of Run.Refine beside a number of tokens.
const (
	RefineAuto = "auto" // on the calibration text if a trial predicts enough gain, and on more if Run.Time allows
	RefineNone = "none"
)

// MostRefineTokens is the largest number of tokens that a job refines on.
const MostRefineTokens = 1 << 20

// Refines reports whether the job asks for its answers to be refined.
func (j Run) Refines() bool { return j.Refine != "" && j.Refine != RefineNone }

// ForcesRefinement reports whether the job names a number of tokens to refine on. Such a job is
// refined without a trial, and so is one with a time limit.
func (j Run) ForcesRefinement() bool { return j.Refines() && j.Refine != RefineAuto }

// RefineTokens returns the number of tokens that a valid job first refines on, at most.
func (j Run) RefineTokens() int64 {
	if n, err := ParseTokens(j.Refine); err == nil {
		return n
	}
	return j.CalibrationTokens
}

// refinable returns an error that says why a job's answers cannot be refined, or nil.
func (j Run) refinable() error {
	switch {
	case j.Target == "" && j.Memory == "" && len(j.Sizes) == 0:
		return errors.New("refinement needs a target size: give --size or --target")
	case j.Heal != "":
		return errors.New("refinement cannot be combined with --heal, because both change the weights after the search")
	case j.ImportOnly:
		return errors.New("imported levels cannot be refined, and --import-only allows no others")
	case j.Quantizes() && !slices.Contains([]string{QuantRTN, QuantImatrix}, j.QuantMethod),
		j.Space == SpaceSparsity && !slices.Contains([]string{"wanda", "magnitude"}, j.SparsityMethod):
		return nil
	}
	return errors.New("this compression method does not support refinement; use --quant-method cd or --sparsity-method sparsegpt")
}

// sameRefine writes a number of tokens without a unit, so that 64k and 64000 are the same job.
func (j *Run) sameRefine() {
	if n, err := ParseTokens(j.Refine); err == nil {
		j.Refine = strconv.FormatInt(n, 10)
	}
}

// validateRefining checks Refine.
func (j Run) validateRefining() error {
	if !j.Refines() {
		return nil
	}
	if n, err := ParseTokens(j.Refine); j.Refine != RefineAuto && (err != nil || n < int64(j.SeqLen) || n > MostRefineTokens) {
		return fault.Setting("refine", "%q is not %s, %s or a number of tokens from %d to 1M, such as 64k", j.Refine, RefineAuto, RefineNone, j.SeqLen)
	}
	if err := j.refinable(); err != nil {
		return fault.Setting("refine", "%w", err)
	}
	return nil
}
