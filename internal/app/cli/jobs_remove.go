package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/launch"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
)

func (s *session) jobRemoveCommand() *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use: "rm RUN…", Short: "Remove jobs that are not running, but keep the models that they wrote",
		Long: `Rm removes the files that jobs wrote, except their models. With --all, it removes the models too.

It never removes a file that you have edited or added, or one that another job needs, such as a model that a
second run compresses further. It names each file that it keeps for such a reason, with the command that removes
it anyway. If you name both jobs, the file is no longer needed.`,
		Args: someArgs("the IDs or directories of jobs"),
		RunE: func(cmd *cobra.Command, args []string) error {
			var folders []string
			for _, name := range args {
				folder, err := s.findIdleJob(cmd.Context(), name)
				if err != nil {
					return err
				}
				folders = append(folders, folder)
			}
			return s.catalog.RemoveJobs(folders, all, s.printRemoved)
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "also remove the models, deltas and teacher's answers that the jobs wrote, "+
		"unless you have edited them or another job needs them")
	return cmd
}

// findIdleJob returns the directory of a job, or an error if the job is running.
func (s *session) findIdleJob(ctx context.Context, name string) (string, error) {
	folder, err := s.catalog.FindJob(name, "run")
	if err != nil && (s.launcher.Elsewhere() || s.launcher.Store != "") {
		return "", fault.Usage("%s has no run directory on this machine; to remove it from a store, use paretopress store "+
			"prune %[1]s (the server lists a job until the namespace's retention period ends)", name)
	}
	if err != nil {
		return "", err
	}
	id, err := jobs.ReadID(folder)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	if err := cmp.Or(catalog.Claimed(folder), s.launcher.UseJobServer(folder)); err != nil {
		return "", err
	}
	b, err := s.launcher.Connect(ctx)
	if errors.Is(err, launch.ErrNoServer) {
		return folder, nil
	}
	if err != nil {
		return "", err
	}
	defer b.Close()
	_, running, err := b.Running(ctx, id)
	if err == nil && running && !catalog.Interrupted(folder) {
		err = fault.Usage("%s is still running; cancel it first: paretopress jobs cancel %s%s", id, id,
			s.launcher.ServerFlags())
	}
	return folder, err
}

func (s *session) printRemoved(r catalog.Removed) error {
	for _, kept := range r.Kept {
		s.Say("%v", kept)
	}
	if r.Warning != "" {
		s.Say("warning %s", r.Warning)
	}
	if s.JSON {
		return s.PrintJSON(r)
	}
	rest := ""
	if !r.Empty {
		rest = fmt.Sprintf("; %s of models and other files remain in %s", ui.Megabytes(r.Left), r.Folder)
	}
	s.Printf("%s was removed, %s freed%s\n", r.ID, ui.Megabytes(r.Freed), rest)
	return nil
}
