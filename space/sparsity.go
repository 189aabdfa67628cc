package space

import (
	"fmt"
	"math"

	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
)

// evoPressLevels is the number of steps up and down from the target's sparsity if a step is a fixed
// number of weights, as in EvoPress (arXiv 2410.14649).
const evoPressLevels = 8

// prunedModules returns the modules that are not to stay dense, and adds the others to the fixed
// bytes. No score depends on an MTP head, so a search would otherwise remove nearly all of it.
func prunedModules(s *search.Space, c model.Config, dense map[string]bool) (modules []model.Module) {
	for _, m := range c.Modules() {
		if dense[m.Name] {
			s.FixedBytes += level.DenseBytes * int64(m.Rows) * int64(m.Cols)
		} else {
			modules = append(modules, m)
		}
	}
	return modules
}

// sparsityUnits adds the linear modules with their sparsities: see [sparsities] and
// [evoPressSparsities]. Without a target, the levels are dense and multiples of 1/16.
func sparsityUnits(s *search.Space, modules []model.Module, job jobs.Run, target search.Target) error {
	mean, targeted, err := meanSparsity(s, modules, target)
	if err != nil {
		return err
	}
	for _, m := range modules {
		n := int64(m.Rows) * int64(m.Cols)
		u := search.Unit{Name: m.Name, Params: n}
		var zeros []int64
		switch {
		case !targeted:
			u.Levels = append(u.Levels, search.Choice{Name: search.LevelDense, Bytes: level.DenseBytes * n})
			for k := int64(2); k <= 14; k++ { // the mask takes 1/16 of the size, so 1/16 would save nothing
				zeros = append(zeros, k*n/16)
			}
		case job.SparsityStep < 1:
			zeros = sparsities(n, mean, job.SparsityStep)
		default:
			u.Group = "modules" // a step is the same number of weights in all modules
			zeros = evoPressSparsities(n, mean, int64(job.SparsityStep))
		}
		for _, z := range zeros {
			l, err := sparsityLevel(job.SparsityMethod, z, n)
			if err != nil {
				return err
			}
			u.Levels = append(u.Levels, search.Choice{Name: l.String(), Bytes: l.Bytes(m.Rows, m.Cols), Cost: z})
		}
		s.Units = append(s.Units, u)
	}
	if targeted && (mean == 0 || mean == 1) {
		return fmt.Errorf("space: --target %s leaves nothing to choose: every module would have sparsity %g", target, mean)
	}
	return nil
}

// patternUnits adds the linear modules. Their levels are dense and, if it fits their rows, the
// job's pattern.
func patternUnits(s *search.Space, modules []model.Module, job jobs.Run) error {
	l, err := level.Parse(job.SparsityMethod + "-" + job.SparsityPattern)
	if err != nil {
		return fmt.Errorf("space: --sparsity-pattern: %w", err)
	}
	if _, _, pattern := l.Pattern(); !pattern {
		return fmt.Errorf("space: --sparsity-pattern: %q is not a pattern such as 2:4", job.SparsityPattern)
	}
	fits := false
	for _, m := range modules {
		n := int64(m.Rows) * int64(m.Cols)
		u := search.Unit{Name: m.Name, Params: n, Levels: []search.Choice{{Name: search.LevelDense, Bytes: level.DenseBytes * n}}}
		if l.Fits(m.Rows, m.Cols) == nil {
			u.Levels = append(u.Levels, search.Choice{Name: l.String(), Bytes: l.Bytes(m.Rows, m.Cols), Cost: int64(l.Zeros(int(n)))})
			fits = true
		}
		s.Units = append(s.Units, u)
	}
	if !fits {
		return fmt.Errorf("space: --sparsity-pattern: %s fits no module of the model", job.SparsityPattern)
	}
	return nil
}

// sparsities returns numbers of zeros for a module of n weights, from few to many. Their distances
// from the mean sparsity are multiples of a fraction, share, of the module. A switch of levels
// between modules of the same size conserves the number of zeros; between sizes, the search makes
// exact exchanges. With the budget of a CPU, these wide steps find better models than EvoPress's,
// which are relatively finer in larger modules.
func sparsities(n int64, mean, share float64) (zeros []int64) {
	step := max(1, int64(share*float64(n)))
	middle := int64(math.Round(mean * float64(n)))
	for z := middle % step; z <= n; z += step {
		if z > 0 && z < n || z == middle { // removing whole modules is left to the drop space
			zeros = append(zeros, z)
		}
	}
	return zeros
}

// evoPressSparsities returns the numbers of zeros for the sparsities s + l·Δ/n, for l from -8 to 8,
// that are between 0 and 1. A step is Δ weights in every module, whatever its size, so that one
// level up in one module and one level down in another conserve the number of zeros.
func evoPressSparsities(n int64, mean float64, delta int64) (zeros []int64) {
	middle := int64(math.Round(mean * float64(n)))
	for l := int64(-evoPressLevels); l <= evoPressLevels; l++ {
		if z := middle + l*delta; z >= 0 && z <= n {
			zeros = append(zeros, z)
		}
	}
	return zeros
}

// meanSparsity returns the mean sparsity that a target requires. targeted is false if there is no
// target.
func meanSparsity(s *search.Space, modules []model.Module, target search.Target) (mean float64, targeted bool, err error) {
	switch target.Kind {
	case "":
		return 0, false, nil
	case search.TargetSparsity:
		return target.Value, true, nil
	}
	var params, most, least int64 // stored bytes at sparsity 0 and 1
	none, err := level.Parse("magnitude-0")
	if err != nil {
		return 0, false, err
	}
	all, err := level.Parse("magnitude-1")
	if err != nil {
		return 0, false, err
	}
	for _, m := range modules {
		params += int64(m.Rows) * int64(m.Cols)
		most += none.Bytes(m.Rows, m.Cols)
		least += all.Bytes(m.Rows, m.Cols)
	}
	aim := target.Value - float64(s.FixedBytes)
	if target.Kind == search.TargetBits {
		aim = target.Value * float64(params) / 8
	}
	mean = (float64(most) - aim) / float64(most-least)
	if mean < 0 || mean > 1 {
		return 0, false, fmt.Errorf("space: --target %s: %w: a sparsity space of this model has %d to %d bytes in all",
			target, search.ErrUnreachable, least+s.FixedBytes, most+s.FixedBytes)
	}
	// Rounded up, so that the uniform candidate is within the target.
	return math.Ceil(mean*1e6) / 1e6, true, nil
}

// sparsityLevel returns the level of a method that sets z of n weights to zero, or as close to z as
// the six decimals in a level's name allow, which is exact up to a million weights. The name has no
// more decimals than necessary.
func sparsityLevel(method string, z, n int64) (level.Level, error) {
	for unit := 10_000; ; unit /= 10 { // millionths
		share := int(math.Round(float64(z)/float64(n)*1e6/float64(unit)) * float64(unit))
		l, err := level.Parse(fmt.Sprintf("%s-%d.%06d", method, share/1e6, share%1e6))
		if err != nil || int64(l.Zeros(int(n))) == z || unit == 1 {
			return l, err
		}
	}
}
