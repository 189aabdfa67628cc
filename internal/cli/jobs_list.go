package cli

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/workflows/payload"
)

// States of a job that has its result.
const (
	stateDone  = "done"
	stateQuick = "done (quick)" // a run with its first files, which were all that it was asked for
)

// jobRow is a line of jobs list: a run or a training.
type jobRow struct {
	ID     string `json:"id"`
	Kind   string `json:"kind"`  // run, finetune or nas: the command that started it
	State  string `json:"state"` // running, waiting for a worker, paused, done, done (quick), or why it stands still
	Phase  string `json:"phase,omitempty"`
	Model  string `json:"model"`
	Space  string `json:"space,omitempty"`
	Method string `json:"method,omitempty"` // of a training
	Target string `json:"target,omitempty"`
	Tokens int64  `json:"tokens"`
	Budget int64  `json:"budget"`
	Folder string `json:"folder"`
	Resume string `json:"resume,omitempty"` // the command that goes on with a job that stands still

	Started time.Time `json:"started,omitzero"` // first; by the times of the folder's files
	Ended   time.Time `json:"ended,omitzero"`   // of a job that has its result

	Elsewhere bool `json:"elsewhere,omitempty"` // its folder is not known here, but the server knows it

	Team    string   `json:"team,omitempty"`
	Workers []string `json:"workers,omitempty"` // hosts that are at work on it
	Why     string   `json:"why,omitempty"`     // it has failed or waits
}

// done reports whether the job has what it was asked for.
func (r jobRow) done() bool { return r.State == stateDone || r.State == stateQuick }

// open reports whether the job's folder does not say how it has ended.
func (r jobRow) open() bool {
	return r.State == stateUnfinished || r.State == stateKilled || r.State == stateDetached
}

// jobsList prints the runs and trainings of the data folder. The states of running ones come from
// the server, if there is one. A team limits the list to its jobs.
func (s *session) jobsList(ctx context.Context, team string) error {
	ids, folders, err := s.listRuns()
	if err != nil {
		return err
	}
	b, err := s.connect(ctx)
	if err != nil && !errors.Is(err, errNoServer) && !s.withoutServer(ctx, err) {
		return err
	}
	if err == nil {
		defer b.close(s)
	}
	rows, others := []jobRow{}, map[place]*backend{}
	defer func() {
		for _, other := range others {
			if other != nil {
				other.close(s)
			}
		}
	}()
	for i, id := range ids {
		row, err := readJobRow(id, folders[i])
		if err != nil {
			return err
		}
		var at place
		if row.open() {
			if at, err = placeOf(folders[i]); err != nil {
				return err
			}
		}
		if at.Address != "" && (b == nil || b.address != at.Address) {
			s.addRemoteStatus(ctx, &row, at, others)
		} else if b != nil {
			if err := b.liveRow(ctx, &row); s.withoutServer(ctx, err) {
				b = nil
			} else if err != nil {
				return err
			}
		}
		if row.State == stateUnfinished || slices.Contains(standing, row.State) && !failedForGood(folders[i]) {
			row.Resume = s.resumeCommand(row.ID)
		}
		rows = append(rows, row)
	}
	if b != nil {
		elsewhere, err := b.elsewhere(ctx, ids, s.external())
		if err != nil && !s.withoutServer(ctx, err) {
			return err
		}
		rows = append(rows, elsewhere...)
	}
	rows = slices.DeleteFunc(rows, func(r jobRow) bool { return team != "" && r.Team != team })
	if s.json {
		return s.printJSON(rows)
	}
	if len(rows) == 0 && team != "" {
		s.say("the server knows no jobs of team %s", team)
		return nil
	}
	if len(rows) == 0 {
		s.say("no runs or trainings in %s yet; start one with: paretopress run", s.runsDir())
		if s.store != "" {
			s.say("the store may have runs that the server does not know: paretopress store ls%s lists them, and jobs resume goes on with one", s.storeFlags())
		}
		return nil
	}
	slices.SortStableFunc(rows, func(a, b jobRow) int { return a.Started.Compare(b.Started) })
	head := []string{"ID", "STATE", "PHASE", "MODEL", "SPACE", "TARGET", ">TOKENS", "STARTED", "ENDED"}
	if slices.ContainsFunc(rows, func(r jobRow) bool { return r.Elsewhere || r.Team != "" }) {
		head = append(head, "TEAM", "AT WORK")
	}
	var cells [][]string
	for _, r := range rows {
		space, target := r.Space, r.Target
		if r.Kind != runKind.command {
			space, target = r.Kind, r.Method
		}
		tokens := count(r.Tokens) + "/" + count(r.Budget)
		if r.Elsewhere && r.Tokens == 0 && !r.Ended.IsZero() { // the server does not say
			tokens = ""
		}
		cells = append(cells, []string{r.ID, r.State, r.Phase, r.Model, space, target, tokens, clock(r.Started), clock(r.Ended),
			r.Team, strings.Join(r.Workers, ",")}[:len(head)])
	}
	table(s.Stdout, head, cells)
	var still []string
	for _, r := range rows {
		if r.Why != "" {
			s.printf("%s: %s\n", r.ID, r.Why)
		}
		if r.Resume != "" {
			still = append(still, r.ID)
		}
	}
	switch len(still) {
	case 0:
	case 1:
		s.say("resume the stopped job with: %s", s.resumeCommand(still[0]))
	default:
		s.say("resume a stopped job with: %s", s.resumeCommand("ID"))
	}
	return nil
}

// withoutServer reports whether an error means that the server of the data folder does not answer,
// as while the command ends that runs it. It says so: what is known of jobs is then what their
// folders say.
func (s *session) withoutServer(ctx context.Context, err error) bool {
	if s.external() || ctx.Err() != nil || !mayPass(err) {
		return false
	}
	s.say("the server of this data folder does not answer; the states are those that the folders have")
	return true
}

// readJobRow returns the row of a job from its folder.
func readJobRow(id, folder string) (jobRow, error) {
	row, err := readRow(id, folder)
	// A job that is done may have been extended and interrupted.
	if why := stopReason(folder); err == nil && (why == stateInterrupted || why != "" && row.State != stateDone) {
		row.State, row.Phase, row.Why = why, "", whyFailed(folder)
	}
	row.Started = changed(folder, jobdir.ID)
	if row.done() {
		row.Ended = changed(folder, jobdir.Front, jobdir.Result, filepath.Join(jobdir.StepQuantized, jobdir.Front), filepath.Join(jobdir.StepSearch, jobdir.Front))
	}
	return row, err
}

// changed returns when the first of the named files that a folder has was written.
func changed(folder string, names ...string) time.Time {
	for _, name := range names {
		if info, err := os.Stat(filepath.Join(folder, name)); err == nil {
			return info.ModTime().Truncate(time.Second)
		}
	}
	return time.Time{}
}

// clock prints a time for people.
func clock(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.Local().Format("Jan _2 15:04")
}

func readRow(id, folder string) (jobRow, error) {
	kind, err := kindAt(folder)
	row := jobRow{ID: id, Kind: kind.command, State: stateUnfinished, Folder: folder}
	switch {
	case err != nil:
		return row, err
	case kind == trainingKind:
		return readTrainingRow(row)
	case kind == subnetsKind:
		return readSubnetsRow(row)
	}
	job, err := jobs.ReadRun(folder)
	if err == nil {
		job, err = job.Limited(folder)
	}
	if err != nil {
		return row, err
	}
	row.Model, row.Space, row.Target, row.Budget = job.ModelName(), job.Space, targetOf(job), job.Budget
	front, err := front.Read(folder)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return row, err
	}
	switch row.Tokens = front.Tokens; reachedIn(front, err) {
	case reachedQuick:
		row.State = stateQuick
	case reachedStop, reachedEnd:
		row.State, row.Phase = stateDone, payload.PhaseDone
	}
	return row, nil
}

// readTrainingRow returns the row of a training.
func readTrainingRow(row jobRow) (jobRow, error) {
	job, err := jobs.ReadTraining(row.Folder)
	if err != nil {
		return row, err
	}
	row.Model, row.Method = job.ModelName(), job.Method
	row.Tokens, row.Budget = learnt(row.Folder, job)
	_, err = readTrained(row.Folder)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return row, nil
	case err == nil:
		row.State, row.Phase = stateDone, payload.PhaseDone
	}
	return row, err
}

// readSubnetsRow returns the row of a search for subnetworks. Its tokens are the sum over its
// searches.
func readSubnetsRow(row jobRow) (jobRow, error) {
	job, err := jobs.ReadSubnets(row.Folder)
	if err != nil {
		return row, err
	}
	row.Model, row.Method = job.ModelName(), job.Method
	for _, step := range job.Plan(row.Folder) {
		if step.Run == nil {
			continue
		}
		run, err := step.Run.Limited(step.Path)
		if err != nil {
			return row, err
		}
		row.Budget += run.Budget
		front, err := front.Read(step.Path)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return row, err
		}
		row.Tokens += front.Tokens
	}
	left, err := stepLeft(row.Folder, job)
	if err == nil && left == "" {
		row.State, row.Phase = stateDone, payload.PhaseDone
	}
	return row, err
}
