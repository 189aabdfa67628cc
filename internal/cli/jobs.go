package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	enumspb "go.temporal.io/api/enums/v1"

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
	cmd := list("jobs", "List, watch, pause, resume, stop, cancel, extend or remove jobs: runs, trainings and searches of nas")
	s.storeFlag(cmd.PersistentFlags())
	one := func(use, short string, f func(ctx context.Context, b *backend, id string) error) *cobra.Command {
		return &cobra.Command{
			Use: use + " RUN", Short: short, Args: exactArgs(1, "the id or the folder of a run or training"),
			RunE: func(cmd *cobra.Command, args []string) error {
				return s.withJob(cmd.Context(), args[0], f)
			},
		}
	}
	look := func(use, short string, f func(ctx context.Context, b *backend, id string) error) *cobra.Command {
		cmd := one(use, short, f)
		ask := cmd.RunE
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			err := ask(cmd, args)
			if err == nil || cmd.Context().Err() != nil {
				return err
			}
			// No server is needed to see that a job is done, nor one that knows it.
			if id, folder, unknown, e := s.identify(args[0]); unknown == nil && e == nil {
				if row, e := readJobRow(id, folder); e == nil && row.done() {
					return s.printDone(row)
				}
			}
			return err
		}
		return cmd
	}
	update := func(name, past string) func(context.Context, *backend, string) error {
		return func(ctx context.Context, b *backend, id string) error {
			if err := s.checkAtWork(ctx, b, id); err != nil {
				return err
			}
			control, err := workflows.Update(ctx, b.client, id, name)
			return s.printUpdate(id, past, control, err)
		}
	}
	cmd.AddCommand(
		list("list", "List the runs and trainings of the data folder, and the jobs that the server knows"),
		look("show", "Print the status of a run or training", s.jobShow),
		look("watch", "Follow a run or training to its end", s.jobWatch),
		one("pause", "Pause a run or training", update(workflows.UpdatePause, "paused")),
		&cobra.Command{Use: "resume RUN", Short: "Resume a run or training that is paused or was interrupted", Args: exactArgs(1, "the id or the folder of a run or training"),
			RunE: func(cmd *cobra.Command, args []string) error { return s.jobResume(cmd.Context(), args[0]) }},
		one("stop", "Finish a run now with the front so far, or a training with the steps so far; again, to leave out what is not measured yet", update(workflows.UpdateStop, "stops with the results so far")),
		s.jobCancelCommand(), s.extendCommand(), s.jobRemoveCommand(),
	)
	return cmd
}

func (s *session) extendCommand() *cobra.Command {
	var tokens int64
	cmd := &cobra.Command{
		Use: "extend RUN", Short: "Add tokens to the budget of a run", Args: exactArgs(1, "the id or the folder of a run"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if tokens < 1 {
				return fault.BadSetting("tokens", "%d, want at least 1", tokens)
			}
			return s.withJob(cmd.Context(), args[0], func(ctx context.Context, b *backend, id string) error {
				if err := s.checkAtWork(ctx, b, id); err != nil {
					return err
				}
				control, err := workflows.Update(ctx, b.client, id, workflows.UpdateExtend, payload.ExtendInput{Tokens: tokens})
				return s.printUpdate(id, "has a budget of "+strconv.FormatInt(control.Budget, 10)+" tokens", control, err)
			})
		},
	}
	tokensVar(cmd.Flags(), &tokens, "tokens", "tokens to add, such as 100k")
	return cmd
}

// withJob connects to the server and calls f for the run with the given id or folder.
func (s *session) withJob(ctx context.Context, run string, f func(context.Context, *backend, string) error) error {
	id, folder, unknown, err := s.identify(run)
	if err == nil {
		err = s.useJobServer(folder)
	}
	if err != nil {
		return err
	}
	b, err := s.connect(ctx)
	if errors.Is(err, errNoServer) {
		if unknown != nil {
			return unknown
		}
		return s.idle(id, folder)
	}
	if err != nil {
		return err
	}
	defer b.close(s)
	if unknown != nil {
		var missing bool
		if id, missing = s.lastOfSchedule(ctx, b, id); missing && !s.external() { // otherwise it may be another machine's
			return unknown
		}
	}
	return f(ctx, b, id)
}

// printDone says where the results of a finished job are.
func (s *session) printDone(row jobRow) error {
	if s.json {
		return s.printJSON(row)
	}
	_, err := fmt.Fprintf(s.Stdout, "%s %s is %s\nfolder  %s\n", row.Kind, row.ID, row.State, row.Folder)
	switch {
	case row.State == stateQuick:
		_, err = fmt.Fprintf(s.Stdout, "more    %s\n", s.resumeCommand(row.ID))
	case row.Kind == runKind.command:
		_, err = fmt.Fprintf(s.Stdout, "front   paretopress front %s%s\n", row.ID, s.dataFlag())
	}
	return err
}

// resumeCommand returns the command that resumes a job.
func (s *session) resumeCommand(id string) string {
	return "paretopress jobs resume " + id + s.serverFlags()
}

// jobResume ends the pause of a job or, if it does not run, goes on with it as the command that it
// was started by does with --resume.
func (s *session) jobResume(ctx context.Context, run string) error {
	id, folder, unknown, err := s.identify(run)
	if err == nil {
		err = s.useJobServer(folder)
	}
	if err != nil {
		return err
	}
	b, err := s.connect(ctx)
	if err != nil && !errors.Is(err, errNoServer) {
		return err
	}
	if err == nil {
		defer b.close(s)
		if unknown != nil {
			id, _ = s.lastOfSchedule(ctx, b, id)
		}
		if folder == "" || stopReason(folder) == stateDetached {
			if done, err := s.resumeStored(ctx, b, id); done || err != nil {
				return err
			}
		}
		if _, running, err := b.running(ctx, id); err != nil || running || folder == "" {
			if err != nil {
				return err
			}
			st, err := workflows.GetStatus(ctx, b.client, id)
			if err != nil || st.Paused {
				control, err := workflows.Update(ctx, b.client, id, workflows.UpdateResume)
				return s.printUpdate(id, "resumed", control, err)
			}
			if _, err := os.Stat(filepath.Join(folder, jobdir.Store)); folder == "" || err != nil || payload.Hosted(st.Folder) {
				return s.printUpdate(id, "is at work", payload.Control{Budget: st.Budget}, nil)
			} // otherwise it may wait for this machine, which has its folder
		}
	}
	if unknown != nil {
		return unknown
	}
	kind, err := kindAt(folder)
	if err != nil {
		return fault.Usage("%s: %w", run, err)
	}
	at := where{out: folder, resume: true}
	switch kind {
	case trainingKind:
		return s.finetune(ctx, request[jobs.Training]{where: at}, ports{})
	case subnetsKind:
		return s.nas(ctx, request[jobs.Subnets]{where: at}, ports{})
	}
	return s.run(ctx, runRequest{request: request[jobs.Run]{where: at}}, order{}, nil)
}

// printUpdate prints the effect of an update.
func (s *session) printUpdate(id, what string, control payload.Control, err error) error {
	if err != nil {
		return err
	}
	if s.json {
		return s.printJSON(control)
	}
	s.printf("%s %s\n", id, what)
	return nil
}

// jobShow prints the status of a job.
func (s *session) jobShow(ctx context.Context, b *backend, id string) error {
	if err := b.answerable(ctx, id); err != nil {
		return err
	}
	st, err := workflows.GetStatus(ctx, b.client, id)
	if err != nil {
		return err
	}
	_, status, err := b.execution(ctx, id)
	if err != nil {
		return err
	}
	why := ""
	if status == enumspb.WORKFLOW_EXECUTION_STATUS_FAILED {
		why = oneLine(workflows.Cause(b.client.GetWorkflow(ctx, id, "").Get(ctx, nil)))
	}
	if s.json {
		return s.printJSON(struct {
			payload.Status
			Error string `json:"error,omitempty"` // why the job failed
		}{st, why})
	}
	s.printStatus(b, id, st)
	if why != "" {
		s.printf("failed  %s\n", why)
	}
	if why != "" && st.Folder != "" { // a submission that was refused has none
		s.printf("again   %s\n", s.resumeCommand(id))
	}
	return nil
}

// printStatus prints the status of a job and, for a search for subnetworks, of its present step.
func (s *session) printStatus(b *backend, id string, st payload.Status) {
	fmt.Fprintf(s.Stdout, "run     %s\nfolder  %s\nphase   %s", id, st.Folder, st.Phase)
	if st.Paused && st.Phase != payload.PhaseDone {
		fmt.Fprint(s.Stdout, " (paused)")
	}
	if st.Waiting(time.Now()) {
		s.printf(" (%s)", cmp.Or(homeNote(st), waitingNote))
	}
	fmt.Fprintln(s.Stdout)
	if st.Aside != "" {
		s.printf("note    %s\n", st.Aside)
	}
	if t := st.Training; t != nil && t.Prepared != nil {
		fmt.Fprintf(s.Stdout, "model   %s\ntrains  %s weights of %d matrices, step %d of %d\n", t.Prepared.Model, count(t.Prepared.Trainable), t.Prepared.Targets, t.Step, t.Steps)
	}
	if p := st.Prepared; p != nil {
		fmt.Fprintf(s.Stdout, "model   %s\nspace   %s\n", p.Model, p.SpaceText)
	}
	if q := st.Search; q != nil {
		fmt.Fprintf(s.Stdout, "search  generation %d %s, %s of %s tokens, best %.4f\n", q.Generation, q.Stage, count(q.Tokens), count(st.Budget), q.Best)
	}
	if h := st.Healing; h != nil {
		fmt.Fprintf(s.Stdout, "heal    %s", h)
		if t := h.Training; t != nil {
			fmt.Fprintf(s.Stdout, ", %s at step %d of %d", h.Point, t.Step, t.Steps)
		}
		fmt.Fprintln(s.Stdout)
	}
	pending := st.Pending
	if st.Subnets != nil && st.Subnets.Current != nil { // printed with the present step
		pending = nil
	}
	for _, a := range pending {
		line := fmt.Sprintf("task    %s, attempt %d", a.Activity, a.Attempt)
		if a.Running {
			line += ", on " + hostOf(a.Worker)
		}
		if a.Progress.Total > 0 {
			line += fmt.Sprintf(", %d of %d %s", a.Progress.Done, a.Progress.Total, a.Progress.Unit)
		}
		if a.Progress.Note != "" {
			line += ", " + a.Progress.Note
		}
		if !a.Queued.IsZero() {
			line += fmt.Sprintf(", in the queue for %s", shortDuration(time.Since(a.Queued)))
		}
		switch {
		case a.Silent:
			line += ", " + againNote
		case a.Failure != "":
			line += ", last failure: " + a.Failure
		}
		fmt.Fprintln(s.Stdout, line)
	}
	if url := b.runURL(id); url != "" {
		fmt.Fprintf(s.Stdout, "watch   %s\n", url)
	}
	if rows := st.Front(); len(rows) > 0 {
		fmt.Fprintln(s.Stdout)
		s.printRows(rows)
	}
	if t := st.Training; t != nil && t.Prepared != nil {
		fmt.Fprintln(s.Stdout)
		s.printMeasured(t.Prepared.Bytes, t.Prepared.Before, t.Finished)
	}
	if n := st.Subnets; n != nil {
		fmt.Fprintln(s.Stdout)
		var rows [][]string
		for i, step := range n.Steps {
			state := ""
			switch {
			case step.Done:
				state = "done"
			case i == n.At:
				state = "at work"
			}
			rows = append(rows, []string{step.Name, step.Does, state, step.Flow()})
		}
		table(s.Stdout, []string{"STEP", "", "", "ID"}, rows)
		if n.Current != nil {
			fmt.Fprintln(s.Stdout)
			s.printStatus(b, n.Flow(), *n.Current)
		}
	}
}

// jobWatch follows a run and prints its front when it is done.
func (s *session) jobWatch(ctx context.Context, b *backend, id string) error {
	if err := b.answerable(ctx, id); err != nil {
		return err
	}
	st, err := workflows.GetStatus(ctx, b.client, id)
	if err != nil {
		return err
	}
	if err := s.serveHomeSteps(ctx, b, st.Folder); err != nil {
		return err
	}
	err = s.follow(ctx, b, id, func(ctx context.Context) (*backend, error) { return s.rejoin(ctx, serverPatience) })
	if ctx.Err() != nil {
		s.say("\nthe job continues; watch it with: paretopress jobs watch %s%s", id, s.serverFlags())
		return errInterrupted
	}
	if now, e := b.status(ctx, id); err == nil && e == nil && payload.Hosted(now.Folder) {
		return s.printHosted(id, now)
	}
	if errors.Is(err, errEmptied) {
		return fmt.Errorf("%s waits in vain: %w; go on with: %s", id, err, s.resumeCommand(id))
	}
	if err != nil {
		// The command that carried the job out may have ended before it could be asked.
		row, e := readJobRow(id, st.Folder)
		switch {
		case e == nil && row.State == stateInterrupted:
			return fmt.Errorf("%s was interrupted; resume it with: %s", id, s.resumeCommand(id))
		case !errors.Is(err, errNoServer):
			return err
		case e != nil || !row.done():
			return fmt.Errorf("the command that carried %s out has ended; resume it with: %s", id, s.resumeCommand(id))
		}
	}
	if st.Training != nil {
		p, err := planAt(id, st.Folder, jobs.ReadTraining)
		if err != nil {
			return err
		}
		return s.printTraining(p, b)
	}
	if st.Subnets != nil {
		p, err := planAt(id, st.Folder, jobs.ReadSubnets)
		if err != nil {
			return err
		}
		return s.printSubnets(p, b, 0)
	}
	var p plan
	if p.planOf, err = planAt(id, st.Folder, jobs.ReadRun); err != nil {
		return err
	}
	if row, err := readJobRow(id, st.Folder); err == nil && row.State == stateQuick && s.quickResult(p) {
		return nil
	}
	return s.finishRun(ctx, p, b, 0)
}
