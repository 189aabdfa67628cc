package writer

import (
	"fmt"
	"math"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/model"
)

// explainDifference decides what becomes of an export whose NLL is outside the tolerance. If the
// file has the candidate's weights, the difference is one that its format cannot avoid, and the
// result is a warning. Otherwise the file is broken, and the result is an error.
func explainDifference(check NLLCheck, source *model.Checkpoint, candidate model.Variant,
	written *model.Checkpoint,
) (string, error) {
	difference := fmt.Sprintf("read back, the export has NLL %.6g where the candidate has %.6g, "+
		"a relative difference of %.2g (the limit is %.0e)",
		check.Exported, check.Evaluated, check.Relative, check.Tolerance)
	// Fast numerics are too noisy to judge by, so the caller tries again with exact ones.
	judged := check.Numerics != jobs.NumericsFast && !math.IsNaN(check.Relative) && !math.IsInf(check.Relative, 0)
	if !judged || !hasWeights(written, source, candidate) {
		return "", fault.Mark(ErrDiffers, fmt.Errorf("writer: %s: it was removed", difference))
	}
	return difference + "; it was kept because its weights are intact, so the cause is their rounding to 16 bits " +
		"or a model setting that the format cannot store exactly", nil
}

// hasWeights reports whether a written model has the tensors of a candidate of source, up to their
// rounding to 16 bits.
func hasWeights(written, source *model.Checkpoint, candidate model.Variant) bool {
	reduced, err := source.Config().Reduced(candidate)
	if err != nil {
		return false
	}
	optional := source.OptionalTensors()
	for _, spec := range reduced.Config.Tensors() {
		if optional[reduced.Source(spec.Name)] {
			continue
		}
		want, err := reduced.Tensor(source, spec.Name)
		if err != nil || want.Weights == nil {
			return false
		}
		got, err := written.Tensor(spec.Name)
		if err != nil || !nearlyEqual(model.Slice{Tensor: got}, want.Weights) {
			return false
		}
	}
	return true
}

// nearlyEqual reports whether two matrices differ by no more than rounding to 16 bits explains.
func nearlyEqual(a, b model.Weights) bool {
	const (
		relative = 1.0 / (1 << 7)  // a step of bfloat16
		absolute = 1.0 / (1 << 24) // the smallest number of binary16
	)
	rows, cols := a.Shape()
	if otherRows, otherCols := b.Shape(); rows != otherRows || cols != otherCols {
		return false
	}
	x, y := make([]float32, cols), make([]float32, cols)
	for r := range rows {
		a.DecodeRows(r, 1, x)
		b.DecodeRows(r, 1, y)
		for i := range x {
			limit := max(relative*math.Abs(float64(y[i])), absolute)
			if !(math.Abs(float64(x[i]-y[i])) <= limit) {
				return false
			}
		}
	}
	return true
}
