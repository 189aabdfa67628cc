package workflows

import (
	"errors"
	"fmt"

	"go.temporal.io/sdk/workflow"

	"github.com/paretopress/paretopress/workflows/payload"
)

func (t *training) paused() bool  { return t.st.Control.Paused || t.st.Parent.Paused }
func (t *training) stopped() bool { return t.st.Control.Stop || t.st.Parent.Stop }

// handle sets up the query and the updates of a training and listens to the run that it belongs to.
func (t *training) handle(ctx workflow.Context) error {
	if err := workflow.SetQueryHandler(ctx, QueryStatus, func() (payload.Status, error) { return t.status(), nil }); err != nil {
		return err
	}
	for _, u := range []struct {
		name, what string
		check      func() error
		apply      func(*payload.Control)
	}{
		{UpdatePause, "pause the training and free its worker", t.mayPause, func(c *payload.Control) { c.Paused = true }},
		{UpdateResume, "continue after a pause", t.mayResume, func(c *payload.Control) { c.Paused = false }},
		{UpdateStop, "finish now with the weights trained so far", t.mayStop, func(c *payload.Control) { c.Stop, c.Paused = true, false }},
	} {
		err := workflow.SetUpdateHandlerWithOptions(ctx, u.name, func(ctx workflow.Context) (payload.Control, error) {
			u.apply(&t.st.Control)
			t.st.Control.Seq++
			t.show(ctx)
			return t.st.Control, nil
		}, workflow.UpdateHandlerOptions{Description: u.what, Validator: u.check})
		if err != nil {
			return err
		}
	}
	err := workflow.SetUpdateHandlerWithOptions(ctx, UpdateExtend, func(workflow.Context, payload.ExtendInput) (payload.Control, error) { return t.st.Control, nil },
		workflow.UpdateHandlerOptions{Validator: func(payload.ExtendInput) error {
			return errors.New("cannot extend a training, because its learning rate schedule ends at its last " +
				"step: start a new training from its result")
		}})
	if err != nil {
		return err
	}
	t.drain = obey(ctx, &t.st.Parent, t.show)
	return nil
}

// over returns an error if the training can no longer change.
func (t *training) over(what string) error {
	switch {
	case t.phase == payload.PhaseFinish || t.phase == payload.PhaseDone:
		return fmt.Errorf("cannot %s: the training is finishing", what)
	case t.stopped():
		return fmt.Errorf("cannot %s: the training is stopping", what)
	}
	return nil
}

func (t *training) mayPause() error {
	if t.paused() {
		return errors.New("already paused")
	}
	return t.over("pause")
}

func (t *training) mayResume() error {
	switch {
	case t.st.Control.Paused:
		return nil
	case t.st.Parent.Paused:
		return errors.New("the run that this training belongs to is paused: resume that run")
	}
	return errors.New("not paused")
}

func (t *training) mayStop() error {
	if t.phase == payload.PhasePrepare {
		return errors.New("cannot stop: nothing is trained yet; cancel the training instead")
	}
	return t.over("stop")
}
