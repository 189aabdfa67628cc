package launch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"
	"go.temporal.io/sdk/temporal"

	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

const (
	pollInterval = 500 * time.Millisecond
	// Each question costs the server about 10 ms of CPU time. Once a job has been followed for
	// slowPollAfter, it is asked only every slowPollInterval.
	slowPollAfter    = time.Minute
	slowPollInterval = 2 * time.Second
	// statusTimeout limits a question about a job, so that one that no worker answers does not keep
	// follow from what has happened meanwhile.
	statusTimeout = 10 * time.Second
)

// pause waits for [pollInterval], and reports whether ctx has lasted so long.
func pause(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(pollInterval):
		return true
	}
}

// errOutOfSight means that a job goes on without this command.
var errOutOfSight = errors.New("the job continues, but its progress cannot be read")

// Follow shows the progress of a job until it ends, and returns the error that ended it. The end of
// the server, or a connection that fails, does not end a job: follow waits for the server to come
// back. If the server was embedded in another command, which has ended, again returns the one that
// takes its place. It returns ErrEmptied if the job waits because somebody has emptied its store.
func (ln *Launcher) Follow(ctx context.Context, b *Backend, id string, again func(context.Context) (*Backend, error)) error {
	p := ln.NewProgress()
	defer p.Close()
	ended, forget := b.await(ctx, id)
	defer func() { forget() }()
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	slowDown := time.After(slowPollAfter)
	silence := silence{since: time.Now()}
	waiting := false
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case err := <-ended:
			if ctx.Err() != nil {
				return ctx.Err()
			}
			refused := errors.As(err, new(*serviceerror.FailedPrecondition)) // as for a history that cannot be decrypted
			if cause := b.unreadable.cause(); cause != nil && refused {
				return fmt.Errorf("%w: %w", errOutOfSight, cause)
			}
			if err == nil {
				if status, err := b.Status(ctx, id); err == nil {
					p.Show(status)
				}
				p.FinishAll()
			}
			return runError(err)
		case <-slowDown:
			tick.Reset(slowPollInterval)
		case <-tick.C:
		}
		if ln.moved(b) {
			forget()
			next, err := again(ctx)
			if ctx.Err() != nil {
				if err == nil { // the job is interrupted on the server that has it now
					b.replace(next)
				}
				return ctx.Err()
			}
			if err != nil {
				return err
			}
			b.replace(next)
			if b.Embedded() {
				p.Say("the command that ran the server has ended; this command now runs the server, at %s", b.Address)
			}
			ended, forget = b.await(ctx, id)
			silence.since = time.Now()
		}
		status, err := b.Status(ctx, id)
		if err == nil {
			silence.since = time.Now()
		}
		if why := ln.trouble(ctx, b, &silence); why != "" {
			p.Say("%s", why)
		}
		if err != nil {
			continue
		}
		was := waiting
		if waiting = status.Waiting(time.Now()); waiting && !was {
			p.Behind = ""
			if ids := slices.DeleteFunc(b.others(ctx, id), func(other string) bool { return !b.busy(ctx, other) }); len(ids) > 0 {
				p.Behind = ", behind " + strings.Join(ids, ", ")
			}
		}
		if p.Home = ""; b.workers == nil { // otherwise this command does the steps that need the folder
			p.Home = catalog.HomeNote(status)
		}
		p.Show(status)
		if waiting && ln.emptied(ctx, b) {
			return ErrEmptied
		}
	}
}

// await returns a channel that receives the error that ends a job, or nil, and a function that
// gives up waiting.
func (b *Backend) await(ctx context.Context, id string) (ended <-chan error, forget func()) {
	ctx, forget = context.WithCancel(ctx)
	c, result := b.Client, make(chan error, 1)
	go func() { result <- workflows.Await(ctx, c, id) }()
	return result, forget
}

// Status returns the status of a job.
func (b *Backend) Status(ctx context.Context, id string) (payload.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	return workflows.GetStatus(ctx, b.Client, id)
}

// busy reports whether workers are busy with a job.
func (b *Backend) busy(ctx context.Context, id string) bool {
	st, err := b.Status(ctx, id)
	return err == nil && slices.ContainsFunc(st.Pending, func(a payload.Pending) bool { return a.Running })
}

// errCancelled is the error of a job that somebody has cancelled.
var errCancelled = errors.New("the run was cancelled")

// runError turns the error of a workflow into one for the user.
func runError(err error) error {
	switch {
	case errors.As(err, new(*temporal.CanceledError)):
		return errCancelled
	case errors.As(err, new(*temporal.TerminatedError)):
		return errors.New("the run was terminated in Temporal")
	}
	return workflows.Cause(err)
}

// Running reports whether the workflow with this id is running, and in which folder.
func (b *Backend) Running(ctx context.Context, id string) (folder string, ok bool, err error) {
	folder, status, err := b.Execution(ctx, id)
	return folder, status == enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING, err
}

// errOtherKey is for a job whose data cannot be decrypted here.
var errOtherKey = errors.New("encrypted with another key")

// Execution returns the status that the server has of the workflow with this id, none if it does
// not know it, and its folder.
func (b *Backend) Execution(ctx context.Context, id string) (folder string, status enumspb.WorkflowExecutionStatus, err error) {
	d, err := b.Client.DescribeWorkflowExecution(ctx, id, "")
	if errors.As(err, new(*serviceerror.NotFound)) {
		return "", status, nil
	}
	if err != nil {
		return "", status, err
	}
	info := d.GetWorkflowExecutionInfo()
	if memo := info.GetMemo().GetFields()["folder"]; memo != nil {
		if err := b.payloads.FromPayload(memo, &folder); err != nil {
			return "", status, fmt.Errorf("job %s is %w: %w", id, errOtherKey, err)
		}
	}
	return folder, info.GetStatus(), nil
}

// others returns the ids of the other jobs that run, or none if the server does not say.
func (b *Backend) others(ctx context.Context, id string) []string {
	ids, err := workflows.Running(ctx, b.Client, b.Namespace)
	if err != nil { // only a help
		return nil
	}
	return slices.DeleteFunc(ids, func(other string) bool { return related(other, id) })
}

// related reports whether two ids name one job, or a job and a part of it.
func related(a, b string) bool { return strings.HasPrefix(a, b) || strings.HasPrefix(b, a) }

// workerPatience is how long a server that has just started is given to get a worker.
const workerPatience = 3 * time.Second

// warnWithoutWorkers prints a warning if there is no worker to carry out the run. A hosted one
// needs a home among them.
func (ln *Launcher) warnWithoutWorkers(ctx context.Context, b *Backend, hosted bool) {
	queue, key := workflows.EvalQueue, ln.Tuning().Key
	if hosted {
		queue = workflows.HostQueue(ln.Remote.Store.ID())
	} else if ln.Remote != nil {
		queue = workflows.PoolQueue(ln.Remote.Store.ID())
	}
	queue = workflows.Keyed(queue, key)
	ok, err := workflows.PolledQueue(ctx, b.Client, b.Namespace, queue)
	for began := time.Now(); err == nil && !ok && ctx.Err() == nil && time.Since(began) < workerPatience; ok, err = workflows.PolledQueue(ctx, b.Client, b.Namespace, queue) {
		time.Sleep(pollInterval)
	}
	if err == nil && !ok {
		ln.Say("no worker for jobs %s is connected to %s yet; start one with: paretopress worker%s%s", ln.whichJobs()+keyText(key), b.Address, ln.ServerFlags(), ln.StoreFlags())
	}
}
