package catalog

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/workflows/payload"
)

// States of a job that has its result.
const (
	StateDone  = "done"
	StateQuick = "done (quick)" // a run with its first files, which were all that it was asked for
)

// StateRunning is the state of a job that is at work.
const StateRunning = "running"

// Row is a line of jobs list: a run or a training.
type Row struct {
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

	ui.TimeLeft
}

// Done reports whether the job has what it was asked for.
func (r Row) Done() bool { return r.State == StateDone || r.State == StateQuick }

// Open reports whether the job's folder does not say how it has ended.
func (r Row) Open() bool {
	return r.State == StateUnfinished || r.State == StateKilled || r.State == StateDetached
}

// Resumable reports whether the job stands still and can go on.
func (r Row) Resumable() bool {
	return r.State == StateUnfinished || slices.Contains(Standing, r.State) && !FailedForGood(r.Folder)
}

// ReadRow returns the row of a job from its folder.
func ReadRow(id, folder string) (Row, error) {
	row, err := rowOfResult(id, folder)
	// A job that is done may have been extended and interrupted.
	if why := StopReason(folder); err == nil && (why == StateInterrupted || why != "" && row.State != StateDone) {
		row.State, row.Phase, row.Why = why, "", WhyFailed(folder)
	}
	if Claimed(folder) != nil {
		row.State, row.Phase, row.Why = StateRunning, "", "in a Go program"
	}
	row.Started = Changed(folder, jobdir.ID)
	if row.Done() {
		row.Ended = Changed(folder, jobdir.Front, jobdir.Result, jobdir.Accuracy, filepath.Join(jobdir.StepQuantized, jobdir.Front), filepath.Join(jobdir.StepSearch, jobdir.Front))
	}
	return row, err
}

// Changed returns when the first of the named files that a folder has was written.
func Changed(folder string, names ...string) time.Time {
	for _, name := range names {
		if info, err := os.Stat(filepath.Join(folder, name)); err == nil {
			return info.ModTime().Truncate(time.Second)
		}
	}
	return time.Time{}
}

func rowOfResult(id, folder string) (Row, error) {
	kind, err := KindAt(folder)
	row := Row{ID: id, Kind: kind.Command, State: StateUnfinished, Folder: folder}
	switch {
	case err != nil:
		return row, err
	case kind == Training:
		return readTrainingRow(row)
	case kind == Subnets:
		return readSubnetsRow(row)
	}
	job, err := jobs.ReadRun(folder)
	if err == nil {
		job, err = job.Limited(folder)
	}
	if err != nil {
		return row, err
	}
	row.Model, row.Space, row.Target, row.Budget = job.ModelName(), job.Space, TargetOf(job), job.Budget
	front, err := front.Read(folder)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return row, err
	}
	switch row.Tokens = front.Tokens; reachedIn(front, err) {
	case ReachedQuick:
		row.State = StateQuick
	case ReachedStop, ReachedEnd:
		row.State, row.Phase = StateDone, payload.PhaseDone
	}
	return row, nil
}

// readTrainingRow returns the row of a training.
func readTrainingRow(row Row) (Row, error) {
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
		row.State, row.Phase = StateDone, payload.PhaseDone
	}
	return row, err
}

// readSubnetsRow returns the row of a search for subnetworks. Its tokens are the sum over its
// searches.
func readSubnetsRow(row Row) (Row, error) {
	job, err := jobs.ReadSubnets(row.Folder)
	if err != nil {
		return row, err
	}
	row.Model, row.Method = job.ModelName(), job.Method
	if job.HasExamples() {
		row.Method = "examples"
		if job.Size != "" {
			row.Target = "size=" + job.Size
		}
	}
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
	left, err := StepLeft(row.Folder, job)
	if err == nil && left == "" {
		row.State, row.Phase = StateDone, payload.PhaseDone
	}
	return row, err
}

// TargetOf returns what lists of jobs say that a run is after.
func TargetOf(job jobs.Run) string {
	switch {
	case job.Memory != "":
		return "memory=" + job.Memory
	case len(job.Sizes) > 1:
		return "size=" + strings.Join(job.Sizes, ",")
	}
	return job.Target
}
