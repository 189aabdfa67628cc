package workflows

import (
	"context"
	"fmt"
	"slices"

	sdkactivity "go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/workflow"

	"github.com/paretopress/paretopress/workflows/payload"
)

// signalRange carries a [payload.RangeReport] from a BuildLevels activity to its workflow.
const signalRange = "range"

// ReportRange tells the workflow of the activity of ctx which worker builds a range of blocks and
// how far it is. Each call adds events to the history. A lost report only delays the next block.
func ReportRange(ctx context.Context, r payload.RangeReport) error {
	to := sdkactivity.GetInfo(ctx).WorkflowExecution
	return sdkactivity.GetClient(ctx).SignalWorkflow(ctx, to.ID, to.RunID, signalRange, r)
}

// listen receives the reports of the activities until ctx ends.
func (w *blockWork) listen(ctx workflow.Context) {
	selector := workflow.NewSelector(ctx)
	selector.AddReceive(ctx.Done(), func(workflow.ReceiveChannel, bool) {})
	selector.AddReceive(workflow.GetSignalChannel(ctx, signalRange), func(c workflow.ReceiveChannel, _ bool) {
		var r payload.RangeReport
		if !c.ReceiveAsync(&r) || ctx.Err() != nil {
			return
		}
		// A report may be left from an earlier step.
		if i := slices.Index(w.ranges[:w.started], r.Range); i >= 0 && r.Ask == w.in.Ask {
			w.reports[i] = &r
			w.changed()
		}
	})
	for ctx.Err() == nil {
		selector.Select(ctx)
	}
}

// blockNames names a range of blocks.
func blockNames(r [2]int) string {
	if r[1]-r[0] == 1 {
		return fmt.Sprintf("block %d", r[0])
	}
	return fmt.Sprintf("blocks %d-%d", r[0], r[1]-1)
}

// table returns a Markdown table of the ranges that have started, with the latest one first.
func (w *blockWork) table() string {
	table := fmt.Sprintf("**%s**: %d of %d ranges done\n\n", w.what, w.done(), len(w.ranges))
	table += "| range | worker | progress |\n|---|---|---|\n"
	for i := w.started - 1; i >= 0; i-- {
		worker, progress := "", "waiting for a worker"
		if res := w.results[i]; res != nil {
			worker, progress = res.Worker, fmt.Sprintf("done in %.1f s", res.Seconds)
		} else if r := w.reports[i]; r != nil {
			worker, progress = r.Worker, w.runningText(r.Progress)
		}
		table += fmt.Sprintf("| %s | %s | %s |\n", blockNames(w.ranges[i]), worker, progress)
	}
	return table + "\n"
}

// runningText describes the progress of a range that a worker has.
func (w *blockWork) runningText(p payload.Progress) string {
	text := "**running**"
	if p.Total > 1 && !w.singleBlocks() {
		text += fmt.Sprintf(", %d of %d %s", p.Done, p.Total, p.Unit)
	}
	if p.Note != "" {
		text += ": " + p.Note
	}
	return text
}
