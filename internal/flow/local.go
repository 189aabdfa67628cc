package flow

import (
	"context"
	"sync"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/paretopress/paretopress/workflows/payload"
)

// Host takes the place of the server and the workers for a workflow in this process.
type Host struct {
	Slots    int // the number of activities that may run at once, at least 1
	Do       func(ctx context.Context, activity string, in any) (out any, err error)
	Warn     func(message string, err error)
	Searched func(payload.Progress) // receives the progress of the search after each step
}

// process schedules the coroutines of a workflow. Each is a goroutine that holds mu except while it
// waits, so workflow code needs no locks of its own.
type process struct {
	Host
	mu         sync.Mutex
	changed    sync.Cond
	coroutines sync.WaitGroup

	// Coroutines and activities start in order, because neighboring batches share cached work.
	created, started int // coroutines
	queued, finished int // activities
}

// Context is the [workflow.Context] of a workflow in this process.
type Context struct {
	context.Context
	*process
}

type localKey struct{}

// Local returns the in-process context behind ctx, or nil if the workflow runs on Temporal.
func Local(ctx workflow.Context) *Context {
	c, _ := ctx.Value(localKey{}).(*Context)
	return c
}

// Run runs a workflow in this process. It returns when all of its coroutines have ended.
func Run[I, O any](ctx context.Context, h Host, f func(workflow.Context, I) (O, error), in I) (O, error) {
	p := &process{Host: h}
	p.changed.L = &p.mu
	defer p.coroutines.Wait()
	root, cancel := p.derive(ctx)
	defer cancel()
	p.mu.Lock()
	defer p.yield()
	return f(root, in)
}

// Done returns nil, because only Temporal can make its channels. Use [Await] instead.
func (c *Context) Done() workflow.Channel { return nil }

// Err returns [workflow.ErrCanceled] once the context has ended.
func (c *Context) Err() error {
	if c.Context.Err() != nil {
		return workflow.ErrCanceled
	}
	return nil
}

// Value implements [workflow.Context].
func (c *Context) Value(key any) any {
	if key == (localKey{}) {
		return c
	}
	return nil
}

// Execute runs an activity once a slot is free. It waits for its end even if c is canceled.
func (c *Context) Execute(activity string, in any) (out any, err error) {
	place := c.queued
	c.queued++
	c.wait(func() bool { return place < c.finished+c.Slots })
	c.yield()
	defer func() {
		c.mu.Lock()
		c.finished++
	}()
	if c.Err() != nil {
		return nil, c.Err()
	}
	out, err = c.Do(c.Context, activity, in)
	if err != nil && c.Err() != nil {
		return nil, c.Err()
	}
	return out, err
}

func (c *Context) await(condition func() bool, timeout time.Duration) error {
	limited := c.Context
	if timeout > 0 {
		var cancel func()
		limited, cancel = context.WithTimeout(limited, timeout)
		defer cancel()
	}
	stop := context.AfterFunc(limited, func() {
		c.mu.Lock()
		c.yield()
	})
	defer stop()
	c.wait(func() bool { return condition() || limited.Err() != nil })
	return c.Err()
}

func (p *process) derive(parent context.Context) (*Context, func()) {
	ctx, cancel := context.WithCancel(parent)
	return &Context{ctx, p}, cancel
}

func (p *process) start(f func()) {
	place := p.created
	p.created++
	p.coroutines.Go(func() {
		p.mu.Lock()
		defer p.yield()
		p.wait(func() bool { return p.started == place })
		p.started++
		f()
	})
}

// yield lets the other coroutines run, and has those that wait test their conditions again.
func (p *process) yield() {
	p.changed.Broadcast()
	p.mu.Unlock()
}

// wait lets the other coroutines run until a condition holds.
func (p *process) wait(condition func() bool) {
	p.changed.Broadcast()
	for !condition() {
		p.changed.Wait()
	}
}
