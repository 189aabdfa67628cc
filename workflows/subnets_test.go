package workflows_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/testsuite"

	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/flowtest"
	"github.com/paretopress/paretopress/workflows/payload"
)

// subnets starts a search for subnetworks and returns its result and its error.
func (e *env) subnets() (out payload.SubnetsResult, err error) {
	e.ExecuteWorkflow(workflows.WorkflowSubnets, payload.SubnetsInput{Folder: folder, ID: "n1", Model: "pretended"})
	require.True(e.t, e.IsWorkflowCompleted())
	if err := e.GetWorkflowError(); err != nil {
		return out, err
	}
	return out, e.GetWorkflowResult(&out)
}

// stepsOf returns the last activity of each step that has succeeded, sorted.
func stepsOf(acts *flowtest.Activities) (steps []string) {
	for _, call := range acts.Calls() {
		for _, name := range []string{workflows.ActivityMakeModel, workflows.ActivityReport, workflows.ActivityFinishFinetune} {
			if strings.HasPrefix(call, name+" ") {
				steps = append(steps, call)
			}
		}
	}
	return steps
}

// allSteps is what stepsOf returns for a search that was not disturbed.
var allSteps = []string{
	"FinishFinetune {Folder:/runs/r1/tune Interim:false Shared:}",
	"MakeModel {Folder:/runs/r1 Step:sorted}", "MakeModel {Folder:/runs/r1 Step:tuned}",
	"Report {Folder:/runs/r1/search Step:1 Healing:false Ended: Partial:false Stopped:false}",
}

func TestSubnets(t *testing.T) {
	acts := &flowtest.Activities{}
	e := newEnv(t, acts, 0, 0)
	out, err := e.subnets()
	require.NoError(t, err)
	require.Equal(t, payload.SubnetsResult{Folder: folder}, out)
	require.Equal(t, allSteps, stepsOf(acts))
	st := e.status()
	require.Equal(t, payload.PhaseDone, st.Phase)
	require.Equal(t, 4, st.Subnets.At)
	require.False(t, slices.ContainsFunc(st.Subnets.Steps, func(s payload.SubnetsStep) bool { return !s.Done }))

	_, err = newEnv(t, acts, 0, 0).subnets() // started again
	require.NoError(t, err)
	require.Equal(t, allSteps, stepsOf(acts), "a step was repeated")
}

// A search for subnetworks that failed goes on with the step that is not done.
func TestSubnetsResumes(t *testing.T) {
	acts := &flowtest.Activities{}
	acts.Hook = func(_ context.Context, name string, in any) error {
		if name == "step" && in.(int) == 5 {
			return workflows.Permanent(workflows.ErrBadSpec, errors.New("step 6: the loss is NaN"))
		}
		return nil
	}
	e := newEnv(t, acts, 0, 0)
	_, err := e.subnets()
	require.EqualError(t, workflows.Cause(err), "step 6: the loss is NaN")
	require.False(t, workflows.Resumable(err))
	require.Equal(t, "tune", e.status().Phase)
	acts.Hook = nil
	e = newEnv(t, acts, 0, 0)
	_, err = e.subnets()
	require.NoError(t, err)
	require.Equal(t, allSteps, stepsOf(acts))
	steps := e.status().Subnets.Steps
	failed := slices.IndexFunc(steps, func(s payload.SubnetsStep) bool { return s.Name == "tune" })
	require.Positive(t, failed)
	for i, step := range steps {
		require.Equal(t, i >= failed, step.Begun, step.Name)
	}
}

// After a step that the user stops no other begins. The next time a training goes on to its end.
func TestSubnetsStops(t *testing.T) {
	acts := &flowtest.Activities{}
	e := newTraining(t, acts, time.Minute)
	e.at(90*time.Second, func() {
		require.Equal(t, "n1-tune", e.status().Subnets.Flow())
		require.NoError(t, e.UpdateWorkflowByID("n1-tune", workflows.UpdateStop, "stop", &testsuite.TestUpdateCallback{
			OnReject: func(err error) { t.Error(err) }, OnAccept: func() {}, OnComplete: func(any, error) {}}))
	})
	out, err := e.subnets()
	require.NoError(t, err)
	require.Equal(t, "tune", out.Stopped)
	require.Less(t, acts.Trained(folder+"/tune"), flowtest.TrainSteps)
	require.NotContains(t, stepsOf(acts), allSteps[2])
	_, err = newEnv(t, acts, 0, 0).subnets()
	require.NoError(t, err)
	require.Equal(t, allSteps, slices.Compact(stepsOf(acts)))
}

func TestSubnetsCancelled(t *testing.T) {
	acts := &flowtest.Activities{}
	e := newTraining(t, acts, time.Minute)
	e.at(90*time.Second, func() { e.CancelWorkflow() })
	_, err := e.subnets()
	require.True(t, temporal.IsCanceledError(err), "%v", err)
	require.NotContains(t, stepsOf(acts), allSteps[2])
}

func TestSubnetsWithExamplesFails(t *testing.T) {
	broken := workflows.Permanent(workflows.ErrBadSpec, errors.New("the loss is NaN"))
	for want, acts := range map[string]*flowtest.Activities{
		"the loss is NaN": {Hook: failFirst(workflows.ActivityRunPart, 1, broken)},
		"step quantize ended, but its result is missing": {Picks: true}, // It must not loop forever.
	} {
		e := newEnv(t, acts, 0, 0)
		e.ExecuteWorkflow(workflows.WorkflowSubnets, payload.SubnetsInput{Folder: folder, ID: "examples", Examples: true})
		require.ErrorContains(t, e.GetWorkflowError(), want)
	}
}
