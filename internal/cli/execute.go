package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"time"

	"github.com/paretopress/paretopress/internal/devserver"
	"github.com/paretopress/paretopress/internal/devserver/lease"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// jobSteps are the steps of execute that differ between runs and trainings.
type jobSteps struct {
	write func() error                        // writes the job's file into its folder
	start func(b *backend) error              // starts the workflow or attaches to it
	print func(*backend, time.Duration) error // prints the result
}

// order says which job execute carries out, and how.
type order struct {
	kind    jobKind
	at      jobLocation
	workers int // evaluations at once, if this process runs the server
	ports   ports
	resume  bool
	quick   bool   // it stops at its first file
	detach  bool   // it is handed to a server that stays, and not followed
	again   string // how to go on after a failure, if not by --resume
}

// ports are those of an embedded server and its UI; 0 is any free one.
type ports struct{ server, ui int }

// execute writes a job into its folder, starts its workflow or attaches to it, follows it to the
// end and prints the result.
func (s *session) execute(ctx context.Context, o order, do jobSteps) error {
	k, p, workers := o.kind, o.at, o.workers
	if err := s.team.check(); err != nil {
		return err
	}
	if p.exists {
		if err := s.useJobServer(p.folder); err != nil {
			return err
		}
	}
	defer s.join(p.id)()
	b, err := s.backendFor(ctx, o)
	s.first = ""
	if err != nil {
		return err
	}
	defer func() { b.close(s) }()
	folder, running, err := b.running(ctx, p.id)
	if err != nil {
		return err
	}
	if running && payload.Hosted(folder) && !p.exists {
		return fault.Usage("this job was handed to the workers and is at work; follow it with: paretopress jobs watch %s%s", p.id, s.serverFlags())
	}
	if (running || folder != "" && interrupted(folder)) && folder != p.folder {
		if _, err := os.Stat(folder); !errors.Is(err, fs.ErrNotExist) {
			return fault.Usage("this job was started in %s; continue it with: paretopress %s --resume --out %s", folder, k.command, jobs.ShellWord(folder))
		}
		if err := workflows.Halt(ctx, b.client, p.id, "its folder is gone"); err != nil {
			return err
		}
		running = false
	}
	// The same command tries a job again that has failed for good: its cause may have been mended.
	if p.exists && !o.resume && !running && !failedForGood(p.folder) {
		if why := whyFailed(p.folder); why != "" {
			return fault.Usage("%s holds a %s of this job that has failed: %s; add --resume to try it again", p.folder, k.name, why)
		}
		return fault.Usage("%s holds an unfinished %s of this job; add --resume to continue it", p.folder, k.name)
	}
	if err := s.registerRun(p.id, p.folder); err != nil {
		return err
	}
	if !p.exists {
		if err := makeFolder(p, do.write); err != nil {
			return err
		}
	}
	if err := do.start(b); err != nil {
		if ctx.Err() != nil { // it may have been started
			return s.leave(b, k, p, o.quick)
		}
		return err
	}
	state := "" // of the job if this process dies
	if !b.stays() {
		state = stateKilled
	}
	if err := markStopped(p.folder, state); err != nil {
		return err
	}
	if o.detach {
		return s.printDetached(ctx, b, p.id, p.folder, nil)
	}
	began := time.Now()
	s.say("%-7s %s", k.name, p.id)
	s.say("folder  %s", p.folder)
	if url := b.runURL(p.id); url != "" {
		s.say("watch   %s", url)
	}
	if !s.external() {
		for _, other := range b.others(ctx, p.id) {
			s.say("also    %s runs on this server, and both take longer; to end it: paretopress jobs cancel %s%s", other, other, s.dataFlag())
		}
	}
	if !b.embedded() {
		s.warnWithoutWorkers(ctx, b, false)
	}
	for renewals := 0; ; renewals++ {
		err = s.follow(ctx, b, p.id, func(ctx context.Context) (*backend, error) { return s.succeed(ctx, b, workers) })
		if !errors.Is(err, errEmptied) && !workflows.Lost(err) || renewals == maxRenewals {
			break
		}
		s.say("the store was emptied: the job goes on from its folder")
		if err = s.goOn(ctx, b, p.id, workers, do.start); err != nil {
			break
		}
	}
	if ctx.Err() != nil {
		return s.leave(b, k, p, o.quick)
	}
	switch {
	case errors.Is(err, errOutOfSight):
		return fmt.Errorf("%s %s: %w", k.name, p.id, err)
	case err == nil:
		err = markStopped(p.folder, "")
	case interrupted(p.folder):
		err = errors.New("it was interrupted in another terminal")
	case errors.Is(err, errCancelled):
		err = errors.Join(err, markStopped(p.folder, stateCancelled))
	case !errors.Is(err, errNoServer): // which may have it still
		err = errors.Join(err, markFailed(p.folder, err))
	}
	if b.embedded() {
		for _, other := range b.others(ctx, p.id) {
			s.say("also    %s stops with this command, unless another one follows it; go on with: %s", other, s.resumeCommand(other))
		}
	}
	if err != nil && !workflows.Resumable(err) {
		return fmt.Errorf("%s %s: %w", k.name, p.id, err)
	}
	if err != nil {
		how := fmt.Sprintf("resume with: paretopress %s --resume --out %s%s", k.command, jobs.ShellWord(p.folder), again(o.quick))
		return fmt.Errorf("%s %s: %w; %s", k.name, p.id, err, cmp.Or(o.again, how))
	}
	return do.print(b, time.Since(began))
}

// goOn starts a job anew whose store was emptied.
func (s *session) goOn(ctx context.Context, b *backend, id string, workers int, start func(*backend) error) error {
	if err := workflows.Halt(ctx, b.client, id, "its store was emptied"); err != nil {
		return err
	}
	if err := s.reopenStore(ctx, b); err != nil {
		return err
	}
	if b.embedded() {
		if err := s.startWorkers(b, workers, runtime.GOMAXPROCS(0)); err != nil {
			return err
		}
	}
	return start(b)
}

// maxRenewals is how often a job goes on by itself after its store was emptied. A rule of a bucket
// may remove objects one by one.
const maxRenewals = 20

// again returns the flag with which a job that stops at its first file is resumed.
func again(quick bool) string {
	if quick {
		return " --quick"
	}
	return ""
}

// leave ends a command that the user has interrupted: its job goes on if the server does, and is
// stopped otherwise.
func (s *session) leave(b *backend, k jobKind, p jobLocation, quick bool) error {
	if b.stays() && s.remote != nil {
		s.say("\nthe other machines finish what they have begun; a worker that stays takes a run over after some minutes, and this machine goes on with: paretopress %s --resume --out %s%s%s", k.command, jobs.ShellWord(p.folder), again(quick), s.serverFlags())
		return errInterrupted
	}
	if b.stays() {
		s.say("\nthe job continues; watch it with: paretopress jobs watch %s%s", p.id, s.serverFlags())
		return errInterrupted
	}
	s.say("\nstopping; resume with: paretopress %s --resume --out %s%s%s", k.command, jobs.ShellWord(p.folder), again(quick), s.dataFlag())
	if err := s.interrupt(b, p); err != nil {
		s.say("paretopress: %v", err)
	}
	return errInterrupted
}

// backendFor returns the server for a job: one that is running already, or the embedded one with
// workers. It waits for a server that another process is just starting or stopping.
func (s *session) backendFor(ctx context.Context, o order) (*backend, error) {
	if o.detach {
		return s.stayingServer(ctx)
	}
	b, err := s.reach(ctx, devserver.Options{Port: o.ports.server, UIPort: o.ports.ui}, o.workers, serverPatience)
	if err == nil && b.embedded() {
		s.say("started the Temporal server on %s", s.data)
	}
	return b, err
}

// reach connects to the server that is running, or starts the embedded one with workers. While
// another process is starting or stopping a server, it waits for the given time.
func (s *session) reach(ctx context.Context, o devserver.Options, workers int, patience time.Duration) (*backend, error) {
	o.Embedded = true
	for began := time.Now(); ; time.Sleep(pollInterval) {
		b, err := s.connect(ctx)
		if !errors.Is(err, errNoServer) {
			return b, err
		}
		b, err = s.serve(ctx, o, workers, runtime.GOMAXPROCS(0))
		if !errors.Is(err, lease.ErrInUse) || time.Since(began) > patience || ctx.Err() != nil {
			return b, err
		}
	}
}

// serverPatience is how long to wait for a server that another process is starting or stopping.
const serverPatience = 30 * time.Second

// makeFolder makes the folder of a job with its id and, by write, its file.
func makeFolder(p jobLocation, write func() error) error {
	if err := os.MkdirAll(p.folder, 0o755); err != nil {
		return err
	}
	if err := jobs.WriteID(p.folder, p.id); err != nil {
		return err
	}
	return write()
}
