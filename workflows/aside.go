package workflows

import (
	"errors"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"
)

// longestAside is the longest pause before an activity is sent again that sick machines have given
// back.
const longestAside = 2 * time.Minute

// steppedAside reports whether an error comes from [SteppedAside].
func steppedAside(err error) bool {
	app, ok := errors.AsType[*temporal.ApplicationError](err)
	return ok && app.Type() == ErrStopped && app.NonRetryable()
}

type asideKey struct{}

// withAside returns ctx with a place for [payload.Status.Aside].
func withAside(ctx workflow.Context, note *string) workflow.Context {
	return workflow.WithValue(ctx, asideKey{}, note)
}

// noteAside notes how the last activity of ctx has ended.
func noteAside(ctx workflow.Context, err error) {
	if note, ok := ctx.Value(asideKey{}).(*string); ok {
		if *note = ""; steppedAside(err) {
			*note = Cause(err).Error()
		}
	}
}
