package workflows

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"

	"github.com/paretopress/paretopress/workflows/payload"
)

// Running returns the ids of the jobs that run in a namespace, and of their parts.
func Running(ctx context.Context, c client.Client, namespace string) ([]string, error) {
	list, err := executions(ctx, c, namespace, isRunning, math.MaxInt)
	var ids []string
	for _, e := range list {
		ids = append(ids, e.GetExecution().GetWorkflowId())
	}
	return ids, err
}

const isRunning = "ExecutionStatus = 'Running'"

// executions lists about so many workflows of jobs, the latest first, that meet a condition in
// Temporal's language of list filters.
func executions(ctx context.Context, c client.Client, namespace, condition string, most int) (all []*workflowpb.WorkflowExecutionInfo, err error) {
	ask := &workflowservice.ListWorkflowExecutionsRequest{Namespace: namespace, PageSize: 100,
		Query: fmt.Sprintf("%s AND WorkflowType IN ('%s', '%s', '%s')", condition, WorkflowCompress, WorkflowFinetune, WorkflowSubnets)}
	for {
		page, err := c.ListWorkflow(ctx, ask)
		if err != nil {
			return nil, fmt.Errorf("workflows: jobs of namespace %s: %w", namespace, err)
		}
		all, ask.NextPageToken = append(all, page.GetExecutions()...), page.GetNextPageToken()
		if len(ask.NextPageToken) == 0 || len(all) >= most {
			return all, nil
		}
	}
}

// Job is a job that a server knows.
type Job struct {
	ID       string
	Workflow string // its type, such as [WorkflowCompress]
	Started  time.Time
	Ended    time.Time // zero while it runs
	Status   enumspb.WorkflowExecutionStatus
	// Run has what the job was started with, as far as its memo says and can be decrypted: folder,
	// store, model, space, target, budget, quick, and of its tuning the key, the team and the queue.
	Run payload.RunInput
}

// Jobs returns the jobs that run in a namespace, without their parts.
func Jobs(ctx context.Context, c client.Client, namespace string) ([]Job, error) {
	list, err := executions(ctx, c, namespace, isRunning, math.MaxInt)
	return jobsOf(list), err
}

// mostEnded is the number of workflows that [Ended] looks at.
const mostEnded = 100

// Ended returns the jobs that have ended last in a namespace, each once, with its last end. Some
// may have been started again.
func Ended(ctx context.Context, c client.Client, namespace string) ([]Job, error) {
	list, err := executions(ctx, c, namespace, "ExecutionStatus != 'Running'", mostEnded)
	return jobsOf(list), err
}

// OfSchedule returns the ids of the latest jobs that a Temporal Schedule has started, the last one
// first. [Describe] says what has become of them, since a job may have been started again by hand.
func OfSchedule(ctx context.Context, c client.Client, namespace, schedule string) (ids []string, err error) {
	list, err := executions(ctx, c, namespace, fmt.Sprintf("TemporalScheduledById = %q", schedule), mostEnded)
	all := jobsOf(list)
	slices.SortStableFunc(all, func(a, b Job) int { return b.Started.Compare(a.Started) })
	for _, j := range all {
		ids = append(ids, j.ID)
	}
	return ids, err
}

// Describe returns the last start of the job with an id. The error is a [*serviceerror.NotFound] if
// there was none.
func Describe(ctx context.Context, c client.Client, id string) (Job, error) {
	d, err := c.DescribeWorkflowExecution(ctx, id, "")
	return jobOf(d.GetWorkflowExecutionInfo()), err
}

func jobsOf(list []*workflowpb.WorkflowExecutionInfo) (all []Job) {
	seen := map[string]bool{}
	for _, e := range list {
		if j := jobOf(e); e.GetParentExecution().GetWorkflowId() == "" && !seen[j.ID] {
			all, seen[j.ID] = append(all, j), true
		}
	}
	return all
}

func jobOf(e *workflowpb.WorkflowExecutionInfo) Job {
	j := Job{ID: e.GetExecution().GetWorkflowId(), Workflow: e.GetType().GetName(), Started: e.GetStartTime().AsTime(), Status: e.GetStatus()}
	if e.GetCloseTime() != nil {
		j.Ended = e.GetCloseTime().AsTime()
	}
	in := &j.Run
	in.ID, in.Tuning.Key = j.ID, KeyOf(e.GetTaskQueue())
	for name, into := range map[string]any{"folder": &in.Folder, "store": &in.Store, "model": &in.Model, "space": &in.Space, "target": &in.Target,
		"method": &in.Method, "budget": &in.Budget, "quick": &in.Quick, "team": &in.Tuning.Team, "weight": &in.Tuning.Weight,
		"queue": &in.Tuning.Queue} {
		// Other kinds of jobs and earlier versions have fewer fields.
		_ = converter.GetDefaultDataConverter().FromPayload(e.GetMemo().GetFields()[name], into)
	}
	return j
}
