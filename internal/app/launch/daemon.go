package launch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/internal/app/devserver"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/internal/store"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// ErrTerminated is the cause with which the program cancels its context for SIGTERM. A
// worker or a server that has stopped cleanly then ends with exit code 0, as service managers
// expect.
var ErrTerminated = fmt.Errorf("terminated: %w", context.Canceled)

// Daemon is the state of a command that stays: worker or server.
type Daemon struct {
	Metrics       string // address
	Format, Level string // of the log
	ComputeOnly   bool
	TakeOver      time.Duration
	Commands      []string // NAME=COMMAND, which jobs may ask for by the name

	workers atomic.Pointer[evalworker.Worker]
	answers atomic.Bool // the server did at the last look
	disk    diskUse

	// Of [Launcher.tend]: when it last looked at the server and at its jobs, since when the server
	// has been silent, and what has been said once.
	looked, listed, silent time.Time
	said                   map[string]bool
}

// Stay runs a command that stays, with its log and its pages.
func (ln *Launcher) Stay(ctx context.Context, d *Daemon, run func() error) error {
	var level slog.Level
	if level.UnmarshalText([]byte(d.Level)) != nil {
		return fault.BadSetting("log-level", "%q is not debug, info, warn or error", d.Level)
	}
	if err := ln.allow(d.Commands); err != nil {
		return fault.BadSetting("allow-command", "%w", err)
	}
	o := &slog.HandlerOptions{Level: level}
	handler, ok := map[string]slog.Handler{"text": slog.NewTextHandler(ln.Stderr, o), "json": slog.NewJSONHandler(ln.Stderr, o)}[d.Format]
	if !ok {
		return fault.BadSetting("log", "%q is neither text nor json", d.Format)
	}
	ln.Log, ln.daemon, d.said = slog.New(handler).With("machine", machine.Name()), d, map[string]bool{}
	stop, err := ln.serveMetrics(d)
	if err == nil {
		defer stop()
		err = run()
	}
	if errors.Is(err, fault.ErrUsage) && d.Format == "text" { // for whoever has typed the command
		ln.Log = nil
	}
	if ctx.Err() != nil && errors.Is(context.Cause(ctx), ErrTerminated) && (errors.Is(err, ui.ErrInterrupted) || ui.IsCanceled(err)) {
		ln.Log.Info("stopped")
		return nil
	}
	return err
}

// allow lets the workers of this process run commands for the jobs that name them.
func (ln *Launcher) allow(commands []string) (err error) {
	allowed := map[string]string{}
	for _, text := range commands {
		name, line, ok := strings.Cut(text, "=")
		if !ok || !jobs.CommandName.MatchString(name) || allowed[name] != "" {
			return fmt.Errorf("%q, want NAME=COMMAND with a new name of letters, digits, - and _", text)
		}
		if err := jobs.CheckWorkerCommand(line); err != nil {
			return err
		}
		if allowed[name], err = resolve.AbsoluteCommand(line); err != nil {
			return err
		}
	}
	ln.Resolver.Commands = allowed
	return nil
}

// service returns what the workers of b do for others.
func (ln *Launcher) service(b *Backend) evalworker.Service {
	service := evalworker.Service{Log: ln.Log}
	if !ln.daemon.ComputeOnly {
		base, server := ln.quiet(), *b // as they are now: the loop of the command changes both
		service.Intake = func(ctx context.Context, in payload.IntakeInput) (payload.RunInput, error) {
			return base.quiet().intake(ctx, &server, in)
		}
	}
	return service
}

// Times between two looks of a command that stays: at its server, and at the jobs there.
const (
	lookEvery = 5 * time.Second
	listEvery = 20 * time.Second
)

// tend logs when the server stops and begins to answer, and looks after the jobs that it has. It
// does nothing if it has just done so.
func (ln *Launcher) tend(ctx context.Context, b *Backend) {
	d := ln.daemon
	if time.Since(d.looked) < lookEvery {
		return
	}
	bounded, cancel := context.WithTimeout(ctx, lookEvery)
	_, err := b.Client.CheckHealth(bounded, nil)
	cancel()
	d.looked = time.Now()
	d.answers.Store(err == nil)
	switch {
	case ctx.Err() != nil:
		return
	case err != nil && d.silent.IsZero():
		d.silent = time.Now()
		ln.Log.Error("the server does not answer", "address", b.Address, "error", ui.OneLine(err))
	case err == nil && !d.silent.IsZero():
		ln.Log.Info("the server answers again", "address", b.Address, "seconds", int(time.Since(d.silent).Seconds()))
		d.silent = time.Time{}
	}
	if cause := b.unreadable.cause(); cause != nil && d.once("unreadable") {
		ln.Log.Warn(fmt.Sprintf("%v; the job is left to other workers", errCannotWork(cause)))
	}
	if err == nil && b.workers != nil && time.Since(d.listed) >= min(listEvery, cmp.Or(d.TakeOver, listEvery)) {
		d.listed = time.Now()
		ln.tendJobs(ctx, b)
	}
}

// once reports whether it is asked about something for the first time.
func (d *Daemon) once(what string) bool {
	first := !d.said[what]
	d.said[what] = true
	return first
}

// tendJobs names the jobs whose keys this process lacks, and takes over the runs that were left.
func (ln *Launcher) tendJobs(ctx context.Context, b *Backend) {
	ctx, cancel := context.WithTimeout(ctx, listEvery)
	defer cancel()
	keys, err := ln.Keys()
	all, e := workflows.Jobs(ctx, b.Client, b.Namespace)
	if err != nil || e != nil { // the next look tries again
		return
	}
	d := ln.daemon
	for _, j := range all {
		switch key := j.Run.Tuning.Key; {
		case key != "" && !slices.Contains(keys.Reads(), key):
			if d.once(j.ID) {
				ln.Log.Warn("skipping a job because this machine lacks its encryption key", "job", j.ID, "key", key)
			}
		case d.ComputeOnly || d.TakeOver <= 0 || ln.Remote == nil:
		case b.leftFor(ctx, &j) >= d.TakeOver && payload.Hosted(j.Run.Folder): // not by its id, which an earlier run may have had
			if _, err := ln.takeOver(ctx, b, j); err == nil {
				ln.Log.Info("the machine with a job's run directory is gone; the job continues from the store", "job", j.ID)
			} else if !errors.Is(err, store.ErrNotFound) && d.once(j.ID) { // not found: it has another store
				ln.Log.Warn("a job whose machine is gone cannot be taken over", "job", j.ID, "error", ui.OneLine(err))
			}
		}
	}
}

// RunServer serves until ctx is cancelled.
func (ln *Launcher) RunServer(ctx context.Context, o devserver.Options, workers int) error {
	if workers < 0 {
		return fault.BadSetting("workers", "%d is negative", workers)
	}
	if ln.named() {
		return fault.Usage("server runs its own Temporal server and does not take --address, --profile or TEMPORAL_ADDRESS")
	}
	if err := ln.OpenStore(ctx, ""); err != nil {
		return err
	}
	b, err := ln.serve(ctx, o, workers)
	if err != nil {
		return err
	}
	defer b.Close()
	if ln.JSON {
		err = ln.PrintJSON(map[string]string{"address": b.Address, "ui": b.ui, "data": ln.Catalog.Data})
	} else {
		_, err = fmt.Fprintf(ln.Stdout, "server  %s\nui      %s\ndata    %s\nstop    Ctrl-C; runs continue when the server is started again\n", b.Address, b.ui, ln.Catalog.Data)
	}
	for ln.tend(ctx, b); err == nil; {
		if !pause(ctx) {
			ln.Say("stopping")
			return ui.ErrInterrupted
		}
		ln.tend(ctx, b)
		err = ln.renewStore(ctx, b, workers)
	}
	return err
}

// RunWorker runs workers until ctx is cancelled. If their server moves, which an embedded one does
// when its command ends and another takes it over, they follow it.
func (ln *Launcher) RunWorker(ctx context.Context, slots int, wait bool) error {
	if slots < 1 {
		return fault.BadSetting("workers", "%d, want at least 1", slots)
	}
	if err := ln.OpenStore(ctx, ""); err != nil {
		return err
	}
	b, err := ln.Connect(ctx)
	there := func(err error) bool {
		return !errors.Is(err, errNoAnswer) && !errors.Is(err, ErrNoServer) && !errors.Is(err, errHangsUp)
	}
	if wait && !there(err) {
		ln.Say("%v; waiting for it", err)
		b, err = ln.awaitServer(ctx, math.MaxInt64, there)
	}
	if ctx.Err() != nil {
		return ui.ErrInterrupted
	}
	if err != nil {
		return err
	}
	defer b.Close()
	if err := ln.startWorkers(b, slots); err != nil {
		return err
	}
	ln.Say("running up to %d evaluations at once on %d threads for jobs %s on the server at %s; "+
		"Ctrl-C stops them, and other workers take over", slots, ln.Resolver.ThreadCount(), ln.whichJobs(), b.Address)
	for ctx.Err() == nil {
		ln.tend(ctx, b)
		pause(ctx)
		if err := ln.renewStore(ctx, b, slots); ctx.Err() == nil && err != nil {
			return err
		}
		if ctx.Err() != nil || !ln.moved(b) {
			continue
		}
		b.stopWorkers()
		next, err := ln.Rejoin(ctx, math.MaxInt64)
		if ctx.Err() == nil && err == nil {
			b.replace(next)
			err = ln.startWorkers(b, slots)
		}
		if ctx.Err() == nil && err != nil {
			return err
		}
	}
	ln.Say("stopping")
	return ui.ErrInterrupted
}
