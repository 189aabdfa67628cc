package evalworker

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/builder"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/inputs"
	"github.com/paretopress/paretopress/evalworker/price"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// BuildLevels builds the levels that the run's bank lacks for units in blocks [From,To): all, those
// of the candidates of an ask, or samples that price them. It runs the calibration windows through
// the model, a block at a time, factors the Hessian of each input once for all levels and modules
// that share it, and stores each unit in the bank when its levels are complete. Inputs come from
// the dense model, so that blocks do not depend on one another, or through the levels of the blocks
// before, if the job calibrates sequentially. In addition to the model, memory holds the hidden
// states of the calibration windows and the Hessians and weights of one block. The windows start at
// block 0 unless the input has a [payload.Relay].
func (w *Workbench) BuildLevels(ctx context.Context, in payload.BuildLevelsInput, report Reporter) (payload.BuildLevelsResult, error) {
	r, err := rundir.Open(in.Folder)
	if err != nil {
		return payload.BuildLevelsResult{}, err
	}
	need, err := r.Needed(in.Ask, in.Candidates)
	if err != nil {
		return payload.BuildLevelsResult{}, err
	}
	return w.buildNeeded(ctx, r, need, in, report)
}

// buildNeeded builds the given levels, by module.
func (w *Workbench) buildNeeded(ctx context.Context, r *rundir.Run, need map[string][]level.Level, in payload.BuildLevelsInput, report Reporter) (payload.BuildLevelsResult, error) {
	began := time.Now()
	b, err := w.host.Bank(r)
	if err != nil || b == nil {
		return payload.BuildLevelsResult{}, err
	}
	states := b.States(in.Shared != "")
	if in.Relay.Workers > 0 && in.From == in.To {
		return payload.BuildLevelsResult{}, states.RemoveAll()
	}
	windows, err := r.Windows(rundir.PartCalibration)
	if err != nil {
		return payload.BuildLevelsResult{}, err
	}
	s, err := w.host.Slot(ctx, r)
	if err != nil {
		return payload.BuildLevelsResult{}, err
	}
	defer w.host.Pool.Release(s)
	build := &builder.Builder{Bank: b, Checkpoint: s.Checkpoint, Threads: s.Threads, Edition: r.Prepared.Edition(), Aliases: r.Job.Quantizes() && r.Job.Deployable == ""}
	visit := func(ctx context.Context, grams []evaluator.Gram, note func(string)) error {
		return build.Block(ctx, need, grams, note)
	}
	build.ByExpert, build.LateScales = r.Prepared.Experts != "", r.Prepared.Experts == builder.LateScalesVersion
	var squares map[string][][]float64
	if r.Prepared.Imatrix != "" {
		if squares, err = inputs.ImatrixSquares(r, s.Config()); err != nil {
			return payload.BuildLevelsResult{}, err
		}
		build.Squares = func(module string) [][]float64 { return squares[module] }
	}
	if in.Samples {
		if visit, err = price.BuildSamples(w.host, r, build, squares); err != nil {
			return payload.BuildLevelsResult{}, err
		}
	}
	progress := payload.Progress{Total: int64(in.To - in.From), Unit: "blocks", Note: "calibrating"}
	if in.Step.Total > 0 {
		progress.Done, progress.Total = int64(in.Step.Done), int64(in.Step.Total)
	}
	if build.Squares != nil {
		progress.Note = "building"
	}
	report(progress)
	note := func(what string) { p := progress; p.Note = what; report(p) }
	needsPeaks, idle := r.NeedsPeaks(), s.Config().Idle()
	each := func(block int, grams []evaluator.Gram) error {
		unknown := func(g evaluator.Gram) bool { return g.Peak == 0 }
		if needsPeaks && !slices.ContainsFunc(grams, unknown) {
			if err := builder.PutPeaks(b, block, grams); err != nil {
				return err
			}
		}
		if build.Edition > level.FirstEdition {
			builder.ConditionOn(s.Threads, grams)
		}
		for _, m := range s.Config().Matrices() {
			if block == s.Config().Layers && m.Block < 0 || block == m.Block && idle[m.Name] && build.Squares == nil {
				grams = append(grams, builder.NoInputs(m, need[m.Name])) // looked up, or not reached
			}
		}
		if err := visit(ctx, grams, note); err != nil {
			return err
		}
		progress.Done++
		report(progress)
		return nil
	}
	by, err := w.host.Pool.Calibrator(s)
	if err != nil {
		return build.Result, err
	}
	relay := builder.Relay{Relay: in.Relay, Edition: build.Edition, Bank: b, States: states, Note: note}
	stage := relay.Stage(by)
	s.Trim() // the Gram matrices and their factors need the memory
	machine.CollectLargeHeap()
	switch through := builder.Through(builder.PrecedingLevels(r.Job, need, s.Config()), by, b); {
	case build.Squares != nil:
		err = eachBlock(s.Config(), in.From, in.To, each)
	case through != nil:
		err = by.Calibrate(ctx, windows.Tokens, in.From, in.To, each, through)
	case !r.Prepared.OnDemand(): // once, for all levels
		err = stage.Calibrate(ctx, windows.Tokens, in.From, in.To, each, nil)
	default:
		err = builder.Calibrate(ctx, stage, b, windows.Tokens, in.From, in.To, each)
	}
	if errors.Is(err, builder.ErrStalled) {
		return payload.BuildLevelsResult{Stalled: true}, nil
	}
	if err == nil && needsPeaks {
		err = completePeaks(ctx, by, b, windows.Pick(windows.Spread(price.SampleWindows)).Tokens, in.From, in.To)
	}
	switch {
	case err != nil:
	case in.Relay.Workers > 0:
		err = states.RemoveBlock(in.From)
	case in.Ask == "" && in.To >= s.Config().Layers: // An interrupted relay may have left some.
		err = states.RemoveAll()
	}
	build.Result.Seconds = time.Since(began).Seconds()
	return build.Result, err
}

// completePeaks runs a few windows through the model for the peaks that calibration has not given
// to the blocks [from,to): an importance file has none, nor have the Gram matrices of an older
// bank.
func completePeaks(ctx context.Context, s *evaluator.Slot, b *bank.Bank, windows [][]int32, from, to int) error {
	for ; from < to; from++ {
		if peaks, err := b.Peaks(from); err != nil {
			return err
		} else if peaks == nil {
			return s.Calibrate(ctx, windows, from, to, func(block int, grams []evaluator.Gram) error {
				return builder.PutPeaks(b, block, grams)
			}, nil)
		}
	}
	return nil
}

// eachBlock calls visit as calibration does, where the inputs of modules are known without.
func eachBlock(c model.Config, from, to int, visit func(block int, inputs []evaluator.Gram) error) error {
	for block := from; block < to; block++ {
		var inputs []evaluator.Gram
		for _, m := range c.Matrices() {
			if m.Block == block {
				inputs = append(inputs, evaluator.Gram{Modules: []string{m.Name}})
			}
		}
		if err := visit(block, inputs); err != nil {
			return err
		}
	}
	return nil
}
