package workflows

import (
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	sdklog "go.temporal.io/sdk/log"
	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/workflow"

	"github.com/paretopress/paretopress/workflows/payload"
)

// TestDrainResumes sends a child an extension, a pause and its end within one workflow task, as
// happens while no worker is there.
func TestDrainResumes(t *testing.T) {
	var s testsuite.WorkflowTestSuite
	s.SetLogger(sdklog.NewStructuredLogger(slog.New(slog.DiscardHandler)))
	e := s.NewTestWorkflowEnvironment()
	resumed := payload.Control{Seq: 3, Budget: 200}
	e.RegisterDelayedCallback(func() {
		for _, c := range []payload.Control{{Seq: 1, Budget: 200}, {Seq: 2, Budget: 200, Paused: true}, resumed} {
			e.SignalWorkflowSkippingWorkflowTask(signalControl, c)
		}
		e.SignalWorkflow("drain", nil)
	}, time.Second)
	e.ExecuteWorkflow(func(ctx workflow.Context) (control payload.Control, err error) {
		drain := obey(ctx, &control, func(workflow.Context) {})
		workflow.GetSignalChannel(ctx, "drain").Receive(ctx, nil)
		drain(ctx)
		return control, nil
	})
	var got payload.Control
	require.NoError(t, e.GetWorkflowResult(&got))
	require.Equal(t, resumed, got)
}
