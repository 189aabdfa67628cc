package workflows

import (
	"cmp"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"
)

// Turns: the order in which workers take the activities that wait for them, as Temporal's priority
// keys, 1 first. Within a turn the oldest goes first. The nearer a run is to its first file, the
// sooner its turn, so that a later run cannot overtake one that is nearly there; what only improves
// or measures answers waits until all runs have theirs.
const (
	turnFile    = iota + 1 // choose, report and write what is there
	turnAnswer             // build the levels of the first answer
	turnCosts              // measure what levels cost
	turnPrepare            // read model and text, calibrate, build levels and samples
	turnImprove            // search, measure, fine-tune
)

// turn returns ctx with a turn for its activities, in place of turnImprove.
func turn(ctx workflow.Context, n int) workflow.Context {
	return workflow.WithPriority(ctx, temporal.Priority{PriorityKey: n})
}

// turnOf returns the turn of the activities of ctx.
func turnOf(ctx workflow.Context) int {
	return cmp.Or(workflow.GetActivityOptions(ctx).Priority.PriorityKey, turnImprove)
}
