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
	rs, err := Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}.resolver()
	require.NoError(t, err)
	synctest.Test(t, func(t *testing.T) {
		last, began := "", time.Now()
		rs.Watch = func(step string, _ payload.Progress) { last = step }
		_, err := (&serverCall{Console: rs.Console, client: silentServer{}}).follow(t.Context())
		require.ErrorIs(t, err, ErrUnavailable)
		require.NotErrorIs(t, err, context.DeadlineExceeded)
		require.Equal(t, "disconnected", last)
		require.Equal(t, 1, strings.Count(log.String(), "does not answer"))
		require.InDelta(t, 70, time.Since(began).Seconds(), 10)
	})
}
