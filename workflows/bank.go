package workflows

import (
	"cmp"
	"fmt"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/paretopress/paretopress/internal/flow"
	"github.com/paretopress/paretopress/workflows/payload"
)

// BuildBank builds the levels that a bank lacks, one activity for each range of blocks. Its
// workflow id contains the bank's digest, so that runs that need the same bank build it once.
func BuildBank(ctx workflow.Context, in payload.BankInput) (payload.BankResult, error) {
	w := &blockWork{what: "all levels", tuning: in.Tuning, ranges: in.Ranges, workers: in.RelayWorkers}
	w.in = payload.BuildLevelsInput{Folder: in.Folder, Shared: in.Shared}
	w.changed = func() { setPage(ctx, func() string { return bankPage(w) }) }
	status := func() payload.Status {
		s := payload.Status{Folder: in.Folder, Phase: payload.PhaseBank, BankID: BankWorkflowID(in.BankID)}
		s.BankDone, s.BankRanges = w.done(), len(w.ranges)
		s.Blocks = w.blocks()
		return s
	}
	if err := serve(ctx, status, nil); err != nil {
		return w.sum, err
	}
	err := w.run(turn(ctx, turnPrepare))
	return w.sum, err
}

// build builds levels in some ranges of blocks, one activity for each; in says which. Levels that
// another run has built meanwhile are not built again.
func build(ctx workflow.Context, t payload.Tuning, what string, ranges [][2]int, in payload.BuildLevelsInput) (sum payload.BuildLevelsResult, err error) {
	err = eachRange(ctx, ranges, func(ctx workflow.Context, i int, r [2]int) error {
		in := in
		in.From, in.To = r[0], r[1]
		res, err := do[payload.BuildLevelsResult](ctx, t, ActivityBuildLevels, fmt.Sprintf("%s, range %d/%d", what, i+1, len(ranges)), in)
		sum.Add(res)
		return err
	})
	return sum, err
}

// eachRange calls f for all ranges at the same time and waits until all calls have returned. After
// an error it cancels the others, which would only delay it.
func eachRange(ctx workflow.Context, ranges [][2]int, f func(ctx workflow.Context, i int, r [2]int) error) error {
	flight, cancel := flow.WithCancel(ctx)
	defer cancel()
	var failed error
	left := len(ranges)
	for i, r := range ranges {
		flow.Go(flight, func(ctx workflow.Context) {
			if err := f(ctx, i, r); err != nil && failed == nil {
				failed = err
				cancel()
			}
			left--
		})
	}
	awaitEnd(ctx, func() bool { return left == 0 })
	return cmp.Or(ctx.Err(), failed)
}

// childOptions returns the options of a child workflow that begins in a phase. attributes says
// whether its job has search attributes.
func childOptions(id, summary, model, phase string, attributes bool) workflow.ChildWorkflowOptions {
	o := workflow.ChildWorkflowOptions{
		WorkflowID:            id,
		StaticSummary:         summary,
		WaitForCancellation:   true,
		ParentClosePolicy:     enumspb.PARENT_CLOSE_POLICY_REQUEST_CANCEL,
		WorkflowIDReusePolicy: enumspb.WORKFLOW_ID_REUSE_POLICY_ALLOW_DUPLICATE,
	}
	if attributes {
		o.TypedSearchAttributes = temporal.NewSearchAttributes(AttributeModel.ValueSet(model), AttributePhase.ValueSet(phase))
	}
	return o
}

// child runs a child workflow to its end. While another workflow of the same id runs (another run
// builds the same bank, or a cancelled search has not ended yet), it waits for that one to end and
// then runs its own, which finds most of the work done. started is called once the child runs.
// Without a server, child calls the workflow's function f.
func child[I, O any](ctx workflow.Context, o workflow.ChildWorkflowOptions, name string,
	f func(workflow.Context, I) (O, error), in I, started func(workflow.ChildWorkflowFuture)) (out O, _ error) {
	if flow.Local(ctx) != nil {
		return f(ctx, in)
	}
	ctx = workflow.WithChildOptions(ctx, o)
	for wait := 2 * time.Second; ; wait = min(wait*3/2, time.Minute) {
		future := workflow.ExecuteChildWorkflow(ctx, name, in)
		err := future.GetChildWorkflowExecution().Get(ctx, nil)
		if err == nil {
			if started != nil {
				started(future)
			}
			err = future.Get(ctx, &out)
			return out, err
		}
		if !temporal.IsWorkflowExecutionAlreadyStartedError(err) {
			return out, err
		}
		if err := flow.Sleep(ctx, wait); err != nil {
			return out, err
		}
	}
}
