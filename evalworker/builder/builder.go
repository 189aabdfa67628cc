package builder

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Builder builds the levels of a model into a bank.
type Builder struct {
	Bank       *bank.Bank
	Checkpoint *model.Checkpoint
	Threads    int
	Rows       func(module string, dense model.Weights) model.Weights // the rows to build; nil: all
	// Sample is Rows by ascending indices, which [Builder.ByExpert] needs to tell the experts
	// apart. At most one of the two may be set.
	Sample func(module string, dense model.Weights) []int
	// Squares returns the mean squares of what a module reads, for each matrix of a stack, in place
	// of Gram matrices; nil: there are these. Only levels that need no more can be built then.
	Squares func(module string) [][]float64
	// ByExpert has each expert rounded by its own Gram matrix where calibration gives it one (see
	// [evaluator.HasOwnGrams]). Otherwise gate and up take the block's, and down the mean squares
	// of its own inputs: the channels of different experts are unrelated, so one matrix for all
	// gives errors 3 to 44 % larger (Granite 3.1 1B-A400M). Experts are most of a mixture's
	// weights, so their scales get the brief search.
	ByExpert bool
	// LateScales changes ByExpert for levels of ggml types. It replaces coordinate descent by
	// [WithoutDescent], which has the same errors on experts in about half of the time. Samples
	// ignore the experts' own Gram matrices, so they differ from the rows of whole levels.
	LateScales bool
	Edition    level.Edition // of the levels; it must be the bank's
	Aliases    bool          // each level gets its number of bits as an alias, which is unique within a unit

	Result payload.BuildLevelsResult // of all blocks so far
	mu     sync.Mutex                // guards it
}

// moduleLevels are the levels of a module to be built together.
type moduleLevels struct {
	module string
	left   atomic.Int32 // levels that are not built yet
	built  []bank.Entry
}

// Block builds the levels of one block: first the factors, then the levels, in parallel.
func (b *Builder) Block(ctx context.Context, need map[string][]level.Level, grams []evaluator.Gram, note func(string)) error {
	var jobs []levelJob
	factors := map[string]*obs.Factor{}
	if i := slices.IndexFunc(grams, func(g evaluator.Gram) bool { return g.Experts != nil }); i >= 0 { // others of the block are the same
		b.Result.Experts.Count(grams[i].Experts)
	}
	for _, gram := range grams {
		var f *obs.Factor
		stack := b.stackInputs(gram)
		for _, module := range gram.Modules {
			m := &moduleLevels{module: module}
			var lacking []level.Level
			for _, l := range need[module] {
				if b.Bank.Has(module, l.String()) {
					b.Result.Reused++
					continue
				}
				if l.Imported() {
					_, why := l.Build(nil, 0, 0, nil)
					return fault.Job("builder: level %v of %s: %w", l, module, why)
				}
				e := bank.Entry{Level: l.String()}
				if b.Aliases {
					e.Aliases = b.alias(module, l, m.built)
				}
				m.built, lacking = append(m.built, e), append(lacking, l)
			}
			m.left.Store(int32(len(m.built)))
			for i, l := range lacking {
				var err error
				known := []*obs.Factor{f}
				if b.Squares != nil && l.Calibrated() {
					if known, err = b.known(module, l); err != nil {
						return err
					}
				} else if l.Calibrated() && stack != nil {
					note("the inputs of " + gram.Modules[0])
					if l, known, err = stack.job(ctx, l); err != nil {
						return err
					}
				} else if f == nil && l.Calibrated() {
					note("the inputs of " + gram.Modules[0])
					if f, err = b.Factor(ctx, gram); err != nil {
						return err
					}
					factors[gram.Modules[0]], known[0] = f, f
				}
				dense, err := model.Dense(b.Checkpoint, module)
				if err != nil {
					return err
				}
				dense, ends := b.rowsOf(module, dense, len(known))
				jobs = append(jobs, levelJob{module: module, level: l, weights: dense, factors: known, ends: ends, done: func(p packed.Matrix) error {
					m.built[i].Weights = p
					if m.left.Add(-1) > 0 {
						return nil
					}
					return b.put(m)
				}})
			}
		}
	}
	if err := buildLevels(ctx, b.Threads, jobs, note); err != nil {
		return err
	}
	for _, module := range slices.Sorted(maps.Keys(factors)) {
		if err := factors[module].Failure(); err != nil {
			note(fmt.Sprintf("the Hessian of %s cannot be factored (%v): its levels were built without error feedback", module, err))
		}
	}
	return nil
}

// rowsOf returns the rows to build of a module with so many matrices, and where each matrix ends
// among them.
func (b *Builder) rowsOf(module string, dense model.Weights, matrices int) (_ model.Weights, ends []int) {
	if b.Rows != nil {
		dense = b.Rows(module, dense)
	}
	rows, _ := dense.Shape()
	for k := range matrices {
		ends = append(ends, (k+1)*(rows/matrices))
	}
	if b.Sample == nil {
		return dense, ends
	}
	some := b.Sample(module, dense)
	for k, end := range ends {
		ends[k], _ = slices.BinarySearch(some, end)
	}
	return model.RowsAt(dense, some), ends
}

// known returns the factors of a module whose inputs' mean squares are known, one for each matrix
// of a stack.
func (b *Builder) known(module string, l level.Level) (factors []*obs.Factor, err error) {
	if l.Needs() > level.MeanSquares {
		return nil, fault.Job("builder: %s: level %v needs more than the mean squares of the inputs", module, l)
	}
	all := b.Squares(module)
	brief := b.ByExpert && len(all) > 1
	if (b.Rows != nil || b.Sample != nil) && !brief { // as the prices of the first releases have it
		all = [][]float64{MeanInputs(all)}
	}
	for i, squares := range all {
		factors = append(factors, obs.OfSquares(squares))
		factors[i].Brief = brief
	}
	return factors, nil
}

// MeanInputs returns the mean of those lists that are not nil, all of one length, or nil if all
// are.
func MeanInputs(all [][]float64) (mean []float64) {
	n := 0.0
	for _, squares := range all {
		if squares == nil {
			continue
		}
		if mean == nil {
			mean = make([]float64, len(squares))
		}
		n++
		for j, x := range squares {
			mean[j] += (x - mean[j]) / n
		}
	}
	return mean
}

// put stores the levels of a module in the bank.
func (b *Builder) put(m *moduleLevels) error {
	if err := b.Bank.Put(m.module, m.built); err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.Result.Units++
	b.Result.Levels += len(m.built)
	for _, e := range m.built {
		b.Result.Bytes += e.Weights.Bytes()
	}
	return nil
}

// Factor returns what operators need to know of the input that some modules share. If the bank's
// levels are rotated, it rotates the Gram matrix in place.
func (b *Builder) Factor(ctx context.Context, g evaluator.Gram) (f *obs.Factor, err error) {
	rotation := b.rotation(g)
	if rotation > 0 {
		rotateGram(onThreads(ctx, b.Threads), g.Sum, g.Cols, rotation)
	}
	if g.Loadings == nil {
		f, err = b.Edition.New(onThreads(ctx, b.Threads), g.Sum, g.Cols, g.Tokens)
	} else {
		f, err = obs.NewLowRank(obs.LowRank{Squares: g.Diagonal, Loadings: g.Loadings}, g.Tokens)
	}
	if err != nil {
		return nil, fault.Job("builder: Hessian of %s: %w", g.Modules[0], err)
	}
	f.Rotation = rotation
	for _, module := range g.Modules { // also those that have their levels already or get none
		w, err := model.Dense(b.Checkpoint, module)
		if err != nil {
			return nil, err
		}
		f.Readers = append(f.Readers, w)
	}
	return f, nil
}

// alias returns the integer that stands for a quantized level in EvoPress's files, its number of
// bits, unless another level of the module has that alias already, in the bank or among those that
// are built with it.
func (b *Builder) alias(module string, l level.Level, with []bank.Entry) []int {
	layout, ok := l.Integers()
	if !ok || slices.ContainsFunc(with, func(e bank.Entry) bool { return slices.Contains(e.Aliases, layout.Bits) }) {
		return nil
	}
	if _, taken := b.Bank.Alias(module, layout.Bits); taken {
		return nil
	}
	return []int{layout.Bits}
}
