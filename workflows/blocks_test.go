package workflows_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/mock"
	"github.com/stretchr/testify/require"
	"go.temporal.io/api/sdk/v1"

	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/flowtest"
	"github.com/paretopress/paretopress/workflows/payload"
)

// A relay schedules a block when a worker has taken the one before it, and its page says who did.
func TestRelayFollowsTheReportsOfWorkers(t *testing.T) {
	e := newEnv(t, &flowtest.Activities{}, 0, 0)
	var inputs []payload.BuildLevelsInput
	build := func(_ context.Context, in payload.BuildLevelsInput) (payload.BuildLevelsResult, error) {
		inputs = append(inputs, in)
		return payload.BuildLevelsResult{Worker: "1@a"}, nil
	}
	e.OnActivity(workflows.ActivityBuildLevels, mock.Anything, mock.Anything).Return(build).After(time.Minute)
	e.at(time.Second, func() {
		progress := payload.Progress{Note: "3 of 8 windows"}
		e.SignalWorkflow("range", payload.RangeReport{Range: [2]int{0, 1}, Worker: "1@a", Progress: progress})
	})
	var page string
	e.at(2*time.Second, func() { page = e.details() })
	e.ExecuteWorkflow(workflows.WorkflowBuildBank, payload.BankInput{Ranges: [][2]int{{0, 2}, {2, 3}}, RelayWorkers: 2})
	require.NoError(t, e.GetWorkflowError())

	require.Contains(t, page, "| block 0 | 1@a | **running**: 3 of 8 windows |")
	require.Contains(t, page, "| block 1 |  | waiting for a worker |")
	require.NotContains(t, page, "block 2")
	patience := 2 * payload.Tuning{}.WithDefaults().Heartbeat
	step := func(done int) payload.BlockProgress { return payload.BlockProgress{Done: done, Total: 3} }
	require.Equal(t, []payload.BuildLevelsInput{
		{From: 0, To: 1, Reports: true, Step: step(0), Relay: payload.Relay{Workers: 2}},
		{From: 1, To: 2, Reports: true, Step: step(1), Relay: payload.Relay{Workers: 2, Patience: patience}},
		{From: 2, To: 3, Reports: true, Step: step(2), Relay: payload.Relay{Workers: 2, Last: true}},
		{Relay: payload.Relay{Workers: 2}},
	}, inputs)
}

// A stalled block must not take a worker again before the block that it waits for has ended.
func TestStalledBlockWaitsForAnEarlierOne(t *testing.T) {
	e := newEnv(t, &flowtest.Activities{}, 0, 0)
	var ended []int
	build := func(_ context.Context, in payload.BuildLevelsInput) (payload.BuildLevelsResult, error) {
		ended = append(ended, in.To)
		return payload.BuildLevelsResult{Stalled: in.Relay.Patience > 0}, nil
	}
	first := mock.MatchedBy(func(in payload.BuildLevelsInput) bool { return in.To == 1 })
	e.OnActivity(workflows.ActivityBuildLevels, mock.Anything, first).Return(build).After(time.Minute)
	e.OnActivity(workflows.ActivityBuildLevels, mock.Anything, mock.Anything).Return(build).After(time.Second)
	e.at(time.Second, func() { e.SignalWorkflow("range", payload.RangeReport{Range: [2]int{0, 1}}) })
	e.ExecuteWorkflow(workflows.WorkflowBuildBank, payload.BankInput{Ranges: [][2]int{{0, 2}, {2, 3}}, RelayWorkers: 2})
	require.NoError(t, e.GetWorkflowError())
	require.Equal(t, []int{2, 1, 2, 3, 0}, ended, "the ends of the ranges, in the order of their results")
}

// details returns the page of the workflow.
func (e *env) details() string {
	v, err := e.QueryWorkflow("__temporal_workflow_metadata")
	require.NoError(e.t, err)
	var metadata *sdk.WorkflowMetadata
	require.NoError(e.t, v.Get(&metadata))
	return metadata.GetCurrentDetails()
}
