package builder

import (
	"context"
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
)

// Refine builds one level each of the modules that share an input, into the bank, with two
// improvements on [Builder.Block]. The weights first move so as to make up for the errors of the
// modules before them. And where outputs has Gram matrices of a module's gradients, for runs of its
// rows, later rows absorb the errors of earlier ones. It overwrites the sums.
func (b *Builder) Refine(ctx context.Context, levels level.Assignment, sums evaluator.Deviation, outputs map[string][]evaluator.Gram, note func(string)) (err error) {
	Condition([]evaluator.Gram{sums.Gram})
	modules := slices.DeleteFunc(slices.Clone(sums.Modules), func(name string) bool { return !levels[name].Stored() })
	var f *obs.Factor
	aim := func(dense model.Weights) model.Weights { return dense }
	if sums.Sum != nil {
		if f, err = b.Factor(ctx, sums.Gram); err != nil {
			return err
		}
		aim = aiming(sums, f, slices.ContainsFunc(modules, func(name string) bool { return levels[name].OrdersInputs() }))
	}
	var plain, coupled []levelJob
	stack := b.stackInputs(sums.Gram)
	for _, module := range modules {
		l, factors := levels[module].Weights(), []*obs.Factor{f}
		m := &moduleLevels{module: module, built: []bank.Entry{{Level: l.String()}}}
		if stack != nil {
			if l, factors, err = stack.job(ctx, l); err != nil {
				return err
			}
		}
		dense, err := model.Dense(b.Checkpoint, module)
		if err != nil {
			return err
		}
		weights, ends := b.rowsOf(module, aim(dense), len(factors))
		jobs := &plain
		if outputs[module] != nil && l.ByRows() {
			jobs = &coupled
			if stack == nil && f != nil {
				l.Factorize(f)
			}
		}
		*jobs = append(*jobs, levelJob{module: module, level: l, weights: weights, factors: factors, ends: ends, done: func(p packed.Matrix) error {
			m.built[0].Weights = p
			return b.put(m)
		}})
	}
	if err := buildLevels(ctx, b.Threads, plain, note); err != nil {
		return err
	}
	return buildCoupled(ctx, b.Threads, coupled, outputs, note)
}

// aiming returns the function that gives the weights to round in place of a module's own: those
// whose outputs, from the inputs that they will get, are nearer to the dense model's.
func aiming(sums evaluator.Deviation, f *obs.Factor, byInput bool) func(dense model.Weights) model.Weights {
	move := sums.Drift
	if move == nil {
		move = sums.Shift
	}
	byChance, explained := regress(sums.Chance, f, byInput), regress(move, f, byInput)
	for i := range explained {
		// Shrinking has scaled the correlations down, where a regression adds to the diagonal.
		share := aimShare(explained[i], byChance[i]) * obs.Kept(sums.Cols, sums.Tokens)
		kernel.Scale(move[i*sums.Cols:][:sums.Cols], float32(share))
	}
	if sums.Drift != nil {
		return func(dense model.Weights) model.Weights { return moved{Weights: dense, add: move} }
	}
	mix := kernel.NewPanels(sums.Cols, sums.Cols)
	mix.PackTransposed(0, move, sums.Cols, sums.Cols)
	return func(dense model.Weights) model.Weights { return moved{Weights: dense, mix: mix} }
}

// regress replaces each row p of some sums by p·H⁻¹, and returns p·H⁻¹·pᵀ for each: the squared
// error that this correction explains in the text that was summed.
func regress(sums []float32, f *obs.Factor, byInput bool) (explained []float64) {
	before, cols := slices.Clone(sums), f.Cols()
	if f.Rotation > 0 {
		packed.Rotate(sums, f.Rotation)
	}
	if f.Solve(sums, byInput); f.Rotation > 0 {
		packed.Rotate(sums, f.Rotation)
	}
	for at := 0; at < len(sums); at += cols {
		explained = append(explained, float64(kernel.Dot(before[at:at+cols], sums[at:at+cols])))
	}
	return explained
}

// aimShare returns the part of a correction to take, given the error that it explains and what
// chance would explain: the part that holds on other text, as in the estimator of James and Stein.
// It grows with the text and falls with the number of inputs, so nothing is tuned for either.
func aimShare(explained, byChance float64) float64 {
	if explained <= byChance {
		return 0
	}
	return min(1, aimBoost*(1-byChance/explained))
}

// aimBoost allows for the shrunk Gram matrix, which has made the correction smaller already. In
// the blocks of SmolLM2-135M and Granite 3.1 1B that were studied, the best factor is 1.2 to 1.7.
const aimBoost = 1.4

// moved is W + add, or W + W·mixᵀ.
type moved struct {
	model.Weights
	add []float32
	mix *kernel.Panels
}

func (m moved) DecodeRows(first, n int, dst []float32) {
	_, cols := m.Shape()
	dst = dst[:n*cols]
	if m.Weights.DecodeRows(first, n, dst); m.mix == nil {
		kernel.Add(dst, m.add[first*cols:][:n*cols])
		return
	}
	for rows := range slices.Chunk(dst, pieceRows*cols) {
		kernel.MatMul(rows, cols, slices.Clone(rows), cols, len(rows)/cols, m.mix, 0, m.mix.Panels(), true)
	}
}

// buildCoupled is [buildLevels] for matrices whose rows absorb each other's errors. The threads
// share the runs of rows, and the rows of each step within a run.
func buildCoupled(ctx context.Context, threads int, jobs []levelJob, outputs map[string][]evaluator.Gram, note func(string)) error {
	type run struct {
		job          *levelJob
		index, first int
		gram         evaluator.Gram
		factor       *obs.Factor
	}
	var runs []run
	to := map[*levelJob][]int{} // the rows of a matrix in the order of its pieces
	for i := range jobs {
		j, first := &jobs[i], 0
		for _, f := range j.factors {
			for _, g := range outputs[j.module] {
				runs = append(runs, run{j, len(j.pieces), first, g, f})
				j.pieces, first = append(j.pieces, nil), first+g.Cols
			}
		}
		if rows, _ := j.weights.Shape(); rows != first {
			return fmt.Errorf("builder: %s has %d rows, its gradients %d", j.module, rows, first)
		}
		to[j] = make([]int, first)
		j.left.Store(int32(len(j.pieces)))
	}
	return evaluator.Parallel(ctx, threads, len(runs), func(i int) (err error) {
		r, j := runs[i], runs[i].job
		note(j.module + " " + j.level.String())
		if j.pieces[r.index], err = j.sweepRows(ctx, threads, r.first, r.gram, r.factor, to[j][r.first:r.first]); err != nil || j.left.Add(-1) > 0 {
			return err
		}
		whole, err := packed.Stack(j.pieces)
		if err == nil {
			whole, err = packed.Reorder(whole, to[j])
		}
		if j.pieces = nil; err != nil {
			return fmt.Errorf("builder: %s: %w", j.module, err)
		}
		return j.done(whole)
	})
}

// rowSteps is the largest number of steps in which a run of rows is rounded. Rows of one step do
// not absorb each other's errors, and threads can share them.
const rowSteps = 32

// sweepRows builds the rows from row first on that a Gram matrix of gradients is for. They come in
// the order of the sweep, which it appends to order.
func (j *levelJob) sweepRows(ctx context.Context, threads, first int, g evaluator.Gram, f *obs.Factor, order []int) (packed.Matrix, error) {
	const panel = kernel.PanelWidth
	_, cols := j.weights.Shape()
	w := make([]float32, g.Cols*cols)
	j.weights.DecodeRows(first, g.Cols, w)
	var pieces []packed.Matrix
	step := panel * ((g.Cols-1)/(rowSteps*panel) + 1)
	err := obs.SweepRows(onThreads(ctx, threads), w, cols, slices.Clone(g.Sum), g.Tokens, step, func(rows []int, w []float32) error {
		for _, row := range rows {
			order = append(order, first+row)
		}
		built := make([]packed.Matrix, (len(rows)+panel-1)/panel)
		err := evaluator.Parallel(ctx, threads, len(built), func(i int) (err error) {
			n := min(panel, len(rows)-i*panel)
			some := w[i*panel*cols:][:n*cols]
			if built[i], err = j.level.Build(some, n, cols, f); err != nil { // operators are pure, so another attempt would fail alike
				return fault.Job("builder: %s cannot be stored as %v: %w", j.module, j.level, err)
			}
			built[i].DecodeRows(0, n, some)
			return nil
		})
		pieces = append(pieces, built...)
		return err
	})
	if err != nil {
		return nil, err
	}
	return packed.Stack(pieces)
}
