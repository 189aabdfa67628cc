package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/start"
)

func (s *session) jobRemoveCommand() *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use: "rm RUN…", Short: "Remove runs and trainings that are not running, but not the models that they wrote",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return fault.Usage("%s takes the ids or the folders of runs and trainings", cmd.CommandPath())
			}
			return nil
		},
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

// removeFiles removes what a job has written into its folder; its models only if all is set.
func (k jobKind) removeFiles(folder string, all bool) error {
	var keep []string
	if !all {
		keep = k.names.Names(jobdir.Product)
	}
	if k != runKind {
		return k.names.Remove(folder, keep...)
	}
	if f, err := front.Read(folder); all && err == nil {
		replaced := evalworker.ReplacedFiles(folder)
		for _, file := range f.Files {
			if slices.Contains(replaced, file.Path) {
				continue
			}
			for _, name := range append(file.Names(), start.ModelfileOf(file.Path)) {
				if err := jobdir.RemoveModel(filepath.Join(folder, name)); err != nil {
					return err
				}
			}
		}
	}
	return k.names.Remove(folder, append(keep, jobs.UserFiles(folder)...)...)
}

// removeJob removes what a job has written, and its folder if nothing else is in it.
func (s *session) removeJob(ctx context.Context, name string, all bool) error {
	folder, err := s.findJob(name, "run")
	if err != nil && (s.external() || s.store != "") {
		return fault.Usage("%s has no folder on this machine; paretopress store prune %[1]s removes one in a store, and the server lists a job until its namespace's retention is over", name)
	}
	if err != nil {
		return err
	}
	k, err := kindAt(folder)
	if err != nil {
		return err
	}
	id, err := jobs.ReadID(folder)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := s.useJobServer(folder); err != nil {
		return err
	}
	if b, err := s.connect(ctx); err == nil {
		_, running, err := b.running(ctx, id)
		b.close(s)
		if err != nil {
			return err
		}
		if running && !interrupted(folder) {
			return fault.Usage("%s is at work: end it first with paretopress jobs cancel %s%s", id, id, s.serverFlags())
		}
	} else if !errors.Is(err, errNoServer) {
		return err
	}
	before, _, err := durable.DiskUse(folder)
	if err != nil {
		return err
	}
	if err := k.removeFiles(folder, all); err != nil {
		return err
	}
	if entry := filepath.Join(s.runsDir(), id); id != "" && s.data != "" && entry != folder {
		if info, err := os.Lstat(entry); err == nil && !info.IsDir() && !s.isListed(id) { // else a copy was removed
			if err := os.Remove(entry); err != nil {
				return err
			}
		}
	}
	after, _, err := durable.DiskUse(folder)
	if err != nil {
		return err
	}
	left, err := os.ReadDir(folder)
	if err == nil && len(left) == 0 {
		err = os.Remove(folder)
	}
	if err != nil {
		return err
	}
	if s.json {
		return s.printJSON(map[string]any{"run": id, "freed": before - after, "left": after})
	}
	rest := ""
	if len(left) > 0 {
		rest = fmt.Sprintf("; %s of models and other files stay in %s", megabytes(after), folder)
	}
	s.printf("%s is removed, %s are free%s\n", id, megabytes(before-after), rest)
	return nil
}
