package builder

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
)

// PrecedingLevels returns the levels through which sequential calibration runs the text: for each
// linear module, of the levels that a bank gets, the one of middle size. The result is nil if the
// job calibrates on the dense model.
func PrecedingLevels(job jobs.Run, need map[string][]level.Level, c model.Config) level.Assignment {
	if job.Calibrate != jobs.CalibrateSequential {
		return nil
	}
	a := level.Assignment{}
	for _, m := range c.Matrices() {
		if all := slices.Clone(need[m.Name]); c.Inside(m) && len(all) > 0 {
			slices.SortStableFunc(all, func(a, b level.Level) int { return cmp.Compare(a.Bytes(m.Rows, m.Cols), b.Bytes(m.Rows, m.Cols)) })
			a[m.Name] = all[len(all)/2]
		}
	}
	return a
}

// DescribeLevels returns what a bank's digest covers of the levels that calibration runs through:
// nothing for the dense model.
func DescribeLevels(preceding level.Assignment, c model.Config) (out []byte) {
	for _, m := range c.Matrices() {
		if l, ok := preceding[m.Name]; ok {
			out = fmt.Appendf(out, "%s: %s\n", m.Name, l)
		}
	}
	return out
}

// Through returns the function that gives calibration the levels of a block, from the bank, which
// must have them by then. It returns nil if calibration runs through the dense model.
func Through(preceding level.Assignment, s *evaluator.Slot, b *bank.Bank) func(block int) (model.Variant, error) {
	if preceding == nil {
		return nil
	}
	return func(block int) (model.Variant, error) {
		levels := level.Assignment{}
		for _, m := range s.Config().Matrices() {
			if l, ok := preceding[m.Name]; ok && m.Block == block {
				levels[m.Name] = l
			}
		}
		return s.Variant(levels, b)
	}
}
