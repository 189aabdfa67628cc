package workflows

import (
	"cmp"
	"fmt"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/paretopress/paretopress/internal/flow"
	"github.com/paretopress/paretopress/workflows/payload"
)

// activity returns ctx with the options that every activity of this package runs under. The
// workflow waits for a cancelled activity, which stores what it has; no activity outlives its
// workflow.
func activity(ctx workflow.Context, t payload.Tuning, name, summary string, attempts int) workflow.Context {
	t = t.WithDefaults()
	return workflow.WithActivityOptions(ctx, workflow.ActivityOptions{
		TaskQueue:           Keyed(Needing(queue(t, name), needOf(t.Needs, name)), t.Key),
		StartToCloseTimeout: t.Timeout,
		HeartbeatTimeout:    t.Heartbeat,
		WaitForCancellation: true,
		Summary:             summary,
		Priority:            temporal.Priority{PriorityKey: turnOf(ctx), FairnessKey: t.Team, FairnessWeight: t.Weight},
		RetryPolicy: &temporal.RetryPolicy{
			InitialInterval:        t.Retry,
			BackoffCoefficient:     2,
			MaximumInterval:        max(30*time.Second, t.Retry),
			MaximumAttempts:        int32(attempts),
			NonRetryableErrorTypes: permanentTypes,
		},
	})
}

// InPool reports whether any worker of a store can do an activity, not only the machine with the
// run folder.
func InPool(name string) bool {
	switch name {
	case ActivityBuildLevels, ActivityMeasureCosts, ActivityEvaluate, ActivityRefine, ActivityMeasureHealed,
		ActivityPrepareFinetune, ActivityTrain, ActivityFinishFinetune, ActivityRunPart:
		return true
	}
	return false
}

// queue returns the task queue of an activity.
func queue(t payload.Tuning, name string) string {
	switch {
	case name == ActivityIntake:
		return IntakeQueue
	case !t.Elsewhere():
		return cmp.Or(t.Queue, EvalQueue)
	case InPool(name):
		return t.Queues.Pool
	}
	return t.Queues.Home
}

// needOf returns what a worker must have for an activity, or an empty string.
func needOf(n payload.Needs, name string) string {
	switch {
	case name == ActivityEvaluate, name == ActivityRunPart:
		return n.Command
	case InPool(name):
		return ""
	}
	return n.Optimizer
}

// rounds limits how often an activity is sent again after its worker died at every attempt: workers
// may have been killed for other reasons, but an activity that needs more memory than there is must
// fail eventually.
const rounds = 5

// do runs one activity and waits for its result. Attempts whose worker was stopped or killed do not
// count, up to a limit: a run that takes days must survive many restarts.
func do[R any](ctx workflow.Context, t payload.Tuning, name, summary string, in any) (R, error) {
	for round := 1; ; round++ {
		out, err := attempt[R](ctx, t, name, summary, t.WithDefaults().Attempts, in)
		if err == nil || !temporal.IsTimeoutError(err) || round == rounds || ctx.Err() != nil {
			return out, err
		}
	}
}

// attempt runs one activity with the given number of attempts, and with as many again if the last
// one failed because its worker was stopped or, up to a limit, because it does not know the
// activity: another one may. Without a server, an activity has one attempt.
func attempt[R any](ctx workflow.Context, t payload.Tuning, name, summary string, attempts int, in any) (R, error) {
	if local := flow.Local(ctx); local != nil {
		result, err := local.Execute(name, in)
		out, _ := result.(R) // A failed activity may have no result.
		return out, err
	}
	ctx = activity(ctx, t, name, summary, attempts)
	for unknown, pause := 1, time.Second/4; ; {
		var out R
		err := workflow.ExecuteActivity(ctx, name, in).Get(ctx, &out)
		noteAside(ctx, err)
		if err == nil || ctx.Err() != nil {
			return out, err
		}
		switch errorType(err) {
		case ErrStopped:
			// A step that makes every machine sick must let the steps of other jobs pass.
			if steppedAside(err) && flow.HasChange(ctx, "a pause after a sick machine") {
				if err := flow.Sleep(ctx, pause); err != nil {
					return out, err
				}
				pause = min(2*pause, longestAside)
			}
			continue
		case errUnknownActivity:
			if unknown++; unknown <= rounds && flow.HasChange(ctx, "unknown activities are sent again") {
				continue
			}
		}
		return out, err
	}
}

// historyIsFull reports whether a workflow that has made so many steps should continue as new.
func historyIsFull(ctx workflow.Context, t payload.Tuning, steps int) bool {
	if flow.Local(ctx) != nil {
		return false
	}
	return t.StepsPerRun > 0 && steps >= t.StepsPerRun || workflow.GetInfo(ctx).GetContinueAsNewSuggested()
}

// errUnknownActivity is the type that the SDK gives the error of a worker that does not know an
// activity.
const errUnknownActivity = "ActivityNotRegisteredError"

// outdated explains such an error.
func outdated(worker string) string {
	return fmt.Sprintf("worker %s runs an older version that does not support this step; update it", worker)
}
