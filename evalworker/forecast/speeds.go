package forecast

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/paretopress/paretopress/evalworker/builder"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
)

// Parts that are measured for a forecast.
const (
	speedRows    = 32   // that a thread builds at a level
	speedCols    = 2048 // of these rows, and of inputs to be factored
	speedTokens  = 64   // in the shortest prefix of a window that is timed
	scoredTokens = 256  // for each thread, when the built-in engine is timed
	speedTime    = time.Second
)

// now is the clock of forecasts. Tests on busy machines count the processor's time instead.
var now = func() time.Time { return time.Time{}.Add(uptime()) }

var uptime = machine.Stopwatch()

// took returns how long f takes: of what is short the shorter of two times, since the first has to
// decode weights, and other work of the machine only ever adds to it.
func took(f func() error) (time.Duration, error) {
	began := now()
	err := f()
	first := now().Sub(began)
	if err != nil || first > speedTime {
		return first, err
	}
	began = now()
	err = f()
	return min(first, now().Sub(began)), err
}

// speeds measures how long the parts of a run take on this machine.
type speeds struct {
	ctx     context.Context
	slot    *evaluator.Slot
	window  []int32
	edition level.Edition // of the bank
}

// none returns the model without its blocks.
func (s speeds) none() model.Variant {
	none := model.Variant{}
	for _, sub := range s.slot.Config().SubBlocks() {
		none[sub] = model.Replacement{Name: level.Drop.String()}
	}
	return none
}

// blocks returns the time of something that runs a window through the model, from its times without
// any blocks and with the first ones: as many as have twice the weights of the head, whose time
// would hide the time of fewer blocks.
func (s speeds) blocks(f func(model.Variant) error) (time.Duration, error) {
	c := s.slot.Config()
	weights := 0
	for _, m := range c.Modules() {
		weights += int(c.ActiveWeights(m))
	}
	n := min(c.Layers, 1+2*c.Vocab*c.Hidden*c.Layers/max(weights, 1))
	none, some := s.none(), s.none()
	for _, br := range c.Branches() {
		if br.Block < n {
			delete(some, br.Name)
		}
	}
	var times [2]time.Duration
	for i, v := range []model.Variant{none, some} {
		var err error
		if times[i], err = took(func() error { return f(v) }); err != nil {
			return 0, err
		}
	}
	return times[0] + time.Duration(c.Layers)*max(times[1]-times[0], 0)/time.Duration(n), nil
}

// score returns the time to score a variant of the model on a window.
func (s speeds) score() (time.Duration, error) {
	if s.slot.Computes() != "" {
		return s.scorePrefix()
	}
	prefix := s.window[:min(len(s.window), scoredTokens*s.slot.Threads)]
	windows := [][]int32{prefix}
	teacher, err := s.slot.Teach(s.ctx, windows, s.none(), nil)
	if err != nil {
		return 0, err
	}
	t, err := s.blocks(func(v model.Variant) error {
		_, err := s.slot.Score(s.ctx, windows, teacher, []model.Variant{v}, nil)
		return err
	})
	return t * time.Duration(len(s.window)) / time.Duration(len(prefix)), err
}

// scorePrefix is like score for an evaluator that cannot skip blocks. It times the shortest prefix
// of the window that keeps the device busy: a few tokens on a CPU, and all of them on a GPU.
func (s speeds) scorePrefix() (time.Duration, error) {
	for n := speedTokens; ; n *= 4 {
		prefix := s.window[:min(n, len(s.window))]
		t, err := took(func() error {
			_, err := s.slot.Score(s.ctx, [][]int32{prefix}, nil, []model.Variant{nil}, nil)
			return err
		})
		if err != nil || t > speedTime/4 || len(prefix) == len(s.window) {
			return t * time.Duration(len(s.window)) / time.Duration(len(prefix)), err
		}
	}
}

// calibration measures a pass of a window through the model for the products of its inputs, and
// returns the first block's Gram matrices. score is the time to score one of the windows.
func (s speeds) calibration(windows [][]int32, score time.Duration) (each time.Duration, grams []evaluator.Gram, err error) {
	slot := builder.Relay{Edition: s.edition}.Stage(s.slot)
	each, err = took(func() error {
		return slot.Calibrate(s.ctx, [][]int32{s.window}, 0, 1, func(_ int, of []evaluator.Gram) error { grams = of; return nil }, nil)
	})
	// llama.cpp cannot compute a block by itself, so the time of the first says little.
	if by, ok := s.slot.Evaluator.(interface{ CalibrationWork([][]int32) float64 }); ok {
		return time.Duration(by.CalibrationWork(windows) * float64(score)), grams, err
	}
	return each * time.Duration(s.slot.Config().Layers), grams, err
}

// levels returns the time to build what is to be done from the products of the inputs of a block.
func (s speeds) levels(t todo, grams []evaluator.Gram) (total time.Duration, err error) {
	measured := map[int]width{}
	for _, g := range grams {
		if _, ok := measured[g.Cols]; ok || g.Sum == nil && g.Loadings == nil {
			continue
		}
		if measured[g.Cols], err = s.width(g); err != nil {
			return 0, err
		}
	}
	if len(measured) == 0 {
		return 0, nil
	}
	nearest := func(cols int) width { // blocks need not be alike
		return measured[slices.MinFunc(slices.Collect(maps.Keys(measured)), func(a, b int) int { return max(a-cols, cols-a) - max(b-cols, cols-b) })]
	}
	for cols, n := range t.factors {
		w := nearest(cols)
		wider := float64(cols) / float64(w.gram.Cols)
		total += time.Duration(float64(n) * float64(w.factored) * wider * wider * wider)
	}
	for of, rows := range t.rows {
		each, err := nearest(of.cols).row(s, of)
		if err != nil {
			return 0, err
		}
		total += time.Duration(float64(rows) * float64(each))
	}
	return total, nil
}

// width is an input of modules, with the time that it takes to factor it.
type width struct {
	gram     evaluator.Gram // of some columns
	factor   *level.Factor
	factored time.Duration
	weights  []float32 // of some rows of a module that reads it
	rows     int
}

// width factors some columns of an input.
func (s speeds) width(g evaluator.Gram) (w width, err error) {
	w.gram = narrow(g, speedCols)
	b := &builder.Builder{Checkpoint: s.slot.Checkpoint, Threads: s.slot.Threads, Edition: s.edition}
	w.factored, err = took(func() (err error) {
		if w.factor, err = b.Factor(s.ctx, w.gram); err == nil {
			w.factor.OrderByInput() // which factors
		}
		return err
	})
	if err != nil {
		return w, err
	}
	dense, err := model.Dense(s.slot.Checkpoint, g.Modules[0])
	if err != nil {
		return w, err
	}
	rows, _ := dense.Shape()
	w.rows = min(rows, speedRows)
	w.weights = model.Decode(model.ColsAt(model.RowsAt(dense, upTo(w.rows)), upTo(w.gram.Cols))).Data
	return w, nil
}

// row returns the time to build a row at a level, when all threads do so.
func (w width) row(s speeds, of levelWidth) (time.Duration, error) {
	if of.level.Fits(w.rows, w.gram.Cols) != nil {
		return 0, nil
	}
	w.factor.Brief, w.factor.SweepOnly, w.factor.LateScales = of.brief, of.sweepOnly, of.lateScales
	// Factoring the Gram matrix is not part of the time for a row.
	of.level.Factorize(w.factor)
	if s.edition < level.ThirdEdition && of.level.Needs() > level.MeanSquares && !of.level.OrdersInputs() {
		w.factor.InverseDiag()
	}
	t, err := took(func() error {
		return evaluator.Parallel(s.ctx, s.slot.Threads, s.slot.Threads, func(int) error {
			_, err := of.level.Build(slices.Clone(w.weights), w.rows, w.gram.Cols, w.factor)
			return err
		})
	})
	// Products with the Gram matrix take about as long as the rest at this many columns.
	const half = 10000
	wider := float64(of.cols) / float64(w.gram.Cols) * float64(half+of.cols) / float64(half+w.gram.Cols)
	return time.Duration(float64(t) * wider / float64(w.rows*s.slot.Threads)), err
}

// narrow returns a Gram matrix with up to n of its columns. One of low rank is quick enough as it is.
func narrow(g evaluator.Gram, n int) evaluator.Gram {
	if g.Cols <= n || g.Sum == nil {
		return g
	}
	out := evaluator.Gram{Modules: g.Modules, Cols: n, Tokens: g.Tokens, Sum: make([]float32, n*n)}
	for i := range n {
		copy(out.Sum[i*n:][:n], g.Sum[i*g.Cols:])
	}
	return out
}

// upTo returns the numbers from 0 to n-1.
func upTo(n int) []int {
	all := make([]int, n)
	for i := range all {
		all[i] = i
	}
	return all
}
