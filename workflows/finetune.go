package workflows

import (
	"errors"
	"fmt"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/paretopress/paretopress/internal/flow"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Finetune carries out a whole training: it prepares the folder, trains from one stop to the next,
// one activity each, and measures and writes the result. It resumes from the last checkpoint in the
// folder.
func Finetune(ctx workflow.Context, in payload.FinetuneInput) (payload.FinishFinetuneResult, error) {
	t := &training{in: in, st: in.Training, phase: payload.PhasePrepare}
	t.st.Steps = in.Steps
	if err := serve(ctx, t.status, t); err != nil {
		return payload.FinishFinetuneResult{}, err
	}
	t.drain = obey(ctx, &t.st.Parent, t.show)
	more, err := t.run(ctx)
	if err == nil && more {
		in.Training = t.st
		return payload.FinishFinetuneResult{}, workflow.NewContinueAsNewError(ctx, WorkflowFinetune, in)
	}
	if err != nil {
		return payload.FinishFinetuneResult{}, err
	}
	return *t.st.Finished, nil
}

// training is a training in progress.
type training struct {
	in    payload.FinetuneInput
	st    payload.Training
	phase string
	drain func(workflow.Context) // see [obey]
}

// run goes through the phases. more is true if the workflow has to continue as new.
func (t *training) run(ctx workflow.Context) (more bool, err error) {
	if t.st.Prepared == nil {
		t.enter(ctx, payload.PhasePrepare)
		if t.in.Tuning.Elsewhere() {
			shared, err := do[payload.ShareTrainingResult](ctx, t.in.Tuning, ActivityShareTraining, "share the training with other machines", payload.ShareTrainingInput{Folder: t.in.Folder})
			if err != nil {
				return false, err
			}
			t.st.Shared = shared.Shared
		}
		prepared, err := do[payload.PrepareFinetuneResult](ctx, t.in.Tuning, ActivityPrepareFinetune, "model, text and held-out scores", payload.PrepareFinetuneInput{Folder: t.in.Folder, Shared: t.st.Shared})
		if err != nil {
			return false, err
		}
		t.st.Prepared, t.st.Step = &prepared, prepared.Step
	}
	t.enter(ctx, payload.PhaseTrain)
	for segments := 0; ; segments++ {
		if err := flow.Await(ctx, func() bool { return !t.paused() || t.stopped() }); err != nil {
			return false, err
		}
		to, left := t.next()
		if t.stopped() || !left {
			break
		}
		if historyIsFull(ctx, t.in.Tuning, segments) {
			t.drain(ctx)
			return true, nil
		}
		if err := t.train(ctx, to); err != nil {
			return false, err
		}
	}
	t.enter(ctx, payload.PhaseFinish)
	stops := t.st.Prepared.Stops
	in := payload.FinishFinetuneInput{Folder: t.in.Folder, Shared: t.st.Shared, Interim: t.in.Steps < stops[len(stops)-1]}
	out, err := do[payload.FinishFinetuneResult](ctx, t.in.Tuning, ActivityFinishFinetune, "held-out scores and the delta", in)
	if err == nil && t.in.Tuning.Elsewhere() {
		out, err = do[payload.FinishFinetuneResult](ctx, t.in.Tuning, ActivityCollectTraining, "the result from the store", payload.CollectTrainingInput{Folder: t.in.Folder, Shared: t.st.Shared})
	}
	if err != nil {
		return false, err
	}
	t.st.Finished, t.st.Step, t.st.Loss = &out, out.Steps, out.Loss
	t.enter(ctx, payload.PhaseDone)
	return false, nil
}

// next returns the next stop after the current step; left is false if there is none.
func (t *training) next() (stop int, left bool) {
	for _, stop := range t.st.Prepared.Stops {
		if stop = min(stop, t.in.Steps); stop > t.st.Step {
			return stop, true
		}
	}
	return 0, false
}

// train runs the activity that trains up to a stop. When the user pauses or stops the training, the
// activity is cancelled at once, which loses at most the steps since its last checkpoint.
func (t *training) train(ctx workflow.Context, to int) error {
	var res payload.TrainResult
	interrupted, failed := interruptible(ctx, func() bool { return t.paused() || t.stopped() }, func(ctx workflow.Context) (err error) {
		summary := fmt.Sprintf("steps %d-%d of %d", t.st.Step+1, to, t.st.Steps)
		res, err = do[payload.TrainResult](ctx, t.in.Tuning, ActivityTrain, summary, payload.TrainInput{Folder: t.in.Folder, Shared: t.st.Shared, To: to})
		return err
	})
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case failed == nil && res.Step < to:
		return temporal.NewNonRetryableApplicationError(fmt.Sprintf("workflows: expected the training to reach "+
			"step %d, but it is at step %d", to, res.Step), ErrLogConflict, nil)
	case failed == nil:
		t.take(res)
		t.show(ctx)
	case !interrupted:
		return failed
	}
	return nil // interrupted, whatever the error
}

// take adds the result of an activity.
func (t *training) take(res payload.TrainResult) {
	t.st.Trained += res.Step - t.st.Step
	t.st.Step, t.st.Loss = res.Step, res.Loss
	t.st.Tokens += res.Tokens
	t.st.Seconds += res.Seconds
}

// enter begins a phase and publishes it.
func (t *training) enter(ctx workflow.Context, phase string) {
	t.phase = phase
	t.show(ctx)
	upsert(ctx, t.in.Attributes, phase, nil)
}

// show updates the page in the UI.
func (t *training) show(ctx workflow.Context) {
	setPage(ctx, func() string { return trainingPage(t.in, t.status()) })
}

// status returns the present status of the training.
func (t *training) status() payload.Status {
	return payload.Status{Folder: t.in.Folder, Phase: t.phase, Model: t.in.Model, Paused: t.paused(), Stopping: t.stopped(), Training: &t.st}
}

func (t *training) paused() bool  { return t.st.Control.Paused || t.st.Parent.Paused }
func (t *training) stopped() bool { return t.st.Control.Stop || t.st.Parent.Stop }

func (t *training) change(ctx workflow.Context, update string, tokens int64) payload.Control {
	apply(&t.st.Control, update, tokens)
	t.show(ctx)
	return t.st.Control
}

func (t *training) refusal(update string, _ int64) error {
	switch {
	case update == UpdateExtend:
		return errors.New("cannot extend a training, because its learning rate schedule ends at its last " +
			"step: start a new training from its result")
	case update == UpdateResume && !t.st.Control.Paused && t.st.Parent.Paused:
		return errors.New("the run that this training belongs to is paused: resume that run")
	case update == UpdateStop && t.phase == payload.PhasePrepare:
		return errors.New("cannot stop: nothing is trained yet; cancel the training instead")
	}
	return commonRefusal(update, "training", t.status())
}
