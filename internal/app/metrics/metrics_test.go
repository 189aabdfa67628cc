package metrics

import (
	"context"
	"errors"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.temporal.io/sdk/interceptor"
	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/worker"

	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/flowtest"
	"github.com/paretopress/paretopress/workflows/payload"
)

// text returns what Prometheus reads.
func text(t *testing.T, m *Metrics) string {
	t.Helper()
	w := httptest.NewRecorder()
	m.Handler().ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), "GET", "/metrics", nil))
	require.Equal(t, 200, w.Code, w.Body)
	return w.Body.String()
}

func TestActivities(t *testing.T) {
	m := New()
	require.Contains(t, text(t, m), "paretopress_evaluations_total{result=\"scored\"} 0\n", "before anything has happened")
	var fail error
	acts := &flowtest.Activities{Hook: func(context.Context, string, any) error { return fail }}
	var suite testsuite.WorkflowTestSuite
	env := suite.NewTestActivityEnvironment()
	env.SetWorkerOptions(worker.Options{Interceptors: []interceptor.WorkerInterceptor{&counter{metrics: m}}})
	acts.Register(env)
	do := func(name string, in any, err error) {
		t.Helper()
		fail = err
		_, got := env.ExecuteActivity(name, in)
		require.Equal(t, err == nil, got == nil, "%v", got)
	}
	do(workflows.ActivityEvaluate, payload.EvaluateInput{Ask: "log/000000.json", To: 2}, nil)
	do(workflows.ActivityEvaluate, payload.EvaluateInput{Ask: "log/000000.json", To: 3}, nil)
	do(workflows.ActivityEvaluate, payload.EvaluateInput{}, errors.New("no disk"))
	do(workflows.ActivityEvaluate, payload.EvaluateInput{}, workflows.Stopped(errors.New("stopping")))
	do(workflows.ActivityBuildLevels, payload.BuildLevelsInput{To: 8}, nil)
	got := text(t, m)
	for _, line := range []string{
		`paretopress_evaluations_total{result="scored"} 3`,
		`paretopress_evaluations_total{result="reused"} 2`,
		`paretopress_tokens_total 75`,
		`paretopress_levels_built_total 8`,
		`paretopress_activities_total{activity="Evaluate",outcome="completed"} 2`,
		`paretopress_activities_total{activity="Evaluate",outcome="failed"} 1`,
		`paretopress_activities_total{activity="Evaluate",outcome="interrupted"} 1`,
		`paretopress_activities_total{activity="BuildLevels",outcome="completed"} 1`,
	} {
		require.Contains(t, got, line+"\n")
	}
}

// TestSDK gives one name several sets of labels, as Temporal's SDK does.
func TestSDK(t *testing.T) {
	m := New()
	h := handler{series: m.sdk}.WithTags(map[string]string{"namespace": "default"})
	h.Counter("temporal_request").Inc(2)
	h.WithTags(map[string]string{"task_queue": "q"}).Counter("temporal_request").Inc(1)
	h.WithTags(map[string]string{"namespace": "other"}).Gauge("temporal_slots").Update(4)
	h.Counter("temporal_request").Inc(1)
	h.Timer("temporal_latency").Record(1500 * time.Millisecond)
	got := text(t, m)
	for _, line := range []string{
		`temporal_request_total{namespace="default"} 3`,
		`temporal_request_total{namespace="default",task_queue="q"} 1`,
		`temporal_slots{namespace="other"} 4`,
		`temporal_latency_seconds_sum{namespace="default"} 1.5`,
		`temporal_latency_seconds_bucket{namespace="default",le="4.096"} 1`,
	} {
		require.Contains(t, got, line+"\n")
	}
}
