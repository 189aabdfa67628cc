package workflows

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/paretopress/paretopress/internal/flow"
	"github.com/paretopress/paretopress/workflows/payload"
)

// blockWork builds levels in some ranges of blocks, with one activity for each, and records who has
// done what.
type blockWork struct {
	what    string // the kind of levels, for the UI
	tuning  payload.Tuning
	in      payload.BuildLevelsInput // without a range
	ranges  [][2]int
	workers int    // of a relay; 0 means that the ranges are independent
	changed func() // is called when a range starts, reports or ends

	started int                          // ranges, which start in order
	reports []*payload.RangeReport       // by range; nil until a worker has taken it
	results []*payload.BuildLevelsResult // by range; nil until it is done
	sum     payload.BuildLevelsResult
}

// run builds all ranges. A relay takes one block at a time and leaves no gaps, because each block
// needs the hidden states of the one before it.
func (w *blockWork) run(ctx workflow.Context) error {
	if len(w.ranges) == 0 {
		return nil
	}
	inOrder := len(w.ranges) > 1 && (w.workers > 0 || w.singleBlocks())
	if !inOrder || !flow.HasChange(ctx, "workers take single blocks in order") {
		w.workers = 0
		return w.runRanges(ctx, false)
	}
	if w.workers == 0 {
		return w.runRanges(ctx, true)
	}
	from, to := w.ranges[0][0], w.ranges[len(w.ranges)-1][1]
	w.ranges = nil
	for block := from; block < to; block++ {
		w.ranges = append(w.ranges, [2]int{block, block + 1})
	}
	if err := w.runRanges(ctx, true); err != nil {
		return err
	}
	// A block that was retried may have sent its states again after the next one had removed them.
	in := w.in
	in.Relay.Workers = w.workers
	_, err := do[payload.BuildLevelsResult](ctx, w.tuning, ActivityBuildLevels, "remove hidden states", in)
	return err
}

// runRanges schedules all ranges at once or, with inOrder, each one when it is due.
func (w *blockWork) runRanges(ctx workflow.Context, inOrder bool) error {
	w.reports = make([]*payload.RangeReport, len(w.ranges))
	w.results = make([]*payload.BuildLevelsResult, len(w.ranges))
	if flow.Local(ctx) == nil {
		listening, stop := workflow.WithCancel(ctx)
		defer stop()
		workflow.Go(listening, w.listen)
	}
	return eachRange(ctx, w.ranges, func(ctx workflow.Context, i int, _ [2]int) error {
		if inOrder {
			if err := flow.Await(ctx, func() bool { return w.started == i && w.due(ctx, i) }); err != nil {
				return err
			}
		}
		w.started++
		w.changed()
		res, err := w.build(ctx, i)
		if err != nil {
			return err
		}
		w.results[i] = &res
		w.sum.Add(res)
		w.changed()
		return nil
	})
}

// due reports whether range i may be scheduled. Temporal's queues do not keep the order of their
// tasks, and a block must not take the worker that an earlier block needs. So a range is due when
// workers have taken all earlier ones, which also suits any number of workers. Without a server
// there are no reports, but activities start in order.
func (w *blockWork) due(ctx workflow.Context, i int) bool {
	if flow.Local(ctx) != nil {
		return w.workers == 0 || w.unfinished(i) < w.workers
	}
	for earlier := range i {
		if w.reports[earlier] == nil && w.results[earlier] == nil {
			return false
		}
	}
	return true
}

// build builds range i. A stalled activity has freed its worker, which an earlier block may need.
// It runs again when one of those has ended.
func (w *blockWork) build(ctx workflow.Context, i int) (payload.BuildLevelsResult, error) {
	in := w.in
	in.From, in.To, in.Reports = w.ranges[i][0], w.ranges[i][1], true
	if w.singleBlocks() {
		in.Step = payload.BlockProgress{Done: i, Total: len(w.ranges)}
	}
	for {
		before := w.unfinished(i)
		if w.workers > 0 {
			in.Relay = payload.Relay{Workers: w.workers, Last: i == len(w.ranges)-1}
			if i > 0 && w.results[i-1] == nil {
				// This is long enough for the block of a killed worker to be retried.
				in.Relay.Patience = 2 * w.tuning.WithDefaults().Heartbeat
			}
		}
		summary := w.what + ", " + blockNames(w.ranges[i])
		res, err := do[payload.BuildLevelsResult](ctx, w.tuning, ActivityBuildLevels, summary, in)
		if err != nil || !res.Stalled {
			return res, err
		}
		w.reports[i] = nil
		w.changed()
		if err := flow.Await(ctx, func() bool { return w.unfinished(i) < before && w.due(ctx, i) }); err != nil {
			return res, err
		}
	}
}

// unfinished returns how many of the first n ranges are not done.
func (w *blockWork) unfinished(n int) (left int) {
	for _, res := range w.results[:n] {
		if res == nil {
			left++
		}
	}
	return left
}

// done returns the number of ranges that are done.
func (w *blockWork) done() int { return len(w.results) - w.unfinished(len(w.results)) }

// singleBlocks reports whether every range is one block.
func (w *blockWork) singleBlocks() bool {
	return !slices.ContainsFunc(w.ranges, func(r [2]int) bool { return r[1]-r[0] > 1 })
}

// blocks returns the progress in blocks if each activity has one block, and otherwise zero: the
// heartbeats of longer ranges say more.
func (w *blockWork) blocks() payload.BlockProgress {
	if !w.singleBlocks() {
		return payload.BlockProgress{}
	}
	var seconds []float64
	for _, res := range w.results {
		if res != nil {
			seconds = append(seconds, res.Seconds)
		}
	}
	p := payload.BlockProgress{Done: len(seconds), Total: len(w.ranges)}
	if p.Done > 0 {
		slices.Sort(seconds)
		p.Seconds = seconds[(p.Done-1)/2]
	}
	return p
}

// buildBlocks builds levels for a run, and shows their progress in its status and on its page.
func (p *pipeline) buildBlocks(ctx workflow.Context, w *blockWork) error {
	w.tuning, w.in.Folder = p.in.Tuning, p.in.Folder
	w.changed = func() {
		p.blocks = w
		p.status.Blocks = w.blocks()
		p.show(ctx)
	}
	err := w.run(ctx)
	p.blocks, p.status.Blocks = nil, payload.BlockProgress{}
	p.show(ctx)
	return err
}
