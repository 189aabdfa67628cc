package workflows_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/mock"
	"github.com/stretchr/testify/require"
	"go.temporal.io/sdk/converter"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/flowtest"
	"github.com/paretopress/paretopress/workflows/payload"
)

// tuned returns a training of ten steps in three activities.
func tuned() payload.FinetuneInput {
	return payload.FinetuneInput{Folder: folder, ID: "t1", Model: "pretended", Method: "spiel-ag", Objective: jobs.ObjectiveKL, Steps: flowtest.TrainSteps}
}

// newTraining returns an environment in which a segment of a training takes the given time.
func newTraining(t *testing.T, acts *flowtest.Activities, train time.Duration) *env {
	e := newEnv(t, acts, 0, 0)
	if train > 0 {
		e.OnActivity(workflows.ActivityTrain, mock.Anything, mock.Anything).Return(acts.Train).After(train)
	}
	return e
}

// trained runs the training, which must succeed, and returns its result.
func (e *env) trained(in payload.FinetuneInput) payload.FinishFinetuneResult {
	e.ExecuteWorkflow(workflows.WorkflowFinetune, in)
	require.True(e.t, e.IsWorkflowCompleted())
	require.NoError(e.t, e.GetWorkflowError())
	var r payload.FinishFinetuneResult
	require.NoError(e.t, e.GetWorkflowResult(&r))
	return r
}

// untrained runs the training, which must fail, and returns its error.
func (e *env) untrained(in payload.FinetuneInput) error {
	e.ExecuteWorkflow(workflows.WorkflowFinetune, in)
	require.True(e.t, e.IsWorkflowCompleted())
	require.Error(e.t, e.GetWorkflowError())
	return e.GetWorkflowError()
}

func TestFinetune(t *testing.T) {
	acts := &flowtest.Activities{}
	e := newTraining(t, acts, 0)
	r := e.trained(tuned())
	require.Equal(t, flowtest.TrainSteps, r.Steps)
	require.Equal(t, []string{
		"FinishFinetune {Folder:/runs/r1 Interim:false Shared:}", "PrepareFinetune {Folder:/runs/r1 Shared:}",
		"Train {Folder:/runs/r1 To:10 Shared:}", "Train {Folder:/runs/r1 To:4 Shared:}", "Train {Folder:/runs/r1 To:8 Shared:}",
	}, acts.Calls())
	s := e.status()
	require.Equal(t, payload.PhaseDone, s.Phase)
	require.Equal(t, flowtest.TrainSteps, s.Training.Step)
	require.EqualValues(t, flowtest.TrainSteps*flowtest.TrainTokens, s.Training.Tokens)
	require.Equal(t, 0.3, s.Training.Finished.After.KL)
}

// A training resumes from the checkpoint in its folder.
func TestFinetuneResumes(t *testing.T) {
	acts := &flowtest.Activities{}
	stop := errors.New("stop")
	acts.Hook = func(_ context.Context, name string, in any) error {
		if name == "step" && in.(int) == 5 {
			return workflows.Permanent(workflows.ErrBadSpec, stop)
		}
		return nil
	}
	require.ErrorContains(t, newTraining(t, acts, 0).untrained(tuned()), "stop")
	require.Equal(t, 5, acts.Trained(folder))
	acts.Hook = nil
	e := newTraining(t, acts, 0)
	require.Equal(t, flowtest.TrainSteps, e.trained(tuned()).Steps)
	require.Equal(t, 5, e.status().Training.Trained, "steps of this workflow")
	require.Equal(t, 1, strings.Count(strings.Join(acts.Calls(), "\n"), "To:4"))
}

// A worker that is stopped or fails loses no step.
func TestFinetuneRetries(t *testing.T) {
	for name, err := range map[string]error{"stopped": workflows.Stopped(errors.New("worker stopped")), "failed": errors.New("no space left on device")} {
		t.Run(name, func(t *testing.T) {
			fails := 3
			acts := &flowtest.Activities{}
			acts.Hook = func(_ context.Context, name string, in any) error {
				if name == "step" && in.(int) == 6 && fails > 0 {
					fails--
					return err
				}
				return nil
			}
			r := newTraining(t, acts, 0).trained(tuned())
			require.Equal(t, flowtest.TrainSteps, r.Steps)
			require.EqualValues(t, flowtest.TrainSteps*flowtest.TrainTokens, r.Tokens)
		})
	}
}

func TestFinetuneContinuesAsNew(t *testing.T) {
	acts := &flowtest.Activities{}
	in := tuned()
	in.Tuning.StepsPerRun = 2
	err := newTraining(t, acts, 0).untrained(in)
	var again *workflow.ContinueAsNewError
	require.ErrorAs(t, err, &again)
	require.NoError(t, converter.GetDefaultDataConverter().FromPayloads(again.Input, &in))
	require.Equal(t, 8, in.Training.Step)
	e := newTraining(t, acts, 0)
	require.Equal(t, flowtest.TrainSteps, e.trained(in).Steps)
	require.Equal(t, flowtest.TrainSteps, e.status().Training.Trained)
	require.Equal(t, 1, strings.Count(strings.Join(acts.Calls(), "\n"), workflows.ActivityPrepareFinetune))
}

// A paused training frees its worker, and continues when it is resumed.
func TestFinetunePauses(t *testing.T) {
	acts := &flowtest.Activities{}
	e := newTraining(t, acts, time.Minute)
	e.at(90*time.Second, func() { e.update(workflows.UpdatePause) })
	e.at(time.Hour, func() {
		s := e.status()
		require.True(t, s.Paused)
		require.Equal(t, payload.PhaseTrain, s.Phase)
		require.Equal(t, 4, s.Training.Step)
		e.rejected("already paused", workflows.UpdatePause)
		e.update(workflows.UpdateResume)
	})
	e.at(time.Hour+time.Second, func() { e.rejected("not paused", workflows.UpdateResume) })
	began := e.Now()
	require.Equal(t, flowtest.TrainSteps, e.trained(tuned()).Steps)
	require.Greater(t, e.Now().Sub(began), time.Hour)
}

// A training that is stopped finishes with the steps made so far.
func TestFinetuneStops(t *testing.T) {
	acts := &flowtest.Activities{}
	e := newTraining(t, acts, time.Minute)
	e.OnActivity(workflows.ActivityPrepareFinetune, mock.Anything, mock.Anything).Return(acts.PrepareFinetune).After(time.Minute)
	e.at(time.Second, func() { e.rejected("nothing is trained yet", workflows.UpdateStop) })
	e.at(150*time.Second, func() {
		e.update(workflows.UpdatePause)
		e.rejected("cannot extend a training", workflows.UpdateExtend, payload.ExtendInput{Tokens: 5})
		e.update(workflows.UpdateStop)
		e.rejected("is stopping", workflows.UpdateStop)
	})
	n := e.trained(tuned()).Steps
	require.GreaterOrEqual(t, n, flowtest.TrainStop)
	require.Less(t, n, flowtest.TrainSteps)
	s := e.status()
	require.False(t, s.Paused)
	require.True(t, s.Stopping)
	require.Equal(t, n, s.Training.Step)
}

// A training obeys the control of its run as well as its own, and ignores an outdated one.
func TestFinetuneObeysItsRun(t *testing.T) {
	acts := &flowtest.Activities{}
	e := newTraining(t, acts, time.Minute)
	e.at(30*time.Second, func() { e.SignalWorkflow("control", payload.Control{Seq: 2, Paused: true}) })
	e.at(time.Hour, func() {
		e.SignalWorkflow("control", payload.Control{Seq: 1})
		require.True(t, e.status().Paused)
		e.rejected("the run that this training belongs to is paused", workflows.UpdateResume)
	})
	e.at(2*time.Hour, func() { e.SignalWorkflow("control", payload.Control{Seq: 3, Stop: true}) })
	require.Less(t, e.trained(tuned()).Steps, flowtest.TrainSteps)
}

func TestFinetuneCancelled(t *testing.T) {
	acts := &flowtest.Activities{}
	e := newTraining(t, acts, time.Minute)
	e.at(90*time.Second, func() { e.CancelWorkflow() })
	require.True(t, temporal.IsCanceledError(e.untrained(tuned())))
	require.NotContains(t, strings.Join(acts.Calls(), "\n"), workflows.ActivityFinishFinetune)
}

// A loss that is not finite ends a training at once, with the activity's message.
func TestFinetuneDiverges(t *testing.T) {
	acts := &flowtest.Activities{}
	acts.Hook = func(_ context.Context, name string, in any) error {
		if name == "step" && in.(int) == 5 {
			return workflows.Permanent(workflows.ErrBadSpec, errors.New("step 6: the loss is NaN"))
		}
		return nil
	}
	err := newTraining(t, acts, 0).untrained(tuned())
	require.Equal(t, "step 6: the loss is NaN", workflows.Cause(err).Error())
}

// Without a check, an activity that returns before its stop would be sent forever.
func TestFinetuneShortOfItsStop(t *testing.T) {
	acts := &flowtest.Activities{}
	e := newTraining(t, acts, 0)
	e.OnActivity(workflows.ActivityTrain, mock.Anything, mock.Anything).Return(payload.TrainResult{Step: 3}, nil)
	require.ErrorContains(t, e.untrained(tuned()), "to reach step 4")
}

// Machines without the folder train, and the one that has it collects the result.
func TestFinetuneElsewhere(t *testing.T) {
	acts := &flowtest.Activities{}
	e := newEnv(t, acts, 0, 0)
	in := tuned()
	in.Tuning.Queues = payload.Queues{Home: "h", Pool: "p"}
	e.ExecuteWorkflow(workflows.WorkflowFinetune, in)
	require.NoError(t, e.GetWorkflowError())
	var order []string
	for _, call := range acts.Calls() {
		name, _, _ := strings.Cut(call, " ")
		order = append(order, name)
		require.Equal(t, name != workflows.ActivityShareTraining, strings.Contains(call, "Shared:shared"), call)
	}
	require.Equal(t, []string{"CollectTraining", "FinishFinetune", "PrepareFinetune", "ShareTraining", "Train", "Train", "Train"}, order)
}
