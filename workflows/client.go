package workflows

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"
	"go.temporal.io/api/taskqueue/v1"
	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"
	"go.temporal.io/sdk/temporal"
	"google.golang.org/grpc/codes"

	"github.com/paretopress/paretopress/workflows/payload"
)

// Start starts the run, or attaches to it if a workflow of its id is running. A run that has ended
// may be started again; it resumes from its folder.
func Start(ctx context.Context, c client.Client, in payload.RunInput) (client.WorkflowRun, error) {
	return startRun(ctx, c, in, false)
}

// StartAnew is [Start] for a run whose budget or time has changed: a workflow that is at work with
// the former ones is replaced, and loses at most what it is evaluating.
func StartAnew(ctx context.Context, c client.Client, in payload.RunInput) (client.WorkflowRun, error) {
	return startRun(ctx, c, in, true)
}

func startRun(ctx context.Context, c client.Client, in payload.RunInput, anew bool) (client.WorkflowRun, error) {
	o := startOptions(in.ID, in.Model, in.Attributes, in.Tuning)
	o.StaticSummary = fmt.Sprintf("%s %s %s", in.Model, in.Space, in.Target)
	o.Memo = memoOf(in)
	if in.Tuning.Queue != "" {
		o.Memo["queue"] = in.Tuning.Queue
	}
	return begin(ctx, c, o, WorkflowCompress, in, anew)
}

// memoOf returns what lists of jobs know of a run; see [Job].
func memoOf(in payload.RunInput) map[string]any {
	return map[string]any{"folder": in.Folder, "model": in.Model, "space": in.Space, "target": in.Target, "method": in.Method, "seed": in.Seed,
		"budget": in.Budget, "store": in.Store, "quick": in.Quick, "team": in.Tuning.Team, "weight": in.Tuning.Weight}
}

// StartFinetune starts the training, or attaches to it if a workflow of its id is running. A
// training that has ended may be started again; it resumes from its folder.
func StartFinetune(ctx context.Context, c client.Client, in payload.FinetuneInput) (client.WorkflowRun, error) {
	o := startOptions(in.ID, in.Model, in.Attributes, in.Tuning)
	o.StaticSummary = fmt.Sprintf("%s %s", in.Model, in.Method)
	o.Memo = map[string]any{"folder": in.Folder, "model": in.Model, "method": in.Method, "objective": in.Objective, "steps": in.Steps}
	return begin(ctx, c, o, WorkflowFinetune, in, false)
}

// StartSubnets starts the search for subnetworks, or attaches to it if a workflow of its id is
// running. One that has ended may be started again; it goes on with the first step that is not
// done.
func StartSubnets(ctx context.Context, c client.Client, in payload.SubnetsInput) (client.WorkflowRun, error) {
	o := startOptions(in.ID, in.Model, in.Attributes, in.Tuning)
	o.StaticSummary = in.Model + " subnetworks"
	o.Memo = map[string]any{"folder": in.Folder, "model": in.Model, "seed": in.Seed}
	return begin(ctx, c, o, WorkflowSubnets, in, false)
}

// startOptions returns the options of a job. Starting a job again attaches to it or, if it has
// ended, resumes it.
func startOptions(id, model string, attributes bool, t payload.Tuning) client.StartWorkflowOptions {
	o := client.StartWorkflowOptions{
		ID:                       id,
		TaskQueue:                Keyed(WorkflowQueue, t.Key),
		WorkflowIDConflictPolicy: enumspb.WORKFLOW_ID_CONFLICT_POLICY_USE_EXISTING,
		WorkflowIDReusePolicy:    enumspb.WORKFLOW_ID_REUSE_POLICY_ALLOW_DUPLICATE,
	}
	if attributes {
		o.TypedSearchAttributes = temporal.NewSearchAttributes(firstAttributes(model, t.Team)...)
	}
	return o
}

// firstAttributes returns the search attributes that a job begins with.
func firstAttributes(model, team string) []temporal.SearchAttributeUpdate {
	all := []temporal.SearchAttributeUpdate{AttributeModel.ValueSet(model), AttributePhase.ValueSet(payload.PhasePrepare)}
	if team != "" {
		all = append(all, AttributeTeam.ValueSet(team))
	}
	return all
}

// begin starts the workflow of a job or attaches to the one at work. With anew, and if that one is
// being cancelled, a new one takes its place: whoever starts the job again wants it to go on.
func begin(ctx context.Context, c client.Client, o client.StartWorkflowOptions, workflow string, in any, anew bool) (client.WorkflowRun, error) {
	// If there is none, or the server does not say, starting it does.
	d, err := c.DescribeWorkflowExecution(ctx, o.ID, "")
	anew = err == nil && (anew || d.GetWorkflowExtendedInfo().GetCancelRequested())
	if anew {
		o.WorkflowIDConflictPolicy = enumspb.WORKFLOW_ID_CONFLICT_POLICY_TERMINATE_EXISTING
	}
	run, err := c.ExecuteWorkflow(ctx, o, workflow, in)
	if err == nil && anew { // the new one would wait for the old one's children
		err = haltChildren(ctx, c, d.GetPendingChildren(), "its job is started anew")
	}
	if err != nil {
		return nil, fmt.Errorf("workflows: start job %s: %w", o.ID, err)
	}
	return run, nil
}

// Await waits until a job has ended, and returns the error that ended it. A call that fails is not
// the end of a job, whether the server is restarted, the network is down or this process was
// stopped for a while: Await asks again until ctx ends. Its error is one of the call only if asking
// again is in vain, as when the server knows no such job.
func Await(ctx context.Context, c client.Client, id string) error {
	for {
		err := c.GetWorkflow(ctx, id, "").Get(ctx, nil)
		switch {
		case err == nil || ctx.Err() != nil:
			return err
		case errors.As(err, new(*temporal.TerminatedError)): // perhaps by the start of another one that goes on with the job
			d, e := c.DescribeWorkflowExecution(ctx, id, "")
			if e != nil || d.GetWorkflowExecutionInfo().GetStatus() != enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING {
				return err
			}
		case errors.As(err, new(*temporal.WorkflowExecutionError)) || refused(err):
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(awaitAgain):
		}
	}
}

// awaitAgain is the time between two calls of [Await] that fail.
const awaitAgain = 500 * time.Millisecond

// refused reports whether the server has answered a call with an error that it will give again.
func refused(err error) bool {
	switch serviceerror.ToStatus(err).Code() {
	case codes.NotFound, codes.InvalidArgument, codes.PermissionDenied, codes.Unauthenticated, codes.Unimplemented, codes.FailedPrecondition:
		return true
	}
	return false
}

// Halt ends a job at once, with the workflows that it has begun and without asking any of them.
// What is in its folder stays, from which it goes on when it is started again. A job that does not
// run is no error.
func Halt(ctx context.Context, c client.Client, id, reason string) error {
	return halt(ctx, c, id, "", reason)
}

// halt is [Halt] for a run of a workflow.
func halt(ctx context.Context, c client.Client, id, run, reason string) error {
	d, err := c.DescribeWorkflowExecution(ctx, id, run)
	if err == nil && d.GetWorkflowExecutionInfo().GetStatus() == enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING {
		err = c.TerminateWorkflow(ctx, id, run, reason) // first, since it would take the end of a child for a failure
	}
	if err != nil && !errors.As(err, new(*serviceerror.NotFound)) {
		return fmt.Errorf("workflows: halt %s: %w", id, err)
	}
	return haltChildren(ctx, c, d.GetPendingChildren(), reason)
}

// haltChildren halts the children of a workflow.
func haltChildren(ctx context.Context, c client.Client, children []*workflowpb.PendingChildExecutionInfo, reason string) error {
	for _, child := range children {
		if err := halt(ctx, c, child.GetWorkflowId(), child.GetRunId(), reason); err != nil {
			return err
		}
	}
	return nil
}

// GetStatus returns the status of a run or a training, combined with the status of the child
// workflow at work: its search, the build of its bank, the training that heals a point or the step
// of a search for subnetworks. It also fills in Status.Pending. Runs that have ended answer too, as
// long as there is a workflow worker.
func GetStatus(ctx context.Context, c client.Client, id string) (payload.Status, error) {
	s, err := query(ctx, c, id)
	if err != nil {
		return s, fmt.Errorf("workflows: status of run %s: %w", id, err)
	}
	if n := s.Subnets; n != nil && n.Flow() != "" {
		// The query fails before the child starts; nothing is pending then.
		if q, err := GetStatus(ctx, c, n.Flow()); err == nil {
			n.Current, s.Paused, s.Stopping, s.Pending = &q, s.Paused || q.Paused, s.Stopping || q.Stopping, q.Pending
		}
		return s, nil
	}
	at := id // where activities are pending
	switch s.Phase {
	case payload.PhaseBank:
		if b, err := query(ctx, c, s.BankID); err == nil {
			s.BankDone, s.BankRanges = b.BankDone, b.BankRanges
			s.Blocks = b.Blocks
			at = s.BankID
		}
	case payload.PhaseSearch:
		// Before a search starts and after it ends the query fails; the run's own status stands
		// then.
		if q, err := query(ctx, c, SearchID(id)); err == nil {
			s.Search, s.BatchDone, s.Batches, s.Aside = q.Search, q.BatchDone, q.Batches, q.Aside
			at = SearchID(id)
		}
	case payload.PhaseHeal:
		if h := s.Healing; h != nil && h.Flow != "" {
			if q, err := query(ctx, c, h.Flow); err == nil && q.Phase != payload.PhaseDone {
				h.Training = q.Training
				at = h.Flow
			}
		}
	}
	s.Pending, err = pending(ctx, c, at)
	if err != nil {
		return s, fmt.Errorf("workflows: activities of %s: %w", at, err)
	}
	t := s.Training
	if s.Healing != nil {
		t = s.Healing.Training
	}
	for _, a := range s.Pending {
		if t != nil && a.Activity == ActivityTrain {
			t.Step = max(t.Step, int(a.Progress.Done))
		}
	}
	return s, nil
}

// query returns the status of a workflow.
func query(ctx context.Context, c client.Client, id string) (payload.Status, error) {
	var s payload.Status
	v, err := c.QueryWorkflow(ctx, id, "", QueryStatus)
	if err != nil {
		return s, err
	}
	return s, v.Get(&s)
}

// pending lists the unfinished activities of a workflow.
func pending(ctx context.Context, c client.Client, id string) ([]payload.Pending, error) {
	d, err := c.DescribeWorkflowExecution(ctx, id, "")
	if err != nil {
		return nil, err
	}
	var list []payload.Pending
	for _, a := range d.GetPendingActivities() {
		list = append(list, pendingOf(a))
	}
	return list, nil
}

// pendingOf converts the server's description of an activity.
func pendingOf(a *workflowpb.PendingActivityInfo) payload.Pending {
	p := payload.Pending{
		Activity: a.GetActivityType().GetName(),
		Attempt:  int(a.GetAttempt()),
		Running:  a.GetState() == enumspb.PENDING_ACTIVITY_STATE_STARTED,
		Failure:  a.GetLastFailure().GetMessage(),
		Silent:   a.GetLastFailure().GetTimeoutFailureInfo().GetTimeoutType() == enumspb.TIMEOUT_TYPE_HEARTBEAT,
		Worker:   a.GetLastWorkerIdentity(),
		Home:     strings.HasPrefix(a.GetActivityOptions().GetTaskQueue().GetName(), homePrefix),
	}
	if a.GetLastFailure().GetApplicationFailureInfo().GetType() == errUnknownActivity {
		p.Failure = outdated(p.Worker)
	}
	// An attempt enters the queue when it is due.
	if a.GetState() == enumspb.PENDING_ACTIVITY_STATE_SCHEDULED && a.GetNextAttemptScheduleTime() == nil && a.GetScheduledTime() != nil {
		p.Queued = a.GetScheduledTime().AsTime()
	}
	if details := a.GetHeartbeatDetails(); details != nil {
		// A heartbeat without Progress comes from another program and shows as no progress.
		_ = converter.GetDefaultDataConverter().FromPayloads(details, &p.Progress, &p.UnitSeconds)
	}
	return p
}

// Update sends UpdatePause, UpdateResume, UpdateStop or UpdateExtend (with its argument) to a run
// and returns the run's new Control. If the run rejects the update, the error says why. A search
// without examples passes it on to the run or the training that is its present step.
func Update(ctx context.Context, c client.Client, id, update string, args ...any) (payload.Control, error) {
	var out payload.Control
	// If there is no such workflow, the update says so.
	if d, err := c.DescribeWorkflowExecution(ctx, id, ""); err == nil && d.GetWorkflowExecutionInfo().GetType().GetName() == WorkflowSubnets {
		s, err := query(ctx, c, id)
		if err == nil && !s.Subnets.Examples && s.Subnets.Flow() == "" {
			err = fmt.Errorf("phase %s has no search and no training to %s", s.Phase, update)
		}
		if err != nil {
			return out, fmt.Errorf("workflows: %s %s: %w", update, id, err)
		}
		if !s.Subnets.Examples {
			id = s.Subnets.Flow()
		}
	}
	h, err := c.UpdateWorkflow(ctx, client.UpdateWorkflowOptions{
		WorkflowID: id, UpdateName: update, Args: args, WaitForStage: client.WorkflowUpdateStageCompleted,
	})
	if err == nil {
		err = h.Get(ctx, &out)
	}
	if err != nil {
		if app, ok := errors.AsType[*temporal.ApplicationError](err); ok {
			err = errors.New(app.Message())
		}
		return out, fmt.Errorf("workflows: %s run %s: %w", update, id, err)
	}
	return out, nil
}

// Cancel asks a run to end. The run finishes its files first.
func Cancel(ctx context.Context, c client.Client, id string) error {
	if err := c.CancelWorkflow(ctx, id, ""); err != nil {
		return fmt.Errorf("workflows: cancel run %s: %w", id, err)
	}
	return nil
}

// Workers reports whether a worker polls the evaluation queue, so that a client can report that a
// run is waiting for one.
func Workers(ctx context.Context, c client.Client, namespace string) (bool, error) {
	return PolledQueue(ctx, c, namespace, EvalQueue)
}

// PolledQueue reports whether a worker polls a queue of activities.
func PolledQueue(ctx context.Context, c client.Client, namespace, queue string) (bool, error) {
	d, err := c.WorkflowService().DescribeTaskQueue(ctx, &workflowservice.DescribeTaskQueueRequest{
		Namespace: namespace, TaskQueue: &taskqueue.TaskQueue{Name: queue}, TaskQueueType: enumspb.TASK_QUEUE_TYPE_ACTIVITY})
	if err != nil {
		return false, fmt.Errorf("workflows: queue %s: %w", queue, err)
	}
	return len(d.GetPollers()) > 0, nil
}
