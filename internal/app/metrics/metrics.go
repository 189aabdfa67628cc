// Package metrics counts what the workers of this process do, for Prometheus.
//
//	m := metrics.New()
//	m.Configure(&options) // of a client, and so of its workers
//	http.Serve(listener, m.Handler())
//
// It serves:
//
//	paretopress_evaluations_total{result="scored|reused|failed"}
//	paretopress_tokens_total                     that candidates were evaluated on
//	paretopress_levels_built_total
//	paretopress_activities_total{activity, outcome="completed|failed|cancelled|interrupted"}
//	paretopress_jobs_total{outcome="completed|failed|cancelled"}
//	paretopress_team_seconds_total{team}         that steps of jobs took here
//	temporal_…                                   metrics of Temporal's SDK, named as its dashboards expect
//	go_…, process_…                              memory, processor time, goroutines
package metrics

import (
	"context"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/interceptor"
	"go.temporal.io/sdk/workflow"

	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Metrics are the metrics of this process.
type Metrics struct {
	registry    *prometheus.Registry
	evaluations *prometheus.CounterVec // by result
	tokens      prometheus.Counter
	levels      prometheus.Counter
	activities  *prometheus.CounterVec // by activity and outcome
	jobs        *prometheus.CounterVec // by outcome
	teams       *prometheus.CounterVec
	sdk         *series
}

// New returns metrics that are all 0.
func New() *Metrics {
	m := &Metrics{
		registry: prometheus.NewRegistry(),
		evaluations: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "paretopress_evaluations_total", Help: "Candidates that were evaluated, found in the cache, " +
				"or recorded as failed."}, []string{"result"}),
		tokens: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "paretopress_tokens_total", Help: "Tokens that candidates were evaluated on."}),
		levels: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "paretopress_levels_built_total", Help: "Levels of units built into a bank."}),
		activities: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "paretopress_activities_total", Help: "Job steps that ended on this worker, by outcome."}, []string{"activity", "outcome"}),
		teams: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "paretopress_team_seconds_total", Help: "Time spent on job steps on this worker, by team."}, []string{"team"}),
		jobs: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "paretopress_jobs_total", Help: "Jobs that ended on this worker, by outcome."}, []string{"outcome"}),
		sdk: newSeries(),
	}
	for _, result := range []string{"scored", "reused", "failed"} {
		m.evaluations.WithLabelValues(result)
	}
	for _, outcome := range []string{"completed", "failed", "cancelled"} { // an alarm misses a series that begins at 1
		m.jobs.WithLabelValues(outcome)
	}
	m.registry.MustRegister(m.jobs, m.evaluations, m.tokens, m.levels, m.activities, m.teams, m.sdk,
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return m
}

// Gauge adds a metric whose value is asked for whenever the metrics are served.
func (m *Metrics) Gauge(name, help string, value func() float64) {
	m.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value))
}

// Handler serves the metrics.
func (m *Metrics) Handler() http.Handler {
	return promhttp.HandlerFor(m.registry, promhttp.HandlerOpts{})
}

// Configure makes a client and its workers record their metrics in m. Several clients may share m.
func (m *Metrics) Configure(o *client.Options) {
	o.MetricsHandler = handler{series: m.sdk}
	o.Interceptors = append(o.Interceptors, &counter{metrics: m})
}

// counter counts the activities of workers.
type counter struct {
	interceptor.InterceptorBase
	metrics *Metrics
}

func (c *counter) InterceptActivity(_ context.Context, next interceptor.ActivityInboundInterceptor) interceptor.ActivityInboundInterceptor {
	return &countedActivity{interceptor.ActivityInboundInterceptorBase{Next: next}, c.metrics}
}

func (c *counter) InterceptWorkflow(_ workflow.Context, next interceptor.WorkflowInboundInterceptor) interceptor.WorkflowInboundInterceptor {
	return &countedJob{interceptor.WorkflowInboundInterceptorBase{Next: next}, c.metrics}
}

type countedJob struct {
	interceptor.WorkflowInboundInterceptorBase
	metrics *Metrics
}

func (j *countedJob) ExecuteWorkflow(ctx workflow.Context, in *interceptor.ExecuteWorkflowInput) (any, error) {
	out, err := j.Next.ExecuteWorkflow(ctx, in)
	if outcome := workflows.JobOutcome(ctx, err); outcome != "" {
		j.metrics.jobs.WithLabelValues(outcome).Inc()
	}
	return out, err
}

type countedActivity struct {
	interceptor.ActivityInboundInterceptorBase
	metrics *Metrics
}

func (a *countedActivity) ExecuteActivity(ctx context.Context, in *interceptor.ExecuteActivityInput) (any, error) {
	began := time.Now()
	out, err := a.Next.ExecuteActivity(ctx, in)
	a.metrics.teams.WithLabelValues(activity.GetInfo(ctx).Priority.FairnessKey).Add(time.Since(began).Seconds())
	a.metrics.activities.WithLabelValues(activity.GetInfo(ctx).ActivityType.Name, workflows.Outcome(ctx, err)).Inc()
	if err == nil {
		a.metrics.count(out)
	}
	return out, err
}

// count counts what an activity has done, given its result.
func (m *Metrics) count(result any) {
	switch r := result.(type) {
	case payload.EvaluateResult:
		m.evaluations.WithLabelValues("scored").Add(float64(r.Scored))
		m.evaluations.WithLabelValues("reused").Add(float64(r.Reused))
		m.evaluations.WithLabelValues("failed").Add(float64(r.Failed))
		m.tokens.Add(float64(r.Tokens))
	case payload.BuildLevelsResult:
		m.levels.Add(float64(r.Levels))
	}
}
