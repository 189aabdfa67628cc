package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/internal/store"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// daemon is the state of a command that stays: worker or server.
type daemon struct {
	metrics       string // address
	format, level string // of the log
	computeOnly   bool
	takeOver      time.Duration

	workers atomic.Pointer[evalworker.Worker]
	answers atomic.Bool // the server did at the last look
	disk    diskUse

	// Of [session.tend]: when it last looked at the server and at its jobs, since when the server
	// has been silent, and what has been said once.
	looked, listed, silent time.Time
	said                   map[string]bool
}

// staysAnnotation marks the commands whose flags have variables in the environment.
const staysAnnotation = "stays"

func (d *daemon) flags(cmd *cobra.Command) {
	cmd.Annotations = map[string]string{staysAnnotation: "yes"}
	cmd.Long += "\n\nEach flag has a variable in the environment, such as PARETOPRESS_STORE_CACHE for --store-cache."
	f := cmd.Flags()
	f.BoolVar(&d.computeOnly, "compute-only", false, "with --store, leave the steps that need the folder of a run that was handed over to other workers")
	d.takeOver = 10 * time.Minute
	durationVar(f, &d.takeOver, "take-over", "time after which a run that waits for the machine with its folder goes on without it (0: never)")
	f.StringVar(&d.metrics, "metrics", "", "serve /metrics for Prometheus, /healthz and /readyz at this `address`, such as 9090 (from this machine only) or 0.0.0.0:9090")
	f.StringVar(&d.format, "log", "text", "form of the log on standard error: text (lines of key=value) or json")
	f.StringVar(&d.level, "log-level", "info", "least level in the log: debug (also the steps that begin), info, warn or error")
}

// setFromEnvironment sets the flags of a command that stays from their variables, unless they are
// given.
func (s *session) setFromEnvironment(cmd *cobra.Command) (err error) {
	if cmd.Annotations[staysAnnotation] == "" {
		return nil
	}
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		name := "PARETOPRESS_" + strings.ToUpper(strings.ReplaceAll(f.Name, "-", "_"))
		value := s.Getenv(name)
		// Kubernetes sets PARETOPRESS_PORT to such an address if a service has the program's name.
		if err != nil || f.Changed || value == "" || value == f.DefValue || strings.HasPrefix(value, "tcp://") {
			return
		}
		if e := cmd.Flags().Set(f.Name, value); e != nil {
			err = fault.Usage("%s: %w", name, e)
		}
	})
	return err
}

// stay runs a command that stays, with its log and its pages.
func (s *session) stay(ctx context.Context, d *daemon, run func() error) error {
	var level slog.Level
	if level.UnmarshalText([]byte(d.level)) != nil {
		return fault.BadSetting("log-level", "%q is not debug, info, warn or error", d.level)
	}
	o := &slog.HandlerOptions{Level: level}
	handler, ok := map[string]slog.Handler{"text": slog.NewTextHandler(s.Stderr, o), "json": slog.NewJSONHandler(s.Stderr, o)}[d.format]
	if !ok {
		return fault.BadSetting("log", "%q is neither text nor json", d.format)
	}
	s.log, s.daemon, d.said = slog.New(handler).With("machine", machine.Name()), d, map[string]bool{}
	pages, err := s.serveMetrics(d)
	if err == nil {
		defer pages.close()
		err = run()
	}
	if errors.Is(err, fault.ErrUsage) && d.format == "text" { // for whoever has typed the command
		s.log = nil
	}
	if ctx.Err() != nil && errors.Is(context.Cause(ctx), ErrTerminated) && (errors.Is(err, errInterrupted) || isCanceled(err)) {
		s.log.Info("stopped")
		return nil
	}
	return err
}

// service returns what the workers of b do for others.
func (s *session) service(b *backend) evalworker.Service {
	service := evalworker.Service{Log: s.log}
	if !s.daemon.computeOnly {
		base, server := *s, *b // as they are now: the loop of the command changes both
		service.Intake = func(ctx context.Context, in payload.IntakeInput) (payload.RunInput, error) {
			return base.intake(ctx, &server, in)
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
func (s *session) tend(ctx context.Context, b *backend) {
	d := s.daemon
	if time.Since(d.looked) < lookEvery {
		return
	}
	bounded, cancel := context.WithTimeout(ctx, lookEvery)
	_, err := b.client.CheckHealth(bounded, nil)
	cancel()
	d.looked = time.Now()
	d.answers.Store(err == nil)
	switch {
	case ctx.Err() != nil:
		return
	case err != nil && d.silent.IsZero():
		d.silent = time.Now()
		s.log.Error("the server does not answer", "address", b.address, "error", oneLine(err))
	case err == nil && !d.silent.IsZero():
		s.log.Info("the server answers again", "address", b.address, "seconds", int(time.Since(d.silent).Seconds()))
		d.silent = time.Time{}
	}
	if cause := b.unreadable.cause(); cause != nil && d.once("unreadable") {
		s.log.Warn(fmt.Sprintf("%v; it is left to others", errCannotWork(cause)))
	}
	if err == nil && b.workers != nil && time.Since(d.listed) >= min(listEvery, cmp.Or(d.takeOver, listEvery)) {
		d.listed = time.Now()
		s.tendJobs(ctx, b)
	}
}

// once reports whether it is asked about something for the first time.
func (d *daemon) once(what string) bool {
	first := !d.said[what]
	d.said[what] = true
	return first
}

// tendJobs names the jobs whose keys this process lacks, and takes over the runs that were left.
func (s *session) tendJobs(ctx context.Context, b *backend) {
	ctx, cancel := context.WithTimeout(ctx, listEvery)
	defer cancel()
	keys, err := s.keys()
	all, e := workflows.Jobs(ctx, b.client, b.namespace)
	if err != nil || e != nil { // the next look tries again
		return
	}
	d := s.daemon
	for _, j := range all {
		switch key := j.Run.Tuning.Key; {
		case key != "" && !slices.Contains(keys.Reads(), key):
			if d.once(j.ID) {
				s.log.Warn("this machine lacks the key of a job and leaves it alone", "job", j.ID, "key", key)
			}
		case d.computeOnly || d.takeOver <= 0 || s.remote == nil:
		case b.leftFor(ctx, &j) >= d.takeOver && payload.Hosted(j.Run.Folder): // not by its id, which an earlier run may have had
			if _, err := s.takeOver(ctx, b, j); err == nil {
				s.log.Info("the machine with the folder of a job is gone; the job goes on from the store", "job", j.ID)
			} else if !errors.Is(err, store.ErrNotFound) && d.once(j.ID) { // not found: it has another store
				s.log.Warn("a job whose machine is gone cannot be taken over", "job", j.ID, "error", oneLine(err))
			}
		}
	}
}
