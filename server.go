package paretopress

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"time"

	"go.temporal.io/api/serviceerror"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

const (
	pollInterval   = 500 * time.Millisecond // between two requests for a workflow's progress
	requestTimeout = 10 * time.Second       // of one request to the server
	warnInterval   = time.Minute            // between two warnings about a lost server
)

// serverCall is a call of [Compress] that runs as a workflow.
type serverCall struct {
	*ui.Console
	client   client.Client
	id       string // of the workflow
	options  evalworker.Options
	workers  map[string]*evalworker.Worker // by the queue that each one polls
	lostAt   time.Time                     // It is zero while the server answers.
	warnedAt time.Time
}

// onServer starts the workflow of a run or attaches to it, and works on it until it ends.
func onServer(ctx context.Context, rs *resolve.Resolver, p resolve.RunPlan, c client.Client, o evalworker.Options) (end payload.RunResult, err error) {
	s := &serverCall{Console: rs.Console, client: c, options: o, workers: map[string]*evalworker.Worker{}}
	defer func() {
		for _, w := range s.workers {
			err = errors.Join(err, w.Stop())
		}
	}()
	if err := s.start(ctx, p); err != nil {
		if resolve.MayPass(err) || errors.Is(err, context.DeadlineExceeded) {
			err = errNoServer(err.Error())
		}
		return end, ui.OrInterrupted(ctx, err)
	}
	end, err = s.follow(ctx)
	return end, s.explain(ctx, err)
}

// errNoServer takes its cause as text, so that a request's timeout is not mistaken for the caller's.
func errNoServer(cause string) error {
	return fault.Mark(ErrUnavailable,
		fmt.Errorf("the Temporal server does not answer (%s); repeat the call when it is back", cause))
}

// explain adds the outage to the error of a call whose context ended during one.
func (s *serverCall) explain(ctx context.Context, err error) error {
	if err == nil || ctx.Err() == nil || s.lostAt.IsZero() {
		return ui.OrInterrupted(ctx, err)
	}
	lost := errNoServer(fmt.Sprintf("for %v now", time.Since(s.lostAt).Round(time.Second)))
	return fmt.Errorf("%w: %w", ctx.Err(), lost)
}

// describe returns the running workflow with an id, or the zero value if there is none.
func (s *serverCall) describe(ctx context.Context, id string) (workflows.Job, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	job, err := workflows.Describe(ctx, s.client, id)
	if errors.As(err, new(*serviceerror.NotFound)) || !job.Ended.IsZero() {
		return workflows.Job{}, nil
	}
	return job, err
}

// start starts the run's workflow on a queue of its own, and a worker for that queue. Equal jobs
// have equal ids, so the workflow gets a longer id if the job is running in another directory.
func (s *serverCall) start(ctx context.Context, p resolve.RunPlan) error {
	in := p.Input()
	in.Tuning.Queue = workflows.JobQueue(p.Folder)
	longID := longWorkflowID(p.ID, p.Folder)
	earlier, err := s.describe(ctx, longID)
	if err != nil {
		return err
	}
	if err := s.workOn(in.Tuning.Queue); err != nil {
		return err
	}
	if earlier.ID == "" {
		if started, err := s.startIfFree(ctx, p, in); started || err != nil {
			s.id = p.ID
			return err
		}
	}
	s.Say("note    the same job was started in another directory, so this call's workflow is %s", longID)
	s.id, in.ID = longID, longID
	return p.Start(ctx, s.client, in)
}

// longWorkflowID returns the id of a run's workflow if another directory has taken the run's id.
func longWorkflowID(id, folder string) string {
	return id + "-" + path.Base(workflows.JobQueue(folder))
}

// startIfFree starts or joins the workflow, unless its id belongs to a run in another directory.
func (s *serverCall) startIfFree(ctx context.Context, p resolve.RunPlan, in payload.RunInput) (bool, error) {
	job, err := s.describe(ctx, in.ID)
	if err != nil || runsElsewhere(job, p.Folder) {
		return false, err
	}
	if err := p.Start(ctx, s.client, in); err != nil {
		return false, err
	}
	job, err = s.describe(ctx, in.ID) // Another call may have started it first.
	return !runsElsewhere(job, p.Folder), err
}

// runsElsewhere reports whether a workflow is known to use another run directory than folder.
func runsElsewhere(job workflows.Job, folder string) bool {
	if job.Run.Folder == "" {
		return false
	}
	theirs, errTheirs := os.Stat(job.Run.Folder)
	ours, errOurs := os.Stat(folder)
	return errTheirs != nil || errOurs != nil || !os.SameFile(theirs, ours)
}

// workOn starts a worker for a queue, unless the call has one. "" is the shared queue.
func (s *serverCall) workOn(queue string) error {
	if s.workers[queue] != nil {
		return nil
	}
	if queue == "" {
		s.Say("warning %s was submitted to the queue that all commands share, so this call may work on their jobs too", s.id)
	}
	s.workers[queue] = evalworker.NewForQueue(s.client, s.options, cmp.Or(queue, workflows.EvalQueue))
	return s.workers[queue].Start()
}

// follow reports the progress of the workflow until it ends.
func (s *serverCall) follow(ctx context.Context) (end payload.RunResult, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- workflows.Await(ctx, s.client, s.id) }()
	for tick := time.Tick(pollInterval); ; {
		select {
		case err := <-ended:
			if err == nil {
				err = s.client.GetWorkflow(ctx, s.id, "").Get(ctx, &end)
			}
			if temporal.IsCanceledError(err) {
				return end, fmt.Errorf("%s was cancelled on the server: %w", s.id, context.Canceled)
			}
			return end, workflows.Cause(err)
		case <-tick:
			if err := s.poll(ctx); err != nil {
				return end, err
			}
		}
	}
}

// poll asks the server about the workflow once.
func (s *serverCall) poll(ctx context.Context) error {
	job, err := s.describe(ctx, s.id)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil:
		s.reportOutage(err)
		return nil
	case !s.lostAt.IsZero():
		s.lostAt = time.Time{}
		s.Say("note    the Temporal server answers again")
	}
	if job.Run.Folder != "" { // A command may have started the workflow, on another queue.
		if err := s.workOn(job.Run.Tuning.Queue); err != nil {
			return err
		}
	}
	s.reportProgress(ctx)
	return nil
}

// reportOutage tells the caller of a failed request. The call keeps waiting, so that a job of many
// hours survives a restart of its server.
func (s *serverCall) reportOutage(cause error) {
	if s.lostAt.IsZero() {
		s.lostAt, s.warnedAt = time.Now(), time.Time{}
	}
	if time.Since(s.warnedAt) >= warnInterval {
		s.warnedAt = time.Now()
		s.Say("warning the Temporal server does not answer (%s); the job continues when it is back", ui.OneLine(cause))
	}
	s.Watch(StepDisconnected, payload.Progress{
		Done: int64(time.Since(s.lostAt).Seconds()), Unit: "seconds", Note: "the Temporal server does not answer",
	})
}

func (s *serverCall) reportProgress(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	status, _ := workflows.GetStatus(ctx, s.client, s.id) // The next poll notices an outage.
	if status.Paused {
		s.Watch(StepPaused, payload.Progress{})
	} else if status.Phase == payload.PhaseSearch && status.Search != nil {
		s.Watch(payload.PhaseSearch, status.Search.Progress(status.Budget))
	}
	for _, a := range status.Pending {
		if a.Running {
			s.Watch(a.Activity, a.Progress)
		}
	}
}
