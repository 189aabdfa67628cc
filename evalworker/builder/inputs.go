package builder

import (
	"context"
	"math"
	"slices"
	"sync"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
)

// maxInputBytes limits the Gram matrices of a model that are kept in a bank of the first edition.
const maxInputBytes = 4 << 30

// inputShare is the part of the free disk space that the Gram matrices of a model may take: one in
// so many.
const inputShare = 2

var diskOf = machine.DiskOf // tests fill the disk

// KeepsInputs reports whether the bank in a folder, which need not exist yet, keeps the Gram
// matrices of a model. They spare every round of levels a pass of the text, and other sizes too.
func KeepsInputs(dir string, e level.Edition, c model.Config) bool {
	if e == level.FirstEdition {
		return InputBytes(e, c) <= maxInputBytes
	}
	_, free, known := diskOf(dir)
	return !known || InputBytes(e, c) <= free/inputShare
}

// ReadsFirst reports whether a module is the first in its block to read its input, which others may
// share.
func ReadsFirst(m model.Module) bool {
	return m.Input == m.Name
}

// InputBytes returns the size of a model's Gram matrices in a bank of an edition. It is 100 MB for
// SmolLM2-135M. A model of 8 billion weights takes 2 GB in the third edition, 8 GB in the second and
// 16 GB in the first.
func InputBytes(e level.Edition, c model.Config) (n int64) {
	stored := func(cols int) int64 {
		in := bank.Inputs{Cols: cols, Bits: inputBits(e)}
		if HasLowRank(e, c, cols) {
			in.Rank = obs.Rank
		}
		return in.Bytes()
	}
	for _, m := range c.BranchModules() {
		if ReadsFirst(m) {
			n += stored(m.Cols)
		}
	}
	return n + stored(c.Hidden)
}

// HasLowRank reports whether the built-in engine gives an input of so many features a low rank in
// place of its Gram matrix, when it calibrates for a bank of an edition.
func HasLowRank(e level.Edition, c model.Config, cols int) bool {
	return e >= level.ThirdEdition && evaluator.IsWide(c, cols)
}

// ExpertInputBytes returns what the sums of single experts add to [InputBytes], after calibration
// on so many tokens.
func ExpertInputBytes(c model.Config, tokens int) (n int64) {
	for _, m := range c.BranchModules() {
		if ReadsFirst(m) && m.Count > 1 {
			own := evaluator.HasOwnGrams(c.Experts, m.Cols, tokens)
			n += bank.Inputs{Cols: m.Cols, Bits: bank.CorrelationBits, Experts: make([]int, m.Count), HasOwn: own, NoSum: true}.Bytes()
		}
	}
	return n
}

// inputBits returns the size of a number in the Gram matrices of a bank, as [bank.Inputs] has it.
func inputBits(e level.Edition) int {
	if e == level.FirstEdition {
		return 0
	}
	return bank.CorrelationBits
}

// Calibrate calls visit with the Gram matrices of each block from ≤ block < to, in order, as
// [evaluator.Evaluator.Calibrate] does on the dense model. Those that a bank has need no pass of
// the text through the model, and the others are kept there unless they are too large.
func Calibrate(ctx context.Context, s *evaluator.Slot, b *bank.Bank, windows [][]int32, from, to int, visit func(block int, grams []evaluator.Gram) error) error {
	edition := level.EditionOf(b.Header().Operators)
	// Stored inputs have taken their share of the disk, so what is free now says nothing.
	keep := b.HasInputs(0) || KeepsInputs(b.Dir(), edition, s.Config())
	from, err := visitStored(ctx, s.Threads, b, from, to, visit)
	if err != nil {
		return err
	}
	if from == to || ctx.Err() != nil {
		return ctx.Err()
	}
	bits := inputBits(edition)
	s = Relay{Edition: edition}.Stage(s)
	return s.Calibrate(ctx, windows, from, to, func(block int, grams []evaluator.Gram) error {
		if keep {
			var stored []bank.Inputs
			for _, g := range grams {
				in := bank.Inputs{Modules: g.Modules, Cols: g.Cols, Tokens: g.Tokens, Sum: g.Sum, Bits: bits, Peak: finite(g.Peak)}
				in.Rank, in.Diagonal, in.Loadings = len(g.Loadings)/g.Cols, g.Diagonal, g.Loadings
				if g.ByExpert != nil {
					in.Experts, in.ByExpert, in.NoSum = g.Experts, g.ByExpert, g.Sum == nil
					in.Own, in.HasOwn = g.Own, g.Own != nil
				}
				stored = append(stored, in)
			}
			// Hashing and writing use one thread, so the others build levels meanwhile.
			var storing sync.WaitGroup
			defer storing.Wait()
			store := b.EncodeInputs(s.Threads, block, stored)
			storing.Go(func() { keep = store() == nil }) // they only save time, and the disk may be full
		}
		return visit(block, grams)
	}, nil)
}

// visitStored calls visit with the stored Gram matrices of the blocks [from, to). It stops at the
// first block whose matrices are missing or damaged, and returns that block's number.
func visitStored(ctx context.Context, threads int, b *bank.Bank, from, to int, visit func(int, []evaluator.Gram) error) (int, error) {
	// Reading and hashing use one thread, so they overlap with the work on the previous block.
	var reading sync.WaitGroup
	defer reading.Wait()
	var next *bank.EncodedInputs
	read := func(block int) {
		if next = nil; block < to {
			reading.Go(func() { next, _ = b.ReadInputs(block) }) // Calibration replaces what cannot be read.
		}
	}
	for read(from); ; from++ {
		if reading.Wait(); next == nil || ctx.Err() != nil {
			return from, nil
		}
		var grams []evaluator.Gram
		for _, in := range next.Decode(threads) {
			grams = append(grams, evaluator.Gram{
				Modules: in.Modules, Cols: in.Cols, Tokens: in.Tokens, Sum: in.Sum, Peak: in.Peak,
				Experts: in.Experts, ByExpert: in.ByExpert, Own: in.Own, Diagonal: in.Diagonal, Loadings: in.Loadings,
			})
		}
		read(from + 1)
		if err := visit(from, grams); err != nil {
			return from, err
		}
	}
}

// NoInputs returns the Gram of a matrix that calibration does not reach. If one of its levels needs
// inputs, these count as all alike.
func NoInputs(m model.Module, levels []level.Level) evaluator.Gram {
	g := evaluator.Gram{Modules: []string{m.Name}}
	if slices.ContainsFunc(levels, level.Level.Calibrated) {
		g.Cols, g.Tokens, g.Sum = m.Cols, 1, equalInputs(m.Cols)
	}
	return g
}

// finite returns a peak that JSON can hold.
func finite(peak float32) float32 {
	if peak <= math.MaxFloat32 {
		return peak
	}
	return math.MaxFloat32
}

// PutPeaks stores the peaks of the inputs of a block in a bank.
func PutPeaks(b *bank.Bank, block int, grams []evaluator.Gram) error {
	peaks := map[string]float64{}
	for _, g := range grams {
		for _, module := range g.Modules {
			peaks[module] = float64(finite(g.Peak))
		}
	}
	return b.PutPeaks(block, peaks)
}

// Condition makes Gram matrices, in place, what operators expect after the first edition: rounded
// as a bank stores them, and shrunk by [obs.Shrink].
func Condition(grams []evaluator.Gram) { ConditionOn(1, grams) }

// ConditionOn is [Condition] on the given number of threads.
func ConditionOn(threads int, grams []evaluator.Gram) {
	for _, g := range grams {
		if g.Sum != nil { // embeddings, which are looked up, and importance files have none
			condition(threads, g.Sum, g.Cols, g.Tokens)
		}
		bank.Inputs{Loadings: g.Loadings}.Round() // Their factor shrinks them.
	}
}

// condition is Condition for one matrix.
func condition(threads int, sum []float32, cols, tokens int) {
	bank.Inputs{Cols: cols, Sum: sum}.RoundOn(threads)
	obs.Shrink(sum, cols, tokens)
}
