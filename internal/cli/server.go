package cli

import (
	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/internal/devserver"
	"github.com/paretopress/paretopress/internal/launch"
	"github.com/paretopress/paretopress/internal/summary"
)

func (s *session) serverCommand() *cobra.Command {
	var o devserver.Options
	var workers int
	d := new(launch.Daemon)
	cmd := &cobra.Command{
		Use:   "server",
		Short: "Run the Temporal server and its UI on the data folder, with a worker",
		Long: `Server runs a Temporal server and its UI on the data folder, reachable from this machine only unless --ip says
otherwise, and workers that carry jobs out. Jobs continue when the terminals that started them close, and when a server that was stopped or
killed is started again.`,
		Args: exactArgs(0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return s.launcher.Stay(cmd.Context(), d, func() error { return s.launcher.RunServer(cmd.Context(), o, workers) })
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.IP, "ip", "127.0.0.1", "address to listen on, for workers and runs on other machines; whoever reaches it can start jobs and read their results")
	f.IntVar(&o.Port, "port", summary.DefaultPort, "port of the server (0: a free one)")
	f.IntVar(&o.UIPort, "ui-port", summary.DefaultUIPort, "port of the UI (0: a free one)")
	f.IntVar(&workers, "workers", 1, "evaluations at once in this process (0: none, paretopress worker does them)")
	daemonFlags(cmd, d)
	s.limitFlags(f)
	s.storeFlag(f)
	s.storeCacheFlag(f)
	return cmd
}
