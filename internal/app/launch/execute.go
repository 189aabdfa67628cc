package launch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/devserver"
	"github.com/paretopress/paretopress/internal/app/devserver/lease"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Steps are the steps of execute that differ between runs and trainings.
type Steps struct {
	Write func() error // writes the job's file into its folder
	// Start starts the workflow or attaches to it. attributes says that the namespace has the
	// search attributes.
	Start func(b *Backend, attributes bool, t payload.Tuning) error
	Print func(*Backend, time.Duration) error // prints the result
}

// Order says which job execute carries out, and how.
type Order struct {
	Kind    catalog.Kind
	At      catalog.Location
	Workers int // evaluations at once, if this process runs the server
	Ports   Ports
	Resume  bool
	quick   bool   // it stops at its first file
	Detach  bool   // it is handed to a server that stays, and not followed
	Again   string // how to go on after a failure, if not by --resume

	KeepModels bool // the caller still needs the models that it has opened
}

// Ports are those of an embedded server and its UI; 0 is any free one.
type Ports struct{ Server, UI int }

// Execute writes a job into its folder, starts its workflow or attaches to it, follows it to the
// end and prints the result.
func (ln *Launcher) Execute(ctx context.Context, o Order, do Steps) error {
	k, p, workers := o.Kind, o.At, o.Workers
	ln.Catalog.Current = p
	if err := cmp.Or(ln.OpenStore(ctx, p.Folder), ln.Team.check()); err != nil {
		return err
	}
	if p.Exists {
		if err := ln.UseJobServer(p.Folder); err != nil {
			return err
		}
	}
	given := ln.Resolver.Threads
	defer func() { ln.Resolver.Threads = given }() // publish goes on with other jobs
	if o.Resume || catalog.FailedForGood(p.Folder) {
		ln.Resolver.RecallThreads(p.Folder)
	}
	defer ln.join(p.ID)()
	b, err := ln.backendFor(ctx, o)
	ln.first = ""
	if err != nil {
		return err
	}
	defer b.Close()
	folder, running, err := b.Running(ctx, p.ID)
	if err != nil {
		return err
	}
	if running && payload.Hosted(folder) && !p.Exists {
		return fault.Usage("this job was submitted to the workers and is still running; follow it with: paretopress jobs watch %s%s", p.ID, ln.ServerFlags())
	}
	if (running || folder != "" && catalog.Interrupted(folder)) && folder != p.Folder {
		if _, err := os.Stat(folder); !errors.Is(err, fs.ErrNotExist) {
			return fault.Usage("this job was started in %s; continue it with: %s", folder, k.ResumeCommand(folder))
		}
		if err := workflows.Halt(ctx, b.Client, p.ID, "its folder is gone"); err != nil {
			return err
		}
		running = false
	}
	// The same command tries a job again that has failed for good: its cause may have been mended.
	if p.Exists && !o.Resume && !running && !catalog.FailedForGood(p.Folder) {
		if why := catalog.WhyFailed(p.Folder); why != "" {
			return fault.Usage("%s holds a %s of this job that has failed: %s; add --resume to try it again", p.Folder, k.Name, why)
		}
		return fault.Usage("%s holds an unfinished %s of this job; add --resume to continue it", p.Folder, k.Name)
	}
	release, err := ln.Catalog.Enter(ctx, k, p, false, do.Write)
	if err != nil {
		return err
	}
	defer release()
	if err := resolve.SaveThreads(p.Folder, given); err != nil {
		return err
	}
	if p.Exists && catalog.StopReason(p.Folder) != "" {
		ln.Say("note    continuing the %s from its saved progress", k.Name)
	}
	if err := ln.start(ctx, b, p, do); err != nil {
		if ctx.Err() != nil { // it may have been started
			return ln.leave(b, k, p, o.quick)
		}
		return err
	}
	state := "" // of the job if this process dies
	if !b.stays() {
		state = catalog.StateKilled
	}
	if err := catalog.MarkStopped(p.Folder, state); err != nil {
		return err
	}
	if o.Detach {
		return ln.printDetached(ctx, b, p.ID, p.Folder, nil)
	}
	began := time.Now()
	ln.Say("%-7s %s", k.Name, p.ID)
	ln.Say("folder  %s", p.Folder)
	if running && b.other.Embedded {
		ln.Say("note    process %d is already running this job, and Ctrl-C here interrupts it there too; "+
			"to only watch it, use paretopress jobs watch", b.other.PID)
	}
	if url := b.RunURL(p.ID); url != "" {
		ln.Say("watch   %s", url)
	}
	if !ln.Elsewhere() {
		for _, other := range b.others(ctx, p.ID) {
			ln.Say("also    %s is running on this server too, which slows both jobs; to cancel it: paretopress jobs cancel %s%s", other, other, ln.Catalog.DataFlag())
		}
	}
	if !b.Embedded() {
		ln.warnWithoutWorkers(ctx, b, false)
	}
	for renewals := 0; ; renewals++ {
		err = ln.Follow(ctx, b, p.ID, func(ctx context.Context) (*Backend, error) { return ln.succeed(ctx, b, workers) })
		if !errors.Is(err, ErrEmptied) && !workflows.Lost(err) || renewals == maxRenewals {
			break
		}
		ln.Say("the store was emptied: the job continues from its directory")
		if err = ln.goOn(ctx, b, o, do); err != nil {
			break
		}
	}
	if ctx.Err() != nil {
		return ln.leave(b, k, p, o.quick)
	}
	switch {
	case errors.Is(err, errOutOfSight):
		return fmt.Errorf("%s %s: %w", k.Name, p.ID, err)
	case err == nil:
		err = catalog.MarkStopped(p.Folder, "")
	case catalog.Interrupted(p.Folder):
		err = errors.New("it was interrupted in another terminal")
	case errors.Is(err, errCancelled):
		err = errors.Join(err, catalog.MarkStopped(p.Folder, catalog.StateCancelled))
	case !errors.Is(err, ErrNoServer): // which may have it still
		err = errors.Join(err, catalog.MarkFailed(p.Folder, err))
	}
	if b.Embedded() {
		for _, other := range b.others(ctx, p.ID) {
			ln.Say("also    %s uses this server, which stops now; unless its own command is still running, continue it with: %s", other, ln.ResumeCommand(other))
		}
	}
	if err != nil && !workflows.Resumable(err) && len(ln.Resolver.Commands) == 0 { // a command can be mended
		return fmt.Errorf("%s %s: %w", k.Name, p.ID, err)
	}
	if err != nil {
		how := fmt.Sprintf("resume with: %s%s", k.ResumeCommand(p.Folder), ln.again(o.quick)+ln.ServerFlags())
		return fmt.Errorf("%s %s: %w; %s", k.Name, p.ID, err, cmp.Or(o.Again, how))
	}
	return do.Print(b, time.Since(began))
}

// start notes in a job's folder where the job runs, starts the worker that the folder needs if
// there is a store, and starts the job.
func (ln *Launcher) start(ctx context.Context, b *Backend, at catalog.Location, do Steps) error {
	attributes, t := ln.attributes(ctx, b), ln.Tuning()
	if err := ln.recordPlace(ctx, b, at); err != nil {
		return err
	}
	if ln.Remote != nil {
		if err := ln.keepStore(at.Folder); err != nil {
			return err
		}
		home, err := ln.homeID()
		if err == nil {
			err = ln.startHome(b)
		}
		if err != nil {
			return err
		}
		t.Queues = payload.Queues{Home: workflows.HomeQueue(home), Pool: workflows.PoolQueue(ln.Remote.Store.ID())}
	}
	return do.Start(b, attributes, t)
}

// goOn starts a job anew whose store was emptied.
func (ln *Launcher) goOn(ctx context.Context, b *Backend, o Order, do Steps) error {
	if err := workflows.Halt(ctx, b.Client, o.At.ID, "its store was emptied"); err != nil {
		return err
	}
	if err := ln.reopenStore(ctx, b); err != nil {
		return err
	}
	if b.Embedded() {
		if err := ln.startWorkers(b, o.Workers); err != nil {
			return err
		}
	}
	return ln.start(ctx, b, o.At, do)
}

// maxRenewals is how often a job goes on by itself after its store was emptied. A rule of a bucket
// may remove objects one by one.
const maxRenewals = 20

// again returns the flags with which a job is resumed as it was run.
func (ln *Launcher) again(quick bool) string {
	if quick {
		return " --quick" + ln.Resolver.LimitFlags()
	}
	return ln.Resolver.LimitFlags()
}

// leave ends a command that the user has interrupted: its job goes on if the server does, and is
// stopped otherwise.
func (ln *Launcher) leave(b *Backend, k catalog.Kind, p catalog.Location, quick bool) error {
	resume := k.ResumeCommand(p.Folder)
	switch {
	case !b.stays():
		ln.Say("\njob %s is stopping; resume with: %s", p.ID, resume+ln.again(quick)+ln.Catalog.DataFlag())
		if err := ln.interrupt(b, p); err != nil {
			ln.Say("paretopress: %v", err)
		}
	case len(ln.Resolver.Commands) > 0:
		ln.Say("\njob %s is waiting, because no other process runs its --fitness-command; resume with: %s", p.ID, resume+ln.ServerFlags())
	case ln.Remote != nil:
		ln.Say("\nthe other machines finish their current tasks, and a running worker takes over job %s after a "+
			"few minutes; to continue on this machine instead: %s", p.ID, resume+ln.again(quick)+ln.ServerFlags())
	default:
		ln.Say("\nthe job continues; watch it with: paretopress jobs watch %s%s", p.ID, ln.ServerFlags())
	}
	return ui.ErrInterrupted
}

// backendFor returns the server for a job: one that is running already, or the embedded one with
// workers. It waits for a server that another process is just starting or stopping.
func (ln *Launcher) backendFor(ctx context.Context, o Order) (*Backend, error) {
	if o.Detach {
		return ln.stayingServer(ctx)
	}
	b, err := ln.reach(ctx, devserver.Options{Port: o.Ports.Server, UIPort: o.Ports.UI}, o.Workers, ServerPatience)
	if err == nil && b.Embedded() {
		ln.Say("started the Temporal server on %s", ln.Catalog.Data)
	}
	return b, err
}

// reach connects to the server that is running, or starts the embedded one with workers. While
// another process is starting or stopping a server, it waits for the given time.
func (ln *Launcher) reach(ctx context.Context, o devserver.Options, workers int, patience time.Duration) (*Backend, error) {
	o.Embedded = true
	for began := time.Now(); ; time.Sleep(pollInterval) {
		b, err := ln.Connect(ctx)
		if err == nil && len(ln.Resolver.Commands) > 0 { // which no other process may run
			if err := ln.startWorkers(b, workers); err != nil {
				b.Close()
				return nil, err
			}
		}
		if !errors.Is(err, ErrNoServer) {
			return b, err
		}
		b, err = ln.serve(ctx, o, workers)
		if !errors.Is(err, lease.ErrInUse) || time.Since(began) > patience || ctx.Err() != nil {
			return b, err
		}
	}
}

// ServerPatience is how long to wait for a server that another process is starting or stopping.
const ServerPatience = 30 * time.Second
