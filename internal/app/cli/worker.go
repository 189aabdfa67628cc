package cli

import (
	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/internal/app/launch"
)

func (s *session) workerCommand() *cobra.Command {
	var slots int
	d := new(launch.Daemon)
	var wait bool
	cmd := &cobra.Command{
		Use:   "worker",
		Short: "Add this machine as a worker for a server's jobs",
		Long: `Worker connects to a server and executes its jobs. Jobs that are already running use the new worker
immediately.

If the run and all workers use the same --store, a worker needs only the server's address and access to that
store. Otherwise, every worker must see the run directory and the model under the same paths.`,
		Args: exactArgs(0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return s.launcher.Stay(cmd.Context(), d, func() error { return s.launcher.RunWorker(cmd.Context(), slots, wait) })
		},
	}
	f := cmd.Flags()
	f.IntVar(&slots, "workers", 1, "number of parallel evaluations in this process")
	f.BoolVar(&wait, "wait", false, "wait for the server if it is not reachable yet, for example while the machine boots")
	daemonFlags(cmd, d)
	s.limitFlags(f)
	s.storeFlag(f)
	s.storeCacheFlag(f)
	return cmd
}
