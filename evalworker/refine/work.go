package refine

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/builder"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/fault"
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
}

// refiner is a call of [Work.Do].
type refiner struct {
	Work
	tracer  evaluator.Tracer
	config  model.Config
	byBlock [][]model.Module // those that are built again; the head counts as the last block
	report  payload.Reporter
}

// Do refines the blocks that Into lacks, in order. It ends early, after a block, if enough returns
// true, and reports whether Into is complete. The levels do not depend on where it was stopped or
// killed before, nor on threads and memory.
func (w Work) Do(ctx context.Context, enough func() bool, report payload.Reporter) (complete bool, err error) {
	r := &refiner{Work: w, report: report}
	var ok bool
	if r.tracer, ok = w.Slot.Evaluator.(evaluator.Tracer); !ok {
		return false, fault.Job("refine: only evaluator %s can refine a model", evaluator.Engine)
	}
	if err := r.divide(); err != nil {
		return false, err
	}
	next := 0
	for next < len(r.byBlock) && len(r.lacking(next)) == 0 {
		next++
	}
	if next == len(r.byBlock) {
		return true, nil
	}
	w.Slot.Trim()
	gradients, complete, err := r.gradients(ctx, next, enough)
	if gradients != nil {
		defer func() { err = errors.Join(err, gradients.Close()) }()
	}
	if err != nil || !complete {
		return false, err
	}
	return r.walk(ctx, gradients, next, enough)
}

// divide finds the matrices that are built again, and copies the levels of all others.
func (r *refiner) divide() error {
	r.config = r.Slot.Config()
	r.byBlock = make([][]model.Module, r.config.Layers+1)
	read, silent := map[string]model.Module{}, func(module string) bool { return r.Levels[module] == level.Drop }
	for _, br := range r.config.Branches() {
		for _, m := range br.Modules {
			if r.Levels[br.Name] != level.Drop && !r.config.Silent(br, silent) {
				read[m.Name] = m
			}
		}
	}
	if c := r.config; !c.TieEmbeddings {
		read[c.HeadUnit()] = model.Module{Name: c.HeadUnit(), Block: c.Layers}
	}
	for _, matrix := range r.config.Matrices() {
		l := r.Levels[matrix.Name].Weights()
		if m, ok := read[matrix.Name]; ok && Improves(l) {
			r.byBlock[m.Block] = append(r.byBlock[m.Block], m)
		} else if l.Calibrated() && !r.Into.Has(matrix.Name, l.String()) {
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

// walk refines the blocks from next on. It begins where the stored hidden states are.
func (r *refiner) walk(ctx context.Context, gradients *bank.Bank, next int, enough func() bool) (complete bool, err error) {
	s, block, err := openStreams(filepath.Join(r.Scratch, r.Into.Header().ID()[:16]), next, evaluator.StreamBytes(r.config, int64(tokensOf(r.Windows))))
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, s.close(complete)) }()
	build := &builder.Builder{Bank: r.Into, Checkpoint: r.Slot.Checkpoint, Threads: r.Slot.Threads, Edition: level.LatestEdition, ByExpert: true}
	for ; block < len(r.byBlock); block++ {
		note := func(what string) {
			r.report(payload.Progress{Done: int64(block), Total: int64(len(r.byBlock)), Unit: "blocks", Note: what})
		}
		note("")
		lacking := r.lacking(block)
		outputs, err := r.outputs(gradients, block, lacking)
		if err != nil {
			return false, err
		}
		v, err := r.variant()
		if err != nil {
			return false, err
		}
		err = r.tracer.Retrace(ctx, r.Windows, s, block, v, func(module string) bool { return lacking[module].Stored() }, func(sums evaluator.Deviation) (model.Variant, error) {
			if err := build.Refine(ctx, lacking, sums, outputs, note); err != nil {
				return nil, err
			}
			return r.variant()
		})
		if err != nil {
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

// tokensOf returns the number of tokens in some windows.
func tokensOf(windows [][]int32) (tokens int) {
	for _, w := range windows {
		tokens += len(w)
	}
	return tokens
}
