package export

import (
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/internal/workpool"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
)

// RoundGGUF is like [GGUF] for levels, by unit, that are types of ggml and need no calibration. It
// quantizes the matrices while it writes them, so only some of their rows are in memory at a time.
func RoundGGUF(path string, ck *model.Checkpoint, levels level.Assignment, o GGUFOptions) (GGUFResult, error) {
	cand, err := unroundedVariant(ck, levels)
	if err != nil {
		return GGUFResult{}, err
	}
	return GGUF(path, ck, cand, o)
}

// RoundedBytes returns the size of the files that [RoundGGUF] writes, or its error for levels that
// the model cannot have.
func RoundedBytes(ck *model.Checkpoint, levels level.Assignment, o GGUFOptions) (size int64, err error) {
	cand, err := unroundedVariant(ck, levels)
	if err != nil {
		return 0, err
	}
	parts, err := layOut(ck, cand, o)
	return sizeOf(parts), err
}

// unrounded is a matrix with the level that it gets when it is written.
type unrounded struct {
	model.Weights
	level level.Level
}

func unroundedVariant(ck *model.Checkpoint, levels level.Assignment) (model.Variant, error) {
	cand := model.Variant{}
	for _, unit := range slices.Sorted(maps.Keys(levels)) {
		l := levels[unit]
		if l.Dense() {
			continue
		}
		if _, ok := l.GGML(); !ok || l.Calibrated() || l.Narrower() {
			return nil, fmt.Errorf("export: %s cannot be %v: this architecture supports only "+
				"ggml's quantization types without calibration, such as q4_K", unit, l)
		}
		w, err := model.Dense(ck, unit)
		if err == nil {
			err = l.Fits(w.Shape())
		}
		if err != nil {
			return nil, fmt.Errorf("export: %s: %w", unit, err)
		}
		cand[unit] = model.Replacement{Name: l.String(), Weights: unrounded{w, l}}
	}
	return cand, nil
}

// round gives a tensor a level that is made when it is written.
func (t *tensor) round(w model.Weights, l level.Level, rows order) {
	n, cols := w.Shape()
	t.kind, _ = l.GGML()
	t.content = roundedRows{name: t.name, rows: n, cols: cols, level: l, weights: w, order: rows}
}

// roundedRows is a matrix that is rounded while it is written, some rows at a time: all experts of
// a block can be larger than the memory.
type roundedRows struct {
	name       string // in errors
	rows, cols int
	level      level.Level
	weights    model.Weights
	order      order
}

// roundedAtOnce is the number of weights that a thread rounds at a time.
const roundedAtOnce = 1 << 18

func (r roundedRows) write(w io.Writer, _ packed.GGMLType) (bool, error) {
	pool := workpool.NewPool(0)
	defer pool.Close()
	each := (roundedAtOnce/r.cols + 31) &^ 31 // levels are the same by 32 rows as whole
	made := make([][]byte, pool.Threads())
	errs := make([]error, len(made))
	for first := 0; first < r.rows; first += each * len(made) {
		pool.Run(len(made), func(i int) { made[i], errs[i] = r.blocks(first+i*each, min(r.rows, first+(i+1)*each)) })
		for i, b := range made {
			if errs[i] != nil {
				return false, fmt.Errorf("export: %s: %w", r.name, errs[i])
			}
			if _, err := w.Write(b); err != nil {
				return false, err
			}
		}
	}
	return false, nil
}

// blocks returns the blocks of some rows; none if there are no such rows.
func (r roundedRows) blocks(from, to int) ([]byte, error) {
	if from >= to {
		return nil, nil
	}
	x := make([]float32, (to-from)*r.cols)
	for i := range to - from {
		r.weights.DecodeRows(r.order.row(from+i), 1, x[i*r.cols:])
	}
	made, err := r.level.Build(x, to-from, r.cols, nil)
	if err != nil {
		return nil, err
	}
	return made.(*packed.GGML).Data(), nil
}
