package cli

import (
	"context"
	"fmt"
	"runtime"
	"time"

	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/internal/devserver"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
)

// Default ports of the server command, the same as in Temporal's development server.
const (
	defaultPort   = 7233
	defaultUIPort = 8233
)

func (s *session) serverCommand() *cobra.Command {
	var o devserver.Options
	var workers int
	d := new(daemon)
	cmd := &cobra.Command{
		Use:   "server",
		Short: "Run the Temporal server and its UI on the data folder, with a worker",
		Long: `Server runs a Temporal server and its UI on the data folder, reachable from this machine only unless --ip says
otherwise, and workers that carry jobs out. Jobs continue when the terminals that started them close, and when a server that was stopped or
killed is started again.`,
		Args: exactArgs(0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return s.stay(cmd.Context(), d, func() error { return s.runServer(cmd.Context(), o, workers) })
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.IP, "ip", "127.0.0.1", "address to listen on, for workers and runs on other machines; whoever reaches it can start jobs and read their results")
	f.IntVar(&o.Port, "port", defaultPort, "port of the server (0: a free one)")
	f.IntVar(&o.UIPort, "ui-port", defaultUIPort, "port of the UI (0: a free one)")
	f.IntVar(&workers, "workers", 1, "evaluations at once in this process (0: none, paretopress worker does them)")
	d.flags(cmd)
	s.cache.flag(f)
	s.storeFlag(f)
	s.storeCacheFlag(f)
	return cmd
}

// runServer serves until ctx is cancelled.
func (s *session) runServer(ctx context.Context, o devserver.Options, workers int) error {
	if workers < 0 {
		return fault.BadSetting("workers", "%d is negative", workers)
	}
	if s.named() {
		return fault.Usage("server runs its own Temporal server and does not take --address, --profile or TEMPORAL_ADDRESS")
	}
	if err := s.openStore(ctx, ""); err != nil {
		return err
	}
	b, err := s.serve(ctx, o, workers, runtime.GOMAXPROCS(0))
	if err != nil {
		return err
	}
	if s.json {
		err = s.printJSON(map[string]string{"address": b.address, "ui": b.ui, "data": s.data})
	} else {
		_, err = fmt.Fprintf(s.Stdout, "server  %s\nui      %s\ndata    %s\nstop    Ctrl-C; runs continue when the server is started again\n", b.address, b.ui, s.data)
	}
	for s.tend(ctx, b); err == nil; {
		select {
		case <-ctx.Done():
			s.say("stopping")
			err = errInterrupted
		case <-time.After(pollInterval):
			s.tend(ctx, b)
			err = s.renewStore(ctx, b, workers, runtime.GOMAXPROCS(0))
		}
	}
	b.close(s)
	return err
}

// dataFlag returns the flag --data for suggested commands, if it was given.
func (s *session) dataFlag() string {
	if s.data == s.defaultData() {
		return ""
	}
	return " --data " + jobs.ShellWord(s.data)
}

// serverFlags returns the flags that name the server for suggested commands.
func (s *session) serverFlags() string {
	f := s.dataFlag()
	for _, v := range []struct{ name, value string }{{"address", s.address}, {"namespace", s.namespace}, {"profile", s.profile}} {
		if v.value != "" {
			f += " --" + v.name + " " + jobs.ShellWord(v.value)
		}
	}
	return f
}
