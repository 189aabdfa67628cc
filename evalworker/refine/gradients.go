package refine

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// The largest runs of rows that absorb each other's errors: of the modules that write to the
// residual stream, and of all others. For SmolLM2-135M-Instruct, whole matrices and the gradients
// of all windows, in place of every second, gained nothing.
const (
	lastRows  = 4096
	otherRows = 1024
)

// savedTokens is the number of tokens after which the sums of gradients are saved. That rounds
// them, so it is a part of the arithmetic.
const savedTokens = 4096

// runOf returns the length of the runs of a module's rows; 0 if its rows stay independent. The
// channels of experts are unrelated, and each has few tokens.
func runOf(m model.Module) int {
	rows, most := m.Rows/m.Count, otherRows
	if m.Last() {
		most = lastRows
	} else if m.Count > 1 {
		return 0
	}
	runs := (rows + most - 1) / most
	return ((rows+runs-1)/runs + kernel.PanelWidth - 1) / kernel.PanelWidth * kernel.PanelWidth
}

// gradientWindows returns the number of windows whose gradients are summed, given those of the text.
// All of them would take a third of the time of a refinement, so a trial uses a quarter as many.
func gradientWindows(windows int, trial bool) int {
	if trial {
		return (windows + 7) / 8
	}
	return (windows + 1) / 2
}

// gradients returns a bank with the Gram matrices of the gradients in the blocks from first on, in
// the place of their inputs. They are the dense model's, so all mixes share them.
func (r *refiner) gradients(ctx context.Context, first int, enough func() bool) (b *bank.Bank, complete bool, err error) {
	var windows [][]int32
	for pair := range slices.Chunk(r.Windows, 2) {
		windows = append(windows, pair[0])
	}
	header := bank.Header{Model: r.Slot.Key.Digest, Calibration: durable.Digest([]byte(r.Slot.Numerics().String()), corpus.Windows{Tokens: windows}.Encode()), Operators: Version, Fold: r.Slot.Key.Fold}
	tried := 0 // windows
	if r.trialBlocks > 0 {
		tried = gradientWindows(len(r.Windows), true)
		header.Operators += fmt.Sprint(" trial/", r.trialBlocks)
	}
	if b, err = bank.Create(filepath.Join(r.Scratch, header.ID()[:16]), header); err != nil {
		return nil, false, err
	}
	blocks := r.coupledBlocks(first)
	summed := map[int]int{} // tokens by block
	for _, block := range blocks {
		if stored, err := b.Inputs(block); err == nil && len(stored) > 0 { // damaged ones are summed again
			summed[block] = stored[0].Tokens
		}
	}
	windows = windows[:gradientWindows(len(r.Windows), r.onTrial)]
	for from, to := 0, 0; from < len(windows); from = to {
		to = min(from+max(1, savedTokens/len(windows[0])), len(windows))
		if from < tried {
			to = min(to, tried)
		}
		passes := r.passes(slices.DeleteFunc(slices.Clone(blocks), func(block int) bool {
			return summed[block] > tokensOf(windows[:from]) || block < r.trialBlocks && from >= tried
		}))
		for i, some := range passes {
			progress := func(done int) {
				at := float64(from) + float64(i*(to-from)+done)/float64(len(passes))
				r.meter.at(stepGradients, at/float64(len(windows)), payload.NoteGradients)
			}
			if err := r.addGradients(ctx, b, some, windows[:to], from, progress); err != nil || enough() {
				return b, false, err
			}
		}
	}
	r.meter.done[stepGradients] = r.meter.total[stepGradients]
	return b, true, nil
}

// coupledBlocks returns the blocks from first on that have a matrix whose rows absorb each other's
// errors. A trial adds only as many later blocks as need no further pass.
func (r *refiner) coupledBlocks(first int) (blocks []int) {
	for block := first; block < r.config.Layers; block++ {
		if slices.ContainsFunc(r.byBlock[block], func(m model.Module) bool { return r.Levels[m.Name].ByRows() && runOf(m) > 0 }) {
			blocks = append(blocks, block)
		}
	}
	needed := slices.DeleteFunc(r.passes(blocks), func(pass []int) bool { return pass[0] >= r.end })
	return slices.Concat(needed...)
}

// passes divides blocks into groups whose sums fit in memory together.
func (r *refiner) passes(blocks []int) (groups [][]int) {
	for len(blocks) > 0 {
		n := r.fitting(blocks)
		groups, blocks = append(groups, blocks[:n]), blocks[n:]
	}
	return groups
}

// fitting returns how many of some blocks have room for their sums at a time, at least one. The
// others take further passes.
func (r *refiner) fitting(blocks []int) int {
	bytes := int64(0)
	for _, m := range r.config.BranchModules() {
		if at := slices.Index(blocks, m.Block); at >= 0 {
			if bytes += 4 * int64(m.Rows/m.Count) * int64(runOf(m)); bytes > r.Memory {
				return max(1, at)
			}
		}
	}
	return len(blocks)
}

// addGradients adds windows[from:] to the sums of blocks.
func (r *refiner) addGradients(ctx context.Context, b *bank.Bank, blocks []int, windows [][]int32, from int, progress func(done int)) error {
	modules, runs := r.config.BranchModules(), map[string]int{}
	for _, m := range modules {
		if slices.Contains(blocks, m.Block) {
			runs[m.Name] = runOf(m)
		}
	}
	progress(0)
	grams, err := r.tracer.OutputGrams(ctx, windows[from:], uint64(from+1)<<48, func(module string) int { return runs[module] }, progress)
	if err != nil {
		return err
	}
	for _, block := range blocks {
		var sums []bank.Inputs
		for _, m := range modules {
			for _, g := range grams[m.Name] {
				if m.Block == block {
					sums = append(sums, bank.Inputs{Modules: g.Modules, Cols: g.Cols, Tokens: g.Tokens, Sum: g.Sum, Bits: bank.CorrelationBits})
				}
			}
		}
		if from > 0 {
			before, err := b.Inputs(block)
			if err != nil {
				return err
			}
			if before[0].Tokens != tokensOf(windows[:from]) { // by an attempt that counts as dead
				continue
			}
			for i, old := range before {
				kernel.Add(sums[i].Sum, old.Sum)
				sums[i].Tokens += old.Tokens
			}
		}
		if err := b.PutInputs(block, sums); err != nil {
			return err
		}
	}
	return nil
}

// outputs reads the Gram matrices of the gradients of a block, by module, if some of the levels can
// use them.
func (r *refiner) outputs(b *bank.Bank, block int, levels level.Assignment) (map[string][]evaluator.Gram, error) {
	if block == r.config.Layers || !slices.ContainsFunc(r.byBlock[block], func(m model.Module) bool { return levels[m.Name].ByRows() && runOf(m) > 0 }) {
		return nil, nil
	}
	stored, err := b.Inputs(block)
	grams := map[string][]evaluator.Gram{}
	for _, in := range stored {
		grams[in.Modules[0]] = append(grams[in.Modules[0]], evaluator.Gram{Cols: in.Cols, Tokens: in.Tokens, Sum: in.Sum})
	}
	return grams, err
}
