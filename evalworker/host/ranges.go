package host

import (
	"maps"
	"slices"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
)

// maxRanges is the maximum number of ranges that the blocks to be built are divided into. Each
// range after the first costs an additional pass of the text through all blocks before it, unless
// the bank has their Gram matrices or the workers form a relay (see [Host.RelayWorkers]).
const maxRanges = 4

// Workers returns how many evaluations a run can have at once.
func (h *Host) Workers(r *rundir.Run) int {
	if h.Peers == nil {
		return r.Job.Workers
	}
	slots := 0
	for _, m := range h.Peers.Machines() {
		slots += m.Slots
	}
	return max(slots, r.Job.Workers)
}

// Ranges divides an ascending list of blocks or batches into one range for each of a number of
// workers, up to a limit.
func Ranges(list []int, workers int) (out [][2]int) {
	if len(list) == 0 {
		return nil
	}
	n := min(max(workers, 1), maxRanges, len(list))
	for part := range slices.Chunk(list, (len(list)+n-1)/n) {
		out = append(out, [2]int{part[0], part[len(part)-1] + 1})
	}
	return out
}

// BlocksFor returns the ranges of blocks with levels that the bank lacks for some trials. It is
// empty if the bank had all levels before the search began.
func (h *Host) BlocksFor(r *rundir.Run, trials []search.Trial) ([][2]int, error) {
	if !r.Prepared.OnDemand() {
		return nil, nil
	}
	need, err := r.NeededFor(trials)
	if err != nil {
		return nil, err
	}
	b, err := h.Bank(r)
	if err != nil {
		return nil, err
	}
	blocks := map[int]bool{}
	for _, module := range evaluator.MissingLevels(h.Options.Threads, b, need) {
		blocks[r.BlockOf(module)] = true
	}
	return Ranges(slices.Sorted(maps.Keys(blocks)), h.Workers(r)), nil
}

// BlocksLacking returns the ranges of blocks with levels that the bank lacks, one range for each
// concurrent evaluation.
func (h *Host) BlocksLacking(r *rundir.Run, need map[string][]level.Level, c model.Config) ([][2]int, error) {
	if len(need) == 0 {
		return nil, nil
	}
	b, err := h.Bank(r)
	if err != nil {
		return nil, err
	}
	var blocks []int // the one after the last stands for the head
	for _, m := range c.Matrices() {
		lacks := func(l level.Level) bool { return !b.Has(m.Name, l.String()) }
		if m.Block >= 0 && m.Block <= c.Layers && !slices.Contains(blocks, m.Block) && slices.ContainsFunc(need[m.Name], lacks) {
			blocks = append(blocks, m.Block)
		}
	}
	if blocks, err = r.WithoutPeaks(b, c, blocks); err != nil {
		return nil, err
	}
	workers := h.Workers(r)
	if r.Job.Calibrate == jobs.CalibrateSequential { // each block needs the levels of those before it
		workers = 1
	}
	return Ranges(blocks, workers), nil
}
