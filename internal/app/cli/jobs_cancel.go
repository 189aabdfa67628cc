package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/launch"
	"github.com/paretopress/paretopress/workflows"
)

// idleError is the error for a job that no server has at work, and that is to be changed.
type idleError struct {
	row    catalog.Row
	resume string // the command that goes on with it
}

func (e idleError) Error() string {
	if e.row.State == catalog.StateQuick {
		return fmt.Sprintf("%s is %s: there is nothing left to change; to search for a better file, run: %s", e.row.ID, e.row.State, e.resume)
	}
	if e.row.Done() {
		return fmt.Sprintf("%s is %s: there is nothing left to change", e.row.ID, e.row.State)
	}
	return fmt.Sprintf("%s is not running; continue it with: %s", e.row.ID, e.resume)
}

// idle returns the error for a job that is not at work.
func (s *session) idle(id, folder string) error {
	row, err := catalog.ReadRow(id, folder)
	if err = cmp.Or(catalog.Claimed(folder), err); err != nil {
		return err
	}
	return idleError{row: row, resume: s.launcher.ResumeCommand(id)}
}

// checkAtWork returns an [idleError] if a job that has a folder here is not at work on the server,
// and an error with the state of any other job that has ended there.
func (s *session) checkAtWork(ctx context.Context, b *launch.Backend, id string) error {
	_, running, err := b.Running(ctx, id)
	if err != nil || running {
		return err
	}
	folder, unknown := s.catalog.FindJob(id, "run")
	if unknown != nil || catalog.StopReason(folder) == catalog.StateDetached {
		switch row, err := b.ServerRow(ctx, id); {
		case err != nil:
			return err
		case row.State == catalog.StateFailed && row.Folder == "":
			return fmt.Errorf("%s was rejected and must be submitted again: %s", id, row.Why)
		case !row.Ended.IsZero(): // no idleError, since no folder here has the job's state
			return errors.New(idleError{row: row, resume: s.launcher.ResumeCommand(id)}.Error())
		}
	}
	if unknown != nil {
		return nil // the server says that it does not know it
	}
	return s.idle(id, folder)
}

func (s *session) jobCancelCommand() *cobra.Command {
	return &cobra.Command{
		Use: "cancel RUN", Short: "Cancel a job, but keep its directory so that it can be resumed", Args: exactArgs(1, "the ID or directory of a job"),
		RunE: func(cmd *cobra.Command, args []string) error {
			err := s.withJob(cmd.Context(), args[0], s.jobCancel)
			idle, ok := errors.AsType[idleError](err)
			if !ok || idle.row.Done() {
				return err
			}
			// The database of a server that was killed may have the job still: the next one halts
			// it.
			if err := catalog.MarkStopped(idle.row.Folder, catalog.StateCancelled); err != nil {
				return err
			}
			return s.printCancelled(idle.row.ID, "is cancelled")
		},
	}
}

// jobCancel cancels a job that is at work.
func (s *session) jobCancel(ctx context.Context, b *launch.Backend, id string) error {
	if err := s.checkAtWork(ctx, b, id); err != nil {
		return err
	}
	if err := workflows.Cancel(ctx, b.Client, id); err != nil {
		return err
	}
	if folder, err := s.catalog.FindJob(id, "run"); err == nil { // no command may be there to note it
		if err := catalog.MarkStopped(folder, catalog.StateCancelled); err != nil {
			return err
		}
		if err := s.launcher.ServeHomeSteps(ctx, b, folder); err != nil {
			return err
		}
		if s.launcher.Remote != nil {
			b.AwaitCancelled(ctx, id)
		}
	}
	return s.printCancelled(id, "is being cancelled")
}

func (s *session) printCancelled(id, what string) error {
	if s.JSON {
		return s.PrintJSON(map[string]string{"cancelled": id})
	}
	s.Printf("%s %s; its directory is kept, so you can continue it with --resume\n", id, what)
	return nil
}
