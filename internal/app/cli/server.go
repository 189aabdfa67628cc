package cli

import (
	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/internal/app/devserver"
	"github.com/paretopress/paretopress/internal/app/launch"
	"github.com/paretopress/paretopress/internal/app/summary"
)

func (s *session) serverCommand() *cobra.Command {
	var o devserver.Options
	var workers int
	d := new(launch.Daemon)
	cmd := &cobra.Command{
		Use:   "server",
		Short: "Run a Temporal server with its web UI and a worker",
		Long: `Server runs a Temporal server, its web UI, and workers that execute jobs. It keeps its state in the data
directory, and accepts only local connections unless you set --ip.

Jobs keep running after you close the terminal that submitted them. If the server is stopped or killed, they
resume when you start it again.`,
		Args: exactArgs(0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return s.launcher.Stay(cmd.Context(), d, func() error { return s.launcher.RunServer(cmd.Context(), o, workers) })
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.IP, "ip", "127.0.0.1", "IP `address` to listen on; set it to let other machines connect, but "+
		"note that anyone who can connect can start jobs and read their results")
	f.IntVar(&o.Port, "port", summary.DefaultPort, "port of the Temporal server; 0 picks a free port")
	f.IntVar(&o.UIPort, "ui-port", summary.DefaultUIPort, "port of the web UI; 0 picks a free port")
	f.IntVar(&workers, "workers", 1, "number of parallel evaluations in this process; with 0, they are left to "+
		"paretopress worker processes")
	daemonFlags(cmd, d)
	s.limitFlags(f)
	s.storeFlag(f)
	s.storeCacheFlag(f)
	return cmd
}
