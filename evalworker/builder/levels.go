package builder

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
)

// levelJob is a level of a matrix to be built.
type levelJob struct {
	module  string
	level   level.Level
	weights model.Weights
	factors []*obs.Factor             // of the matrices in a stack, one after another; a single one is for all
	ends    []int                     // for each factor, the row after its last
	done    func(packed.Matrix) error // takes the level, on the thread that finished it

	pieces []packed.Matrix
	left   atomic.Int32 // pieces that are not built yet
}

// pieceRows is the number of rows of a matrix that a thread builds at a time, a multiple of 32: few
// enough for all threads to have work until the end, and for large matrices not to be decoded
// whole.
const pieceRows = 128

// buildLevels builds levels on some threads. The threads share the rows of a matrix where the level
// allows it.
func buildLevels(ctx context.Context, threads int, jobs []levelJob, note func(string)) error {
	type piece struct{ job, index, first, rows, matrix int }
	var all []piece
	for i := range jobs {
		j := &jobs[i]
		n, at := 0, 0
		for k, f := range j.factors {
			if k+1 < len(j.factors) && j.factors[k+1] == f { // a sample has a row or two of each expert
				continue
			}
			for ; at < j.ends[k]; n++ {
				rows := j.ends[k] - at
				if j.level.ByRows() {
					rows = min(rows, pieceRows)
				}
				all = append(all, piece{i, n, at, rows, k})
				at += rows
			}
			if f != nil {
				j.level.Factorize(f)
			}
		}
		j.pieces = make([]packed.Matrix, n)
		j.left.Store(int32(n))
	}
	slices.SortStableFunc(all, func(a, b piece) int { return cmp.Compare(b.rows, a.rows) }) // whole matrices first
	return evaluator.Parallel(ctx, threads, len(all), func(i int) error {
		p := all[i]
		j := &jobs[p.job]
		note(j.module + " " + j.level.String())
		_, cols := j.weights.Shape()
		w := make([]float32, p.rows*cols)
		j.weights.DecodeRows(p.first, p.rows, w)
		built, err := j.level.After(p.first*cols).Build(w, p.rows, cols, j.factors[p.matrix])
		if err != nil { // operators are pure, so another attempt would fail alike
			counted := ""
			if p.first > 0 {
				counted = fmt.Sprintf(", counted from row %d", p.first)
			}
			return fault.Job("builder: %s cannot be stored as %v%s: %w", j.module, j.level, counted, err)
		}
		j.pieces[p.index] = built
		if j.left.Add(-1) > 0 {
			return nil
		}
		whole, err := packed.Stack(j.pieces)
		j.pieces = nil
		if err != nil {
			return fmt.Errorf("builder: %s: %w", j.module, err)
		}
		return j.done(whole)
	})
}

// onThreads returns a function that shares the parts of a computation out to some threads.
func onThreads(ctx context.Context, threads int) obs.Each {
	return func(n int, f func(i int)) {
		_ = evaluator.Parallel(context.WithoutCancel(ctx), max(1, threads), n, func(i int) error { f(i); return nil }) // f cannot fail
	}
}
