package devserver_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/worker"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/paretopress/paretopress/internal/app/devserver"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/flowtest"
)

// A worker of an older version that does not know an activity leaves it to others. Without others
// the run ends with an error that names the worker.
func TestOldWorker(t *testing.T) {
	t.Parallel()
	s := start(t, devserver.Options{DataDir: t.TempDir(), UIPort: -1})
	defer stop(t, s)
	r := newRig(t, s, &flowtest.Activities{}, "")
	defer r.close()
	r.stop[0]()
	old := worker.New(r.client, workflows.EvalQueue, worker.Options{DisableWorkflowWorker: true, Identity: "7@old"})
	acts := &flowtest.Activities{}
	acts.Register(without{old, workflows.ActivityPrepare})
	require.NoError(t, old.Start())
	r.stop[0] = old.Stop
	in := input("alone")
	in.Tuning.Attempts = 1
	err := r.start(in).Get(r.ctx, nil)
	require.EqualError(t, workflows.Cause(err), "Prepare: worker 7@old runs an older version that does not support this step; update it")

	in = input("helped")
	in.Tuning.Attempts = 10
	run := r.start(in)
	r.await("refused", func() bool {
		p := r.status("helped").Pending
		return len(p) == 1 && p[0].Failure == "worker 7@old runs an older version that does not support this step; update it"
	})
	defer r.work(acts)()
	require.NoError(t, run.Get(r.ctx, nil))
}

// without is a worker that does not know one activity.
type without struct {
	worker.ActivityRegistry
	name string
}

func (w without) RegisterActivityWithOptions(f any, o activity.RegisterOptions) {
	if o.Name != w.name {
		w.ActivityRegistry.RegisterActivityWithOptions(f, o)
	}
}

// The search attributes can be used as soon as a namespace that lacked them has been given them.
func TestNewNamespace(t *testing.T) {
	t.Parallel()
	s := start(t, devserver.Options{DataDir: t.TempDir(), UIPort: -1})
	defer stop(t, s)
	admin, err := client.NewNamespaceClient(client.Options{HostPort: s.Address(), Logger: quiet})
	require.NoError(t, err)
	defer admin.Close()
	require.NoError(t, admin.Register(t.Context(), &workflowservice.RegisterNamespaceRequest{Namespace: "new", WorkflowExecutionRetentionPeriod: durationpb.New(24 * time.Hour)}))
	c, err := client.Dial(client.Options{HostPort: s.Address(), Namespace: "new", Logger: quiet})
	require.NoError(t, err)
	defer c.Close()
	r := &rig{t: t, ctx: t.Context(), client: c}
	flow := workflows.NewWorker(c)
	require.NoError(t, flow.Start())
	defer flow.Stop()
	defer r.work(&flowtest.Activities{})()
	require.Eventually(t, func() bool { return workflows.RegisterAttributes(t.Context(), c, "new") == nil }, time.Minute, 50*time.Millisecond)
	require.NoError(t, r.start(input("first")).Get(r.ctx, nil))
	for events := c.GetWorkflowHistory(r.ctx, "first", "", false, enumspb.HISTORY_EVENT_FILTER_TYPE_ALL_EVENT); events.HasNext(); {
		e, err := events.Next()
		require.NoError(t, err)
		require.Nil(t, e.GetWorkflowTaskFailedEventAttributes(), "the server refused a step, which it repeats after ten seconds")
	}
}
