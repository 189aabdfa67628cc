package launch

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"slices"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"
	"golang.org/x/sync/errgroup"

	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// cancelPatience is how long a cancelled job with a store may take for the report of what it has
// found, which only this machine can write.
const cancelPatience = 20 * time.Second

// AwaitCancelled waits until a cancelled job has ended, at most [cancelPatience].
func (b *Backend) AwaitCancelled(ctx context.Context, id string) {
	for began := time.Now(); ctx.Err() == nil && time.Since(began) < cancelPatience; time.Sleep(pollInterval) {
		if _, running, err := b.Running(ctx, id); err == nil && !running {
			return
		}
	}
}

// Elsewhere returns the jobs that the server knows but are not among the known ones: others have
// started them on other machines, or on another data folder. Of those that have ended it returns
// the hosted runs, or all on a server that is shared: on the user's own, the others were removed.
func (b *Backend) Elsewhere(ctx context.Context, known []string, shared bool) (rows []catalog.Row, err error) {
	running, err := workflows.Jobs(ctx, b.Client, b.Namespace)
	if err != nil {
		return nil, err
	}
	ended, err := workflows.Ended(ctx, b.Client, b.Namespace)
	if err != nil {
		return nil, err
	}
	ended = slices.DeleteFunc(ended, func(j workflows.Job) bool { return !shared && filepath.IsAbs(j.Run.Folder) })
	kinds := map[string]catalog.Kind{workflows.WorkflowCompress: catalog.Run, workflows.WorkflowFinetune: catalog.Training, workflows.WorkflowSubnets: catalog.Subnets}
	for _, j := range slices.Concat(running, ended) {
		if slices.Contains(known, j.ID) {
			continue
		}
		known = append(slices.Clip(known), j.ID)
		in := j.Run
		rows = append(rows, catalog.Row{ID: j.ID, Kind: kinds[j.Workflow].Command, State: catalog.StateUnfinished, Model: in.Model, Space: in.Space, Target: in.Target,
			Budget: in.Budget, Folder: in.Folder, Started: j.Started.Truncate(time.Second), Elsewhere: true})
		if rows[len(rows)-1].Kind != catalog.Run.Command {
			rows[len(rows)-1].Method = in.Method
		}
	}
	var g errgroup.Group
	g.SetLimit(16) // a job that no worker answers for takes seconds
	for i := range rows {
		g.Go(func() error { return b.LiveRow(ctx, &rows[i]) })
	}
	return rows, g.Wait()
}

// endedRow adds how the last start of a job has ended, unless its folder here says so.
func (b *Backend) endedRow(ctx context.Context, j workflows.Job, row *catalog.Row) {
	switch told := !row.Open(); j.Status {
	case enumspb.WORKFLOW_EXECUTION_STATUS_COMPLETED:
		if !row.Elsewhere && row.State != catalog.StateDetached {
			return
		}
		if row.State, row.Phase = catalog.StateDone, payload.PhaseDone; j.Run.Quick {
			row.State, row.Phase = catalog.StateQuick, ""
		}
		var result payload.RunResult
		if b.Client.GetWorkflow(ctx, j.ID, "").Get(ctx, &result) == nil { // which needs its key
			row.Tokens, row.Budget = result.Tokens, cmp.Or(result.Budget, row.Budget)
		}
	case enumspb.WORKFLOW_EXECUTION_STATUS_FAILED:
		if told && row.State != catalog.StateFailed {
			return
		}
		row.State = catalog.StateFailed
		if err := b.Client.GetWorkflow(ctx, j.ID, "").Get(ctx, nil); err != nil {
			row.Why = ui.OneLine(workflows.Cause(err))
		}
	case enumspb.WORKFLOW_EXECUTION_STATUS_CANCELED:
		if !told {
			row.State = catalog.StateCancelled
		}
	default:
		if row.Elsewhere {
			row.State = catalog.StateInterrupted
		}
	}
	if row.Elsewhere || row.Done() {
		row.Ended = j.Ended.Truncate(time.Second)
	}
}

// Answerable returns an error that names the key of a job that this process cannot read.
func (b *Backend) Answerable(ctx context.Context, id string) error {
	if _, _, err := b.Execution(ctx, id); errors.Is(err, errOtherKey) {
		return err
	}
	return nil
}

// ServerRow returns the row of a job as the server alone knows it.
func (b *Backend) ServerRow(ctx context.Context, id string) (catalog.Row, error) {
	row := catalog.Row{ID: id, State: catalog.StateUnfinished, Elsewhere: true}
	err := b.LiveRow(ctx, &row)
	return row, err
}

// LiveRow adds the server's information about a job.
func (b *Backend) LiveRow(ctx context.Context, row *catalog.Row) error {
	j, err := workflows.Describe(ctx, b.Client, row.ID)
	if errors.As(err, new(*serviceerror.NotFound)) {
		return nil
	}
	if err != nil {
		return err
	}
	row.Team, row.Folder = j.Run.Tuning.Team, cmp.Or(row.Folder, j.Run.Folder)
	if payload.Hosted(j.Run.Folder) && !row.Elsewhere && !row.Done() { // workers have taken it over
		row.State, row.Why = catalog.StateDetached, ""
	}
	if j.Status != enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING {
		b.endedRow(ctx, j, row)
		return nil
	}
	if err := b.Answerable(ctx, row.ID); err != nil {
		row.State, row.Why = errOtherKey.Error(), ui.OneLine(err)
		return nil
	}
	row.State, row.Why = catalog.StateRunning, ""
	st, err := b.Status(ctx, row.ID)
	if err != nil || st.Waiting(time.Now()) { // queries are answered by workers
		row.State = "waiting for a worker"
		if key := j.Run.Tuning.Key; key != "" {
			row.Why = "it needs a worker" + keyText(key)
		}
	}
	if err != nil {
		return nil
	}
	row.Phase, row.TimeLeft = st.Phase, ui.TimeLeftOf(st, time.Now())
	if row.Elsewhere {
		row.Model, row.Space, row.Folder = st.Model, st.Space, st.Folder
	}
	for _, a := range st.Pending {
		if a.Running && !slices.Contains(row.Workers, ui.HostOf(a.Worker)) {
			row.Workers = append(row.Workers, ui.HostOf(a.Worker))
		}
	}
	switch {
	case st.Paused:
		row.State = "paused"
	case b.cancelling(ctx, row.ID):
		row.State = "being cancelled"
	case st.Aside != "" && row.Workers == nil:
		row.State, row.Why = "waiting for a worker", st.Aside
	case !st.Waiting(time.Now()):
	case st.Folder == "":
		row.Why = cmp.Or(row.Why, "a job submitted as a workflow input needs a worker with --store")
	case payload.Hosted(st.Folder) && !slices.ContainsFunc(st.Pending, func(a payload.Pending) bool { return workflows.InPool(a.Activity) }):
		row.Why = "it needs a worker with its store and without --compute-only" + keyText(j.Run.Tuning.Key)
	case !slices.ContainsFunc(st.Pending, func(a payload.Pending) bool { return !a.Home }):
		if row.State = "waiting for the machine with its folder"; st.Prepared != nil && st.Prepared.Journal != "" && row.Elsewhere {
			row.Why = "a worker will take it over in a few minutes, or immediately if you run: paretopress jobs resume " + row.ID
		}
	}
	switch {
	case st.Training != nil:
		row.Tokens, row.Budget = st.Training.Learnt(row.Budget)
	case st.Subnets != nil:
	case st.Search != nil:
		row.Tokens, row.Budget = st.Search.Tokens, st.Budget
	default:
		row.Budget = st.Budget
	}
	return nil
}

// cancelling reports whether somebody has cancelled a job that runs.
func (b *Backend) cancelling(ctx context.Context, id string) bool {
	d, err := b.Client.DescribeWorkflowExecution(ctx, id, "")
	return err == nil && d.GetWorkflowExtendedInfo().GetCancelRequested()
}
