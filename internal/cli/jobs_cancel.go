package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/workflows"
)

// idleError is the error for a job that no server has at work, and that is to be changed.
type idleError struct {
	row    jobRow
	resume string // the command that goes on with it
}

func (e idleError) Error() string {
	if e.row.State == stateQuick {
		return fmt.Sprintf("%s is %s: there is nothing left to change; it searches for a better file after: %s", e.row.ID, e.row.State, e.resume)
	}
	if e.row.done() {
		return fmt.Sprintf("%s is %s: there is nothing left to change", e.row.ID, e.row.State)
	}
	return fmt.Sprintf("%s is not running; continue it with: %s", e.row.ID, e.resume)
}

// idle returns the error for a job that is not at work.
func (s *session) idle(id, folder string) error {
	row, err := readJobRow(id, folder)
	if err != nil {
		return err
	}
	return idleError{row: row, resume: s.resumeCommand(id)}
}

// checkAtWork returns an [idleError] if a job that has a folder here is not at work on the server,
// and an error with the state of any other job that has ended there.
func (s *session) checkAtWork(ctx context.Context, b *backend, id string) error {
	_, running, err := b.running(ctx, id)
	if err != nil || running {
		return err
	}
	folder, unknown := s.findJob(id, "run")
	if unknown != nil || stopReason(folder) == stateDetached {
		switch row, err := b.serverRow(ctx, id); {
		case err != nil:
			return err
		case row.State == stateFailed && row.Folder == "":
			return fmt.Errorf("%s was refused, and has to be handed over again: %s", id, row.Why)
		case !row.Ended.IsZero(): // no idleError, since no folder here has the job's state
			return errors.New(idleError{row: row, resume: s.resumeCommand(id)}.Error())
		}
	}
	if unknown != nil {
		return nil // the server says that it does not know it
	}
	return s.idle(id, folder)
}

func (s *session) jobCancelCommand() *cobra.Command {
	return &cobra.Command{
		Use: "cancel RUN", Short: "Cancel a run or training; its folder stays", Args: exactArgs(1, "the id or the folder of a run or training"),
		RunE: func(cmd *cobra.Command, args []string) error {
			err := s.withJob(cmd.Context(), args[0], s.jobCancel)
			var idle idleError
			if !errors.As(err, &idle) || idle.row.done() {
				return err
			}
			// The database of a server that was killed may have the job still: the next one halts
			// it.
			if err := markStopped(idle.row.Folder, stateCancelled); err != nil {
				return err
			}
			return s.printCancelled(idle.row.ID, "is cancelled")
		},
	}
}

// cancelPatience is how long a cancelled job with a store may take for the report of what it has
// found, which only this machine can write.
const cancelPatience = 20 * time.Second

// ended waits until a job has ended, at most the given time.
func (b *backend) ended(ctx context.Context, id string, patience time.Duration) {
	for began := time.Now(); ctx.Err() == nil && time.Since(began) < patience; time.Sleep(pollInterval) {
		if _, running, err := b.running(ctx, id); err == nil && !running {
			return
		}
	}
}

// jobCancel cancels a job that is at work.
func (s *session) jobCancel(ctx context.Context, b *backend, id string) error {
	if err := s.checkAtWork(ctx, b, id); err != nil {
		return err
	}
	if err := workflows.Cancel(ctx, b.client, id); err != nil {
		return err
	}
	if folder, err := s.findJob(id, "run"); err == nil { // no command may be there to note it
		if err := markStopped(folder, stateCancelled); err != nil {
			return err
		}
		if err := s.serveHomeSteps(ctx, b, folder); err != nil {
			return err
		}
		if s.remote != nil {
			b.ended(ctx, id, cancelPatience)
		}
	}
	return s.printCancelled(id, "is being cancelled")
}

func (s *session) printCancelled(id, what string) error {
	if s.json {
		return s.printJSON(map[string]string{"cancelled": id})
	}
	s.printf("%s %s; its folder stays, and --resume continues from there\n", id, what)
	return nil
}
