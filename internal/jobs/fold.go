package jobs

import (
	"slices"

	"github.com/paretopress/paretopress/internal/fault"
)

// Values of Run.Fold.
const (
	FoldAuto = "auto" // where llama.cpp's kernels would lose precision without
	FoldNone = "none"
)

// RotatedSuffix ends the names of the files of a job with Run.Rotate, before ".gguf".
const RotatedSuffix = "-hadamard"

// foldable reports whether the job makes GGUF files by a method for which scales and rotations were
// measured to pay.
func (j Run) foldable() bool {
	return j.Deployable == DeployableGGUF && slices.Contains([]string{QuantCD, QuantGPTQ}, j.QuantMethod)
}

// validateFold checks Fold and Rotate.
func (j Run) validateFold() error {
	switch {
	case j.Fold == FoldAuto && !j.foldable():
		return fault.Setting("fold", "folding needs GGUF output and --quant-method cd or gptq")
	case j.Rotate && (!j.foldable() || j.Space != SpaceQuant):
		return fault.Setting("rotate", "rotation needs GGUF output, --space quant and --quant-method cd or gptq")
	case j.Rotate && j.Heal != "":
		return fault.Setting("rotate", "rotated models cannot be healed; leave out either --rotate or --heal")
	}
	return oneOf("fold", j.Fold, "", FoldAuto, FoldNone)
}
