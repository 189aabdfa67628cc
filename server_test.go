package paretopress

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"

	"github.com/paretopress/paretopress/workflows/payload"
)

// silentServer is a client whose requests are never answered.
type silentServer struct {
	client.Client
	client.WorkflowRun
}

func (s silentServer) GetWorkflow(context.Context, string, string) client.WorkflowRun { return s }

func (silentServer) Get(ctx context.Context, _ any) error {
	<-ctx.Done()
	return ctx.Err()
}

func (s silentServer) DescribeWorkflowExecution(ctx context.Context, _, _ string) (*workflowservice.DescribeWorkflowExecutionResponse, error) {
	return nil, s.Get(ctx, nil)
}

func TestLostServerIsReported(t *testing.T) {
	var log strings.Builder
	rs, err := Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}.resolver(nil)
	require.NoError(t, err)
	synctest.Test(t, func(t *testing.T) {
		last, began := "", time.Now()
		rs.Watch = func(step string, _ payload.Progress) { last = step }
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
		defer cancel()
		call := &serverCall{Console: rs.Console, client: silentServer{}}
		_, err := call.follow(ctx)
		err = call.explain(ctx, err)
		require.ErrorIs(t, err, ErrUnavailable)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Equal(t, "disconnected", last)
		require.Equal(t, 3, strings.Count(log.String(), "does not answer"))
		require.Equal(t, 3*time.Minute, time.Since(began))
	})
}
