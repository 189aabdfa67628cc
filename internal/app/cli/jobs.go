package cli

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/launch"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

func (s *session) jobsCommand() *cobra.Command {
	list := func(use, short string) *cobra.Command {
		var team string
		cmd := &cobra.Command{Use: use, Short: short, Args: exactArgs(0, ""),
			RunE: func(cmd *cobra.Command, _ []string) error { return s.jobsList(cmd.Context(), team) }}
		cmd.Flags().StringVar(&team, "team", "", "list only the jobs of this team")
		return cmd
	}
	cmd := list("jobs", "List, watch and control the jobs started by run, finetune and nas")
	s.storeFlag(cmd.PersistentFlags())
	one := func(use, short string, f func(ctx context.Context, b *launch.Backend, id string) error) *cobra.Command {
		return &cobra.Command{
			Use: use + " RUN", Short: short, Args: exactArgs(1, "the ID or directory of a job"),
			RunE: func(cmd *cobra.Command, args []string) error {
				return s.withJob(cmd.Context(), args[0], f)
			},
		}
	}
	look := func(use, short string, f func(ctx context.Context, b *launch.Backend, id string) error) *cobra.Command {
		cmd := one(use, short, f)
		ask := cmd.RunE
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			err := ask(cmd, args)
			if err == nil || cmd.Context().Err() != nil {
				return err
			}
			// No server is needed to see that a job is done or stands still, nor one that knows it.
			if id, folder, unknown, e := s.catalog.Identify(args[0]); unknown == nil && e == nil {
				serverless := errors.As(err, new(idleError)) || catalog.Claimed(folder) != nil
				if row, e := catalog.ReadRow(id, folder); e == nil && (row.Done() || use == "show" && serverless) {
					return s.printer.PrintRow(row)
				}
			}
			return err
		}
		return cmd
	}
	update := func(name, past string) func(context.Context, *launch.Backend, string) error {
		return func(ctx context.Context, b *launch.Backend, id string) error {
			if err := s.checkAtWork(ctx, b, id); err != nil {
				return err
			}
			control, err := workflows.Update(ctx, b.Client, id, name)
			if err != nil && name == workflows.UpdatePause { // like a second resume, a second pause is no error
				if st, e := b.Status(ctx, id); e == nil && st.Paused {
					return s.PrintUpdate(id, "is already paused", payload.Control{Paused: true, Budget: st.Budget}, nil)
				}
			}
			return s.PrintUpdate(id, past, control, err)
		}
	}
	resume := &cobra.Command{Use: "resume RUN", Short: "Resume a paused or interrupted job", Args: exactArgs(1, "the ID or directory of a job"),
		RunE: func(cmd *cobra.Command, args []string) error { return s.jobResume(cmd.Context(), args[0]) }}
	s.limitFlags(resume.Flags())
	cmd.AddCommand(
		list("list", "List the jobs in the data directory and on the server"),
		look("show", "Print the status of a job", s.jobShow),
		look("watch", "Show the progress of a job until it ends", s.jobWatch),
		one("pause", "Pause a job", update(workflows.UpdatePause, "paused")),
		resume,
		one("stop", "Finish a job early with its results so far; repeat to skip the remaining measurements", update(workflows.UpdateStop, "is stopping with the results so far")),
		s.jobCancelCommand(), s.extendCommand(), s.jobRemoveCommand(),
	)
	return cmd
}

func (s *session) extendCommand() *cobra.Command {
	var tokens int64
	cmd := &cobra.Command{
		Use: "extend RUN", Short: "Add tokens to the budget of a run", Args: exactArgs(1, "the ID or directory of a run"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if tokens < 1 {
				return fault.BadSetting("tokens", "%d, want at least 1", tokens)
			}
			return s.withJob(cmd.Context(), args[0], func(ctx context.Context, b *launch.Backend, id string) error {
				if err := s.checkAtWork(ctx, b, id); err != nil {
					return err
				}
				control, err := workflows.Update(ctx, b.Client, id, workflows.UpdateExtend, payload.ExtendInput{Tokens: tokens})
				return s.PrintUpdate(id, "has a budget of "+strconv.FormatInt(control.Budget, 10)+" tokens", control, err)
			})
		},
	}
	tokensVar(cmd.Flags(), &tokens, "tokens", "number of tokens to add, such as 100k (required)")
	return cmd
}

// withJob connects to the server and calls f for the run with the given id or folder.
func (s *session) withJob(ctx context.Context, run string, f func(context.Context, *launch.Backend, string) error) error {
	id, folder, unknown, err := s.catalog.Identify(run)
	if err == nil {
		err = s.launcher.UseJobServer(folder)
	}
	if err != nil {
		return err
	}
	b, err := s.launcher.Connect(ctx)
	switch {
	case errors.Is(err, launch.ErrNoServer) && unknown != nil:
		return unknown
	case errors.Is(err, launch.ErrNoServer):
		return s.idle(id, folder)
	case err != nil:
		return err
	}
	defer b.Close()
	if unknown != nil {
		var missing bool
		if id, missing = s.launcher.LastOfSchedule(ctx, b, id); missing && !s.launcher.Elsewhere() { // otherwise it may be another machine's
			return unknown
		}
		s.catalog.Current.ID = id
	}
	return f(ctx, b, id)
}

// jobResume ends the pause of a job or, if it does not run, goes on with it as the command that it
// was started by does with --resume.
func (s *session) jobResume(ctx context.Context, run string) error {
	id, folder, unknown, err := s.catalog.Identify(run)
	if err == nil {
		err = s.launcher.UseJobServer(folder)
	}
	if err != nil {
		return err
	}
	b, err := s.launcher.Connect(ctx)
	if err != nil && !errors.Is(err, launch.ErrNoServer) {
		return err
	}
	if err == nil {
		defer b.Close()
		if unknown != nil {
			id, _ = s.launcher.LastOfSchedule(ctx, b, id)
		}
		if folder == "" || catalog.StopReason(folder) == catalog.StateDetached {
			if done, err := s.launcher.ResumeStored(ctx, b, id); done || err != nil {
				return err
			}
		}
		if _, running, err := b.Running(ctx, id); err != nil {
			return err
		} else if running || folder == "" {
			st, err := workflows.GetStatus(ctx, b.Client, id)
			if err != nil || st.Paused {
				control, err := workflows.Update(ctx, b.Client, id, workflows.UpdateResume)
				return s.PrintUpdate(id, "resumed", control, err)
			}
			if folder == "" || !catalog.Exists(filepath.Join(folder, jobdir.Store)) || payload.Hosted(st.Folder) {
				return s.PrintUpdate(id, "is already running", payload.Control{Budget: st.Budget}, nil)
			} // otherwise it may wait for this machine, which has its folder
		}
	}
	if unknown != nil {
		return unknown
	}
	kind, err := catalog.KindAt(folder)
	if err != nil {
		return fault.Usage("%s: %w", run, err)
	}
	at := catalog.Where{Out: folder, Resume: true}
	switch kind {
	case catalog.Training:
		return s.finetune(ctx, resolve.Request[jobs.Training]{Where: at}, launch.Ports{})
	case catalog.Subnets:
		return s.nas(ctx, resolve.Request[jobs.Subnets]{Where: at}, launch.Ports{})
	}
	return s.run(ctx, resolve.RunRequest{Request: resolve.Request[jobs.Run]{Where: at}}, launch.Order{})
}

// jobShow prints the status of a job.
func (s *session) jobShow(ctx context.Context, b *launch.Backend, id string) error {
	if err := b.Answerable(ctx, id); err != nil {
		return err
	}
	st, err := workflows.GetStatus(ctx, b.Client, id)
	if err != nil {
		return err
	}
	row, err := b.ServerRow(ctx, id)
	if err != nil {
		return err
	}
	why := ""
	if row.State == catalog.StateFailed {
		why = row.Why
	}
	if s.JSON {
		return s.PrintJSON(struct {
			ID    string `json:"id"`
			State string `json:"state"` // as in jobs list
			payload.Status
			ui.TimeLeft
			Error string `json:"error,omitempty"` // why the job failed
		}{id, row.State, st, row.TimeLeft, why})
	}
	s.printer.PrintStatus(b, id, st)
	if why != "" {
		s.Printf("failed  %s\n", why)
	}
	if why != "" && st.Folder != "" { // a submission that was refused has none
		s.Printf("again   %s\n", s.launcher.ResumeCommand(id))
	}
	return nil
}

// jobWatch follows a run and prints its front when it is done.
func (s *session) jobWatch(ctx context.Context, b *launch.Backend, id string) error {
	if err := b.Answerable(ctx, id); err != nil {
		return err
	}
	st, err := workflows.GetStatus(ctx, b.Client, id)
	if err != nil {
		return err
	}
	if err := s.launcher.ServeHomeSteps(ctx, b, st.Folder); err != nil {
		return err
	}
	err = s.launcher.Follow(ctx, b, id, func(ctx context.Context) (*launch.Backend, error) {
		return s.launcher.Rejoin(ctx, launch.ServerPatience)
	})
	if ctx.Err() != nil {
		s.Say("\nthe job continues; watch it with: paretopress jobs watch %s%s", id, s.launcher.ServerFlags())
		return ui.ErrInterrupted
	}
	if now, e := b.Status(ctx, id); err == nil && e == nil && payload.Hosted(now.Folder) {
		return s.printer.PrintHosted(id, now)
	}
	if errors.Is(err, launch.ErrEmptied) {
		return fmt.Errorf("%s cannot make progress: %w; resume it with: %s", id, err, s.launcher.ResumeCommand(id))
	}
	if err != nil {
		// The command that carried the job out may have ended before it could be asked.
		row, e := catalog.ReadRow(id, st.Folder)
		switch {
		case e == nil && row.State == catalog.StateInterrupted:
			return fmt.Errorf("%s was interrupted; resume it with: %s", id, s.launcher.ResumeCommand(id))
		case !errors.Is(err, launch.ErrNoServer):
			return err
		case e != nil || !row.Done():
			return fmt.Errorf("the process that was running %s has exited; resume the job with: %s", id, s.launcher.ResumeCommand(id))
		}
	}
	if st.Training != nil {
		p, err := resolve.PlanAt(id, st.Folder, jobs.ReadTraining)
		if err != nil {
			return err
		}
		return s.printer.PrintTraining(p, b)
	}
	if st.Subnets != nil {
		p, err := resolve.PlanAt(id, st.Folder, jobs.ReadSubnets)
		if err != nil {
			return err
		}
		return s.printer.PrintSubnets(resolve.SubnetsPlan{Plan: p}, b, 0)
	}
	var p resolve.RunPlan
	if p.Plan, err = resolve.PlanAt(id, st.Folder, jobs.ReadRun); err != nil {
		return err
	}
	if row, err := catalog.ReadRow(id, st.Folder); err == nil && row.State == catalog.StateQuick && s.printer.QuickResult(p, 0) {
		return nil
	}
	return s.printRun(ctx, p, b, 0)
}
