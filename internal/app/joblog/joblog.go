// Package joblog logs what the workers of a process do: jobs that begin and end, and their steps.
// Every record has the attribute job, the id that users know, and those of steps also step and
// attempt.
package joblog

import (
	"context"
	"log/slog"
	"strings"
	"time"

	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/interceptor"
	"go.temporal.io/sdk/workflow"

	"github.com/paretopress/paretopress/workflows"
)

// New returns an interceptor for a client, whose workers then write to log.
func New(log *slog.Logger) interceptor.Interceptor { return &root{log: log} }

type root struct {
	interceptor.InterceptorBase
	log *slog.Logger
}

func (r *root) InterceptActivity(_ context.Context, next interceptor.ActivityInboundInterceptor) interceptor.ActivityInboundInterceptor {
	return &steps{interceptor.ActivityInboundInterceptorBase{Next: next}, r.log}
}

func (r *root) InterceptWorkflow(_ workflow.Context, next interceptor.WorkflowInboundInterceptor) interceptor.WorkflowInboundInterceptor {
	return &jobs{interceptor.WorkflowInboundInterceptorBase{Next: next}, r.log}
}

type steps struct {
	interceptor.ActivityInboundInterceptorBase
	log *slog.Logger
}

func (s *steps) ExecuteActivity(ctx context.Context, in *interceptor.ExecuteActivityInput) (any, error) {
	info, began := activity.GetInfo(ctx), time.Now()
	job := info.WorkflowExecution.ID
	if info.WorkflowType.Name != workflows.WorkflowBuildBank { // which several jobs share
		job, _, _ = strings.Cut(job, "/")
	}
	log := s.log.With("job", job, "step", info.ActivityType.Name, "attempt", info.Attempt)
	if team := info.Priority.FairnessKey; team != "" {
		log = log.With("team", team)
	}
	log.Debug("step begun")
	out, err := s.Next.ExecuteActivity(ctx, in)
	log, outcome := log.With("seconds", time.Since(began).Round(time.Millisecond).Seconds()), workflows.Outcome(ctx, err)
	if err == nil || outcome == "cancelled" {
		log.Info("step " + outcome)
	} else {
		log.Warn("step "+outcome, "error", workflows.Cause(err).Error())
	}
	return out, err
}

type jobs struct {
	interceptor.WorkflowInboundInterceptorBase
	log *slog.Logger
}

// ExecuteWorkflow logs on the one worker that decides the beginning, and on the one that decides
// the end.
func (j *jobs) ExecuteWorkflow(ctx workflow.Context, in *interceptor.ExecuteWorkflowInput) (any, error) {
	info := workflow.GetInfo(ctx)
	if info.ParentWorkflowExecution != nil {
		return j.Next.ExecuteWorkflow(ctx, in)
	}
	log := j.log.With("job", info.WorkflowExecution.ID)
	if !workflow.IsReplaying(ctx) && info.ContinuedExecutionRunID == "" {
		log.Info("job begun", "workflow", info.WorkflowType.Name)
	}
	out, err := j.Next.ExecuteWorkflow(ctx, in)
	switch workflows.JobOutcome(ctx, err) {
	case "completed":
		log.Info("job done")
	case "cancelled":
		log.Info("job cancelled")
	case "failed":
		log.Error("job failed", "error", workflows.Cause(err).Error())
	}
	return out, err
}
