package level

import (
	"fmt"

	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/prune"
	"github.com/paretopress/paretopress/quant"
)

// prunedIntegers is the operator of a pattern whose kept weights are integers, as in
// sparsegpt-2:4+gptq-4b-g128.
type prunedIntegers struct {
	prune.Spec // with a pattern
	integers   quant.Spec
}

// join returns the level of a pruned matrix whose kept weights are stored at another level.
func (l Level) join(stored Level) (Level, error) {
	pattern, pruned := l.operator.(prune.Spec)
	keep, of, ok := l.Pattern()
	integers, quantized := stored.operator.(quant.Spec)
	switch {
	case !pruned || !ok || !quantized:
		return Level{}, fmt.Errorf("level %v+%v: want a pattern and integers, as in sparsegpt-2:4+gptq-4b-g128", l, stored)
	case stored.Needs() > l.Needs():
		return Level{}, fmt.Errorf("level %v+%v: %s needs more calibration than %s", l, stored, stored.method.Name, l.method.Name)
	}
	if err := integers.FitsPattern(keep, of); err != nil {
		return Level{}, fmt.Errorf("level %v+%v: %w", l, stored, err)
	}
	l.operator = prunedIntegers{pattern, integers}
	return l, nil
}

// String returns the names of both levels.
func (p prunedIntegers) String() string { return p.Spec.String() + "+" + p.integers.String() }

// Bytes returns the size of a rows x cols matrix, the mask and scales included.
func (p prunedIntegers) Bytes(rows, cols int) int64 {
	keep, of, _ := p.Pattern()
	return p.integers.KeptBytes(rows, cols, keep, of)
}

// Build prunes a matrix and then quantizes what is left.
func (p prunedIntegers) Build(w []float32, rows, cols int, f *obs.Factor) (packed.Matrix, error) {
	pruned, err := p.Spec.Build(w, rows, cols, f)
	if err != nil {
		return nil, err
	}
	keep, of, _ := p.Pattern()
	return p.integers.BuildKept(w, pruned.(*packed.Bitmask), keep, of, f)
}

// After returns the level for a part of a matrix that follows the given number of weights; see
// [prune.Spec.After]. It is meant only for [Level.Build].
func (l Level) After(weights int) Level {
	if spec, ok := l.operator.(prune.Spec); ok {
		l.operator = spec.After(weights)
	}
	return l
}
