package cli

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/launch"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/jobs"
)

// jobsList prints the runs and trainings of the data folder. The states of running ones come from
// the server, if there is one. A team limits the list to its jobs.
func (s *session) jobsList(ctx context.Context, team string) error {
	ids, folders, err := s.catalog.ListRuns()
	if err != nil {
		return err
	}
	b, err := s.launcher.Connect(ctx)
	if err != nil && !errors.Is(err, launch.ErrNoServer) && !s.withoutServer(ctx, err) {
		return err
	}
	if err == nil {
		defer b.Close()
	}
	rows, others := []catalog.Row{}, map[launch.Place]*launch.Backend{}
	defer func() {
		for _, other := range others {
			if other != nil {
				other.Close()
			}
		}
	}()
	for i, id := range ids {
		row, err := catalog.ReadRow(id, folders[i])
		if err != nil {
			return err
		}
		var at launch.Place
		if row.Open() {
			if at, err = launch.PlaceOf(folders[i]); err != nil {
				return err
			}
		}
		if at.Address != "" && (b == nil || b.Address != at.Address) {
			s.launcher.AddRemoteStatus(ctx, &row, at, others)
		} else if b != nil {
			if err := b.LiveRow(ctx, &row); s.withoutServer(ctx, err) {
				b = nil
			} else if err != nil {
				return err
			}
		}
		if row.Resumable() {
			row.Resume = s.launcher.ResumeCommand(row.ID)
		}
		rows = append(rows, row)
	}
	if b != nil {
		elsewhere, err := b.Elsewhere(ctx, ids, s.launcher.Elsewhere())
		if err != nil && !s.withoutServer(ctx, err) {
			return err
		}
		rows = append(rows, elsewhere...)
	}
	rows = slices.DeleteFunc(rows, func(r catalog.Row) bool { return team != "" && r.Team != team })
	if s.JSON {
		return s.PrintJSON(rows)
	}
	if len(rows) == 0 && team != "" {
		s.Say("the server has no jobs of team %s", team)
		return nil
	}
	if len(rows) == 0 {
		s.Say("no jobs in %s yet; start one with: paretopress run", s.catalog.RunsDir())
		if s.launcher.Store != "" {
			s.Say("the store may have runs that the server does not know: list them with paretopress store ls%s, and "+
				"continue one with jobs resume", s.launcher.StoreFlags())
		}
		return nil
	}
	slices.SortStableFunc(rows, func(a, b catalog.Row) int { return a.Started.Compare(b.Started) })
	head := []string{"ID", "STATE", "PHASE", "MODEL", "SPACE", "TARGET", ">TOKENS", "STARTED", "ENDED"}
	if slices.ContainsFunc(rows, func(r catalog.Row) bool { return r.Elsewhere || r.Team != "" }) {
		head = append(head, "TEAM", "WORKERS")
	}
	var cells [][]string
	for _, r := range rows {
		space, target := r.Space, r.Target
		if r.Kind != catalog.Run.Command {
			space, target = r.Kind, r.Method
		}
		tokens := ui.Count(r.Tokens) + "/" + ui.Count(r.Budget)
		if r.Budget >= jobs.NoBudget {
			tokens = ui.Count(r.Tokens)
		}
		if r.Tokens == 0 && (r.Budget == 0 || r.Elsewhere && !r.Ended.IsZero()) { // They are not counted or not known.
			tokens = ""
		}
		cells = append(cells, []string{r.ID, r.State, r.Phase, r.Model, space, target, tokens, ui.Clock(r.Started), ui.Clock(r.Ended),
			r.Team, strings.Join(r.Workers, ",")}[:len(head)])
	}
	ui.Table(s.Stdout, head, cells)
	var still []string
	for _, r := range rows {
		if r.Why != "" {
			s.Printf("%s: %s\n", r.ID, r.Why)
		}
		if r.Resume != "" {
			still = append(still, r.ID)
		}
	}
	switch len(still) {
	case 0:
	case 1:
		s.Say("resume the stopped job with: %s", s.launcher.ResumeCommand(still[0]))
	default:
		s.Say("resume a stopped job with: %s", s.launcher.ResumeCommand("ID"))
	}
	return nil
}

// withoutServer reports whether an error means that the server of the data folder does not answer,
// as while the command ends that runs it. It says so: what is known of jobs is then what their
// folders say.
func (s *session) withoutServer(ctx context.Context, err error) bool {
	if s.launcher.Elsewhere() || ctx.Err() != nil || !resolve.MayPass(err) {
		return false
	}
	s.Say("the server of this data directory does not respond, so the job states were read from the run directories")
	return true
}
