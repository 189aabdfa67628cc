package devserver_test

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/taskqueue/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/worker"

	"github.com/paretopress/paretopress/internal/app/devserver"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/flowtest"
	"github.com/paretopress/paretopress/workflows/payload"
)

// A run that has no answer yet goes before one that only evaluates further candidates, although
// these have waited longer.
func TestRunsWithoutAnswerGoFirst(t *testing.T) {
	t.Parallel()
	s := start(t, devserver.Options{DataDir: filepath.Join(t.TempDir(), "data")})
	defer stop(t, s)

	var mu sync.Mutex
	var order []string
	evaluating, release := make(chan struct{}), make(chan struct{})
	var once sync.Once
	acts := &flowtest.Activities{Hook: func(ctx context.Context, name string, in any) error {
		switch in := in.(type) {
		case payload.PrepareInput:
			mu.Lock()
			order = append(order, "prepare "+filepath.Base(in.Folder))
			mu.Unlock()
		case payload.EvaluateInput:
			mu.Lock()
			order = append(order, "evaluate "+filepath.Base(in.Folder))
			mu.Unlock()
			once.Do(func() { close(evaluating) })
			<-release
		}
		return nil
	}}
	r := newRig(t, s, &flowtest.Activities{}, "")
	defer r.close()
	r.stop[0]() // its worker, which takes many activities at a time
	r.stop[0] = func() {}
	one := worker.New(r.client, workflows.EvalQueue, worker.Options{DisableWorkflowWorker: true, MaxConcurrentActivityExecutionSize: 1})
	acts.Register(one)
	require.NoError(t, one.Start())
	defer one.Stop()

	first := r.start(input("early"))
	<-evaluating // one of two batches; the other waits
	second := r.start(input("late"))
	r.await("the second run to ask for a worker", func() bool {
		d, err := r.client.DescribeWorkflowExecution(r.ctx, "late", "")
		return err == nil && len(d.GetPendingActivities()) > 0
	})
	time.Sleep(100 * time.Millisecond)
	r.await("both runs to be in the queue", func() bool { // whose figures may be five seconds old
		d, err := r.client.WorkflowService().DescribeTaskQueue(r.ctx, &workflowservice.DescribeTaskQueueRequest{Namespace: devserver.DefaultNamespace,
			TaskQueue: &taskqueue.TaskQueue{Name: workflows.EvalQueue}, TaskQueueType: enumspb.TASK_QUEUE_TYPE_ACTIVITY, ReportStats: true})
		return err == nil && d.GetStats().GetApproximateBacklogCount() >= 2
	})
	time.Sleep(100 * time.Millisecond) // until it has read them from its disk
	close(release)
	require.NoError(t, first.Get(r.ctx, nil))
	require.NoError(t, second.Get(r.ctx, nil))
	require.Equal(t, []string{"prepare early", "evaluate early", "prepare late"}, order[:3])
}

// Three jobs of one team and one of another share a worker half and half.
func TestTeamsShare(t *testing.T) {
	t.Parallel()
	s := start(t, devserver.Options{DataDir: t.TempDir(), UIPort: -1})
	defer stop(t, s)
	const batches, counted = 40, 40
	r := newRig(t, s, &flowtest.Activities{}, "")
	defer r.close()
	r.stop[0]() // its worker, which takes many activities at a time
	r.stop[0] = func() {}
	var mu sync.Mutex
	var teams []string
	release := make(chan struct{})
	work := func(queue string, evaluate any) {
		w := workflows.NewActivityWorker(r.client, queue, 1)
		if evaluate != nil {
			w.RegisterActivityWithOptions(evaluate, activity.RegisterOptions{Name: workflows.ActivityEvaluate})
		} else {
			(&flowtest.Load{Slots: 1, Candidates: batches, Batch: 1}).Register(w)
		}
		require.NoError(t, w.Start())
		r.stop = append([]func(){w.Stop}, r.stop...)
	}
	work("home", nil)
	work("pool", func(ctx context.Context, _ payload.EvaluateInput) (payload.EvaluateResult, error) {
		<-release
		mu.Lock()
		defer mu.Unlock()
		teams = append(teams, activity.GetInfo(ctx).Priority.FairnessKey)
		return payload.EvaluateResult{}, nil
	})
	for i, team := range []string{"big", "big", "big", "small"} { // which comes last
		in := input(fmt.Sprint(team, i))
		in.Tuning.Team, in.Tuning.Queues, in.Tuning.Heartbeat = team, payload.Queues{Home: "home", Pool: "pool"}, time.Minute
		r.start(in)
		r.await("its batches", func() bool {
			d, err := r.client.DescribeWorkflowExecution(r.ctx, workflows.SearchID(in.ID), "")
			return err == nil && len(d.GetPendingActivities()) == batches
		})
	}
	r.await("all batches to be in the queue", func() bool {
		d, err := r.client.WorkflowService().DescribeTaskQueue(r.ctx, &workflowservice.DescribeTaskQueueRequest{Namespace: devserver.DefaultNamespace,
			TaskQueue: &taskqueue.TaskQueue{Name: "pool"}, TaskQueueType: enumspb.TASK_QUEUE_TYPE_ACTIVITY, ReportStats: true})
		return err == nil && d.GetStats().GetApproximateBacklogCount() >= 4*batches-2
	})
	close(release)
	small := 0
	r.await("some batches", func() bool {
		mu.Lock()
		defer mu.Unlock()
		small = strings.Count(strings.Join(teams[:min(counted, len(teams))], " "), "small")
		return len(teams) >= counted
	})
	require.InDelta(t, counted/2, small, 3)
	n, err := r.client.CountWorkflow(r.ctx, &workflowservice.CountWorkflowExecutionsRequest{Query: "PPTeam = 'big'"})
	require.NoError(t, err)
	require.EqualValues(t, 3, n.GetCount())
}
