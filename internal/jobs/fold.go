package jobs

import (
	"errors"
	"slices"
)

// Values of Run.Fold.
const (
	FoldAuto = "auto" // where llama.cpp's kernels would lose precision without
	FoldNone = "none"
)

// foldable reports whether the job makes GGUF files by a method for which scales were measured to
// pay.
func (j Run) foldable() bool {
	return j.Deployable == DeployableGGUF && slices.Contains([]string{QuantCD, QuantGPTQ}, j.QuantMethod)
}

// validateFold checks Fold.
func (j Run) validateFold() error {
	if j.Fold == FoldAuto && !j.foldable() {
		return errors.New("--fold: it is for GGUF files that --quant-method cd or gptq rounds")
	}
	return oneOf("--fold", j.Fold, "", FoldAuto, FoldNone)
}
