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
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
)

func (s *session) jobRemoveCommand() *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use: "rm RUN…", Short: "Remove jobs that are not running, but keep the models that they wrote",
		Args: someArgs("the IDs or directories of jobs"),
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, name := range args {
				if err := s.removeJob(cmd.Context(), name, all); err != nil {
					return err
				}
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "also remove the models that the jobs wrote")
	return cmd
}

// removeJob removes what a job has written, and its folder if nothing else is in it.
func (s *session) removeJob(ctx context.Context, name string, all bool) error {
	folder, err := s.catalog.FindJob(name, "run")
	if err != nil && (s.launcher.Elsewhere() || s.launcher.Store != "") {
		return fault.Usage("%s has no run directory on this machine; to remove it from a store, use paretopress store "+
			"prune %[1]s (the server lists a job until the namespace's retention period ends)", name)
	}
	if err != nil {
		return err
	}
	k, err := catalog.KindAt(folder)
	if err != nil {
		return err
	}
	id, err := jobs.ReadID(folder)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := cmp.Or(catalog.Claimed(folder), s.launcher.UseJobServer(folder)); err != nil {
		return err
	}
	if b, err := s.launcher.Connect(ctx); err == nil {
		_, running, err := b.Running(ctx, id)
		b.Close()
		if err != nil {
			return err
		}
		if running && !catalog.Interrupted(folder) {
			return fault.Usage("%s is still running; cancel it first: paretopress jobs cancel %s%s", id, id, s.launcher.ServerFlags())
		}
	} else if !errors.Is(err, launch.ErrNoServer) {
		return err
	}
	before, _, err := durable.DiskUse(folder)
	if err != nil {
		return err
	}
	copies := s.catalog.PrunedCopiesOf(folder)
	if err := k.RemoveFiles(folder, all); err != nil {
		return err
	}
	if err := s.catalog.Unregister(id); err != nil {
		return err
	}
	copyBytes, err := s.catalog.RemovePrunedCopies(copies)
	if err != nil {
		return err
	}
	before += copyBytes
	after, _, err := durable.DiskUse(folder)
	if err != nil {
		return err
	}
	empty, err := durable.RemoveIfEmpty(folder)
	if err != nil {
		return err
	}
	if s.JSON {
		return s.PrintJSON(map[string]any{"run": id, "freed": before - after, "left": after})
	}
	rest := ""
	if !empty {
		rest = fmt.Sprintf("; %s of models and other files remain in %s", ui.Megabytes(after), folder)
	}
	s.Printf("%s was removed, %s freed%s\n", id, ui.Megabytes(before-after), rest)
	return nil
}
