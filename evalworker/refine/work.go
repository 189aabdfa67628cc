package refine

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/builder"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/workload"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Version names the arithmetic of refining in the headers of its banks.
const Version = "refine/2"

// Improves reports whether refining builds a level again. Others do not look at their inputs'
// correlations, and stay as they are.
func Improves(l level.Level) bool { return l.Needs() == level.Gram }

// Work is a mix of levels to be refined on a text.
type Work struct {
	Slot    *evaluator.Slot // whose evaluator is an [evaluator.Tracer]
	Levels  level.Assignment
	Windows [][]int32
	From    *bank.Bank // has the levels of the mix
	Into    *bank.Bank // gets all of them that come from a bank, under the same names
	// Scratch is a folder for what only saves time after a stop, and among the mixes that are
	// refined on one text. The caller removes it.
	Scratch string
	Memory  int64 // bytes for the Gram matrices of gradients; those of one block are always taken

	head        bool // The last matrix compensates for a tied head.
	trialBlocks int  // So many blocks use the gradients of only a few windows.
	onTrial     bool // The work ends after those blocks.
}

// refiner is a call of [Work.Do].
type refiner struct {
	Work
	tracer  evaluator.Tracer
	config  model.Config
	byBlock [][]model.Module // those that are built again; the head counts as the last block
	end     int              // the first block that this call does not refine
	work    []float64        // for each block before end; see [workload.RefinedBlocks]
	meter   *meter
}

// Do refines the blocks that Into lacks, in order. It ends early, after a block, if enough returns
// true, and reports whether Into is complete. The levels do not depend on where it was stopped or
// killed before, nor on threads and memory.
func (w Work) Do(ctx context.Context, enough func() bool, report payload.Reporter) (complete bool, err error) {
	r, err := w.begin(len(w.Windows), tokensOf(w.Windows)/max(1, len(w.Windows)), report)
	if err != nil {
		return false, err
	}
	return r.run(ctx, enough)
}

// begin returns a refiner for so many windows of seqLen tokens, which need not exist yet.
func (w Work) begin(windows, seqLen int, report payload.Reporter) (*refiner, error) {
	tracer, ok := w.Slot.Evaluator.(evaluator.Tracer)
	if !ok {
		return nil, fault.Job("refine: only evaluator %s can refine a model", evaluator.Engine)
	}
	r := &refiner{Work: w, tracer: tracer, meter: &meter{report: report}}
	if err := r.divide(); err != nil {
		return nil, err
	}
	r.end = len(r.byBlock)
	if w.onTrial {
		r.end, r.meter.prefix = min(r.end, w.trialBlocks), payload.NoteTrial
	}
	r.work = workload.RefinedBlocks(r.config, windows*seqLen)[:r.end]
	r.meter.total[stepBlocks] = sum(r.work)
	passes := len(r.passes(r.coupledBlocks(0)))
	r.meter.total[stepGradients] = workload.GradientPasses * float64(passes*gradientWindows(windows, w.onTrial)*seqLen)
	return r, nil
}

// run is [Work.Do] for the blocks before end.
func (r *refiner) run(ctx context.Context, enough func() bool) (complete bool, err error) {
	next := 0
	for next < r.end && len(r.lacking(next)) == 0 {
		next++
	}
	// Without saved hidden states, the finished blocks must be computed again, which is work too.
	if next == r.end || hasSavedStates(r.statesDir()) {
		r.meter.done[stepBlocks] = sum(r.work[:next])
	}
	if next == r.end {
		r.meter.done[stepGradients] = r.meter.total[stepGradients]
		return true, nil
	}
	r.Slot.Trim()
	gradients, complete, err := r.gradients(ctx, next, enough)
	if gradients != nil {
		defer func() { err = errors.Join(err, gradients.Close()) }()
	}
	if err != nil || !complete {
		return false, err
	}
	return r.walk(ctx, gradients, next, enough)
}

// rebuilt returns the matrices that refinement builds again, by block. The head comes last.
func rebuilt(c model.Config, levels level.Assignment) [][]model.Module {
	byBlock := make([][]model.Module, c.Layers+1)
	add := func(m model.Module) {
		if Improves(levels[m.Name].Weights()) {
			byBlock[m.Block] = append(byBlock[m.Block], m)
		}
	}
	dropped := func(unit string) bool { return levels[unit] == level.Drop }
	for _, br := range c.Branches() {
		if dropped(br.Name) || c.Silent(br, dropped) {
			continue
		}
		for _, m := range br.Modules {
			add(m)
		}
	}
	if !c.TieEmbeddings {
		add(model.Module{Name: c.HeadUnit(), Block: c.Layers})
	}
	return byBlock
}

// divide finds the matrices that are built again, and copies the levels of all others.
func (r *refiner) divide() error {
	r.config = r.Slot.Config()
	r.byBlock = rebuilt(r.config, r.Levels)
	all := slices.Concat(r.byBlock...)
	for _, matrix := range r.config.Matrices() {
		l := r.Levels[matrix.Name].Weights()
		again := slices.ContainsFunc(all, func(m model.Module) bool { return m.Name == matrix.Name })
		if !again && l.Calibrated() && !r.Into.Has(matrix.Name, l.String()) {
			weights, err := r.From.Weights(matrix.Name, l.String())
			if err == nil {
				err = r.Into.Put(matrix.Name, []bank.Entry{{Level: l.String(), Weights: weights}})
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// lacking returns the levels of a block that are yet to be built.
func (r *refiner) lacking(block int) level.Assignment {
	lacking := level.Assignment{}
	for _, m := range r.byBlock[block] {
		if l := r.Levels[m.Name]; !r.Into.Has(m.Name, l.Weights().String()) {
			lacking[m.Name] = l
		}
	}
	return lacking
}

// variant returns the mix as far as it is refined.
func (r *refiner) variant() (model.Variant, error) {
	levels := maps.Clone(r.Levels)
	maps.DeleteFunc(levels, func(unit string, l level.Level) bool {
		return l.Calibrated() && !r.Into.Has(unit, l.Weights().String())
	})
	return r.Slot.Variant(levels, r.Into)
}

// statesDir returns the directory in which the hidden states are saved after each block.
func (r *refiner) statesDir() string {
	return filepath.Join(r.Scratch, r.Into.Header().ID()[:16])
}

// walk refines the blocks from next on. It begins where the stored hidden states are.
func (r *refiner) walk(ctx context.Context, gradients *bank.Bank, next int, enough func() bool) (complete bool, err error) {
	s, block, err := openStreams(r.statesDir(), next, evaluator.StreamBytes(r.config, int64(tokensOf(r.Windows))))
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, s.close(complete && !r.onTrial)) }()
	for ; block < r.end; block++ {
		if err := r.refineBlock(ctx, gradients, s, block); err != nil {
			return false, fmt.Errorf("refine: block %d: %w", block, err)
		}
		if block < r.config.Layers {
			if err := s.save(block + 1); err != nil {
				return false, err
			}
			if block >= next && enough() {
				return false, nil
			}
		}
	}
	return true, nil
}

// refineBlock builds the levels that a block lacks, and takes the hidden states through it.
func (r *refiner) refineBlock(ctx context.Context, gradients *bank.Bank, s *streams, block int) error {
	note := fmt.Sprintf("block %d of %d", block+1, min(r.end, r.config.Layers))
	if block == r.config.Layers {
		note = "output head"
	}
	r.meter.at(stepBlocks, sum(r.work[:block])/sum(r.work), note)
	lacking := r.lacking(block)
	outputs, err := r.outputs(gradients, block, lacking)
	if err != nil {
		return err
	}
	v, err := r.variant()
	if err != nil {
		return err
	}
	edition := max(level.SecondEdition, level.EditionOf(r.From.Header().Operators)) // The first cannot solve.
	build := &builder.Builder{Bank: r.Into, Checkpoint: r.Slot.Checkpoint, Threads: r.Slot.Threads, Edition: edition, ByExpert: true}
	head := v[r.config.HeadUnit()].Weights
	want := func(module string) bool { return lacking[module].Stored() }
	err = r.tracer.Retrace(ctx, r.Windows, s, block, v, want, func(sums evaluator.Deviation) (model.Variant, error) {
		if r.head && head != nil && sums.Residual != nil {
			if err := build.CompensateHead(ctx, sums, head, r.Windows); err != nil {
				return nil, err
			}
		}
		if err := build.Refine(ctx, lacking, sums, outputs, func(matrix string) { r.meter.say(note + ": " + matrix) }); err != nil {
			return nil, err
		}
		return r.variant()
	})
	r.meter.at(stepBlocks, sum(r.work[:block+1])/sum(r.work), note)
	return err
}

// tokensOf returns the number of tokens in some windows.
func tokensOf(windows [][]int32) (tokens int) {
	for _, w := range windows {
		tokens += len(w)
	}
	return tokens
}
