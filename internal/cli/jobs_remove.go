package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/internal/catalog"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/launch"
	"github.com/paretopress/paretopress/internal/ui"
)

func (s *session) jobRemoveCommand() *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use: "rm RUN…", Short: "Remove runs and trainings that are not running, but not the models that they wrote",
		Args: someArgs("the ids or the folders of runs and trainings"),
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, name := range args {
				if err := s.removeJob(cmd.Context(), name, all); err != nil {
					return err
				}
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "remove the models too")
	return cmd
}

// removeJob removes what a job has written, and its folder if nothing else is in it.
func (s *session) removeJob(ctx context.Context, name string, all bool) error {
	folder, err := s.catalog.FindJob(name, "run")
	if err != nil && (s.launcher.Elsewhere() || s.launcher.Store != "") {
		return fault.Usage("%s has no folder on this machine; paretopress store prune %[1]s removes one in a store, and the server lists a job until its namespace's retention is over", name)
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
			return fault.Usage("%s is at work: end it first with paretopress jobs cancel %s%s", id, id, s.launcher.ServerFlags())
		}
	} else if !errors.Is(err, launch.ErrNoServer) {
		return err
	}
	before, _, err := durable.DiskUse(folder)
	if err != nil {
		return err
	}
	if err := k.RemoveFiles(folder, all); err != nil {
		return err
	}
	if err := s.catalog.Unregister(id); err != nil {
		return err
	}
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
		rest = fmt.Sprintf("; %s of models and other files stay in %s", ui.Megabytes(after), folder)
	}
	s.Printf("%s is removed, %s freed%s\n", id, ui.Megabytes(before-after), rest)
	return nil
}
