// Package flow lets the same workflow code run on Temporal and in the calling process.
//
// Its functions behave like those of the same names in Temporal's package workflow, and call them
// unless the context comes from [Run]. Whatever else needs a server, such as queries, signals and
// retries, must be skipped where [Local] is not nil.
package flow

import (
	"context"
	"time"

	"go.temporal.io/sdk/workflow"
)

// Go starts a coroutine. Only one coroutine runs at a time, until it waits.
func Go(ctx workflow.Context, f func(workflow.Context)) {
	if c := Local(ctx); c != nil {
		c.start(func() { f(ctx) })
		return
	}
	workflow.Go(ctx, f)
}

// Await waits until a condition holds. It fails if ctx is canceled first.
func Await(ctx workflow.Context, condition func() bool) error {
	if c := Local(ctx); c != nil {
		return c.await(condition, 0)
	}
	return workflow.Await(ctx, condition)
}

// AwaitWithTimeout is like [Await], but returns false after a timeout, unless that is 0.
func AwaitWithTimeout(ctx workflow.Context, timeout time.Duration, condition func() bool) (bool, error) {
	if c := Local(ctx); c != nil {
		err := c.await(condition, timeout)
		return condition(), err
	}
	if timeout == 0 {
		return true, workflow.Await(ctx, condition)
	}
	return workflow.AwaitWithTimeout(ctx, timeout, condition)
}

// Sleep waits for some time. It fails if ctx is canceled first.
func Sleep(ctx workflow.Context, d time.Duration) error {
	if c := Local(ctx); c != nil {
		return c.await(func() bool { return d <= 0 }, d)
	}
	return workflow.Sleep(ctx, d)
}

// Now returns the workflow's time.
func Now(ctx workflow.Context) time.Time {
	if Local(ctx) != nil {
		return time.Now() //workflowcheck:ignore
	}
	return workflow.Now(ctx)
}

// WithCancel returns a context that ends with ctx, or when the returned function is called.
func WithCancel(ctx workflow.Context) (workflow.Context, func()) {
	if c := Local(ctx); c != nil {
		return c.derive(c.Context)
	}
	return workflow.WithCancel(ctx)
}

// NewDisconnectedContext is like [WithCancel], but its context outlives ctx.
func NewDisconnectedContext(ctx workflow.Context) (workflow.Context, func()) {
	if c := Local(ctx); c != nil {
		return c.derive(context.WithoutCancel(c.Context))
	}
	return workflow.NewDisconnectedContext(ctx)
}

// HasChange reports whether a change to the code applies. It does not when a history from before
// the change is replayed.
func HasChange(ctx workflow.Context, name string) bool {
	return Local(ctx) != nil || workflow.GetVersion(ctx, name, workflow.DefaultVersion, 1) == 1
}

// Warn reports an error that the workflow survives.
func Warn(ctx workflow.Context, message string, err error) {
	if c := Local(ctx); c != nil {
		c.Warn(message, err)
		return
	}
	workflow.GetLogger(ctx).Warn(message, "error", err)
}
