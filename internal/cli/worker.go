package cli

import (
	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/internal/launch"
)

func (s *session) workerCommand() *cobra.Command {
	var slots int
	d := new(launch.Daemon)
	var wait bool
	cmd := &cobra.Command{
		Use:   "worker",
		Short: "Add workers to a server; runs use them at once",
		Long: `Worker adds workers to a server, which runs use at once. The workers of a run must have its folder and its
model under the same paths, unless all of them and the run itself have the same --store: then they need
nothing but the server's address and the store.`,
		Args: exactArgs(0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return s.launcher.Stay(cmd.Context(), d, func() error { return s.launcher.RunWorker(cmd.Context(), slots, wait) })
		},
	}
	f := cmd.Flags()
	f.IntVar(&slots, "workers", 1, "evaluations at once in this process")
	f.BoolVar(&wait, "wait", false, "wait for a server that does not answer yet, as when a machine starts")
	daemonFlags(cmd, d)
	s.limitFlags(f)
	s.storeFlag(f)
	s.storeCacheFlag(f)
	return cmd
}
