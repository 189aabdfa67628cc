package cli

import (
	"context"
	"errors"
	"math"
	"runtime"
	"time"

	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/internal/fault"
)

func (s *session) workerCommand() *cobra.Command {
	var slots, threads int
	d := new(daemon)
	var wait bool
	cmd := &cobra.Command{
		Use:   "worker",
		Short: "Add workers to a server; runs use them at once",
		Long: `Worker adds workers to a server, which runs use at once. The workers of a run must have its folder and its
model under the same paths, unless all of them and the run itself have the same --store: then they need
nothing but the server's address and the store.`,
		Args: exactArgs(0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return s.stay(cmd.Context(), d, func() error { return s.runWorker(cmd.Context(), slots, threads, wait) })
		},
	}
	f := cmd.Flags()
	f.IntVar(&slots, "workers", 1, "evaluations at once in this process")
	f.IntVar(&threads, "threads", runtime.GOMAXPROCS(0), "threads, shared by the evaluations")
	f.BoolVar(&wait, "wait", false, "wait for a server that does not answer yet, as when a machine starts")
	d.flags(cmd)
	s.cache.flag(f)
	s.storeFlag(f)
	s.storeCacheFlag(f)
	return cmd
}

// runWorker runs workers until ctx is cancelled. If their server moves, which an embedded one does
// when its command ends and another takes it over, they follow it.
func (s *session) runWorker(ctx context.Context, slots, threads int, wait bool) error {
	if slots < 1 {
		return fault.BadSetting("workers", "%d, want at least 1", slots)
	}
	if threads < 1 {
		return fault.BadSetting("threads", "%d, want at least 1", threads)
	}
	if err := s.openStore(ctx, ""); err != nil {
		return err
	}
	b, err := s.connect(ctx)
	there := func(err error) bool {
		return !errors.Is(err, errNoAnswer) && !errors.Is(err, errNoServer) && !errors.Is(err, errHangsUp)
	}
	if wait && !there(err) {
		s.say("%v; waiting for it", err)
		b, err = s.awaitServer(ctx, math.MaxInt64, there)
	}
	if ctx.Err() != nil {
		return errInterrupted
	}
	if err != nil {
		return err
	}
	if err := s.startWorkers(b, slots, threads); err != nil {
		b.close(s)
		return err
	}
	s.say("%d evaluations at once on %d threads for jobs %s of the server at %s; Ctrl-C stops them, and other workers take over", slots, threads, s.whichJobs(), b.address)
	for ctx.Err() == nil {
		s.tend(ctx, b)
		select {
		case <-ctx.Done():
		case <-time.After(pollInterval):
		}
		if err := s.renewStore(ctx, b, slots, threads); ctx.Err() == nil && err != nil {
			b.close(s)
			return err
		}
		if ctx.Err() != nil || !s.moved(b) {
			continue
		}
		b.stopWorkers(s)
		next, err := s.rejoin(ctx, math.MaxInt64)
		if ctx.Err() == nil && err == nil {
			b.replace(next)
			err = s.startWorkers(b, slots, threads)
		}
		if ctx.Err() == nil && err != nil {
			b.close(s)
			return err
		}
	}
	s.say("stopping")
	b.close(s)
	return errInterrupted
}
