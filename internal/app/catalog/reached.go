package catalog

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/training"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/taskjob"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Trained reports whether all steps of a training were made and measured.
func Trained(folder string, job jobs.Training) (bool, error) {
	res, err := readTrained(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil && res.Steps >= job.Steps, err
}

// readTrained reads the result of a training. If the training has not ended the error is
// fs.ErrNotExist.
func readTrained(folder string) (payload.FinishFinetuneResult, error) {
	if _, err := os.Stat(filepath.Join(folder, jobdir.Result)); err != nil {
		return payload.FinishFinetuneResult{}, err
	}
	return training.ReadResult(folder)
}

// learnt returns how many tokens a training has learnt from, as of its result or last checkpoint,
// and how many it will have at its end. Instructions are shorter than a window, so that the job
// alone does not tell.
func learnt(folder string, job jobs.Training) (tokens, all int64) {
	tokens, steps := training.Learnt(folder)
	if res, err := readTrained(folder); err == nil {
		tokens, steps = res.Tokens, res.Steps
	}
	if steps == 0 {
		return 0, job.Tokens()
	}
	return tokens, tokens * int64(job.Steps) / int64(steps)
}

// StepLeft returns the name of the first step of a search for subnetworks that is not done, or ""
// if all are.
func StepLeft(folder string, job jobs.Subnets) (string, error) {
	if job.HasExamples() {
		return taskjob.StepLeft(folder)
	}
	for _, step := range job.Plan(folder) {
		if done, err := evalworker.StepDone(step); err != nil || !done {
			return step.Name, err
		}
	}
	return "", nil
}

// Reached is how far a run has come, by its folder.
type Reached int

const (
	ReachedNothing Reached = iota // it has not ended
	ReachedQuick                  // it has ended with its first files, which were all that was asked for
	ReachedStop                   // it was stopped, and has reported what it had
	ReachedEnd
)

// ReachedBy returns how far the run in a folder has come.
func ReachedBy(folder string) (Reached, error) {
	f, err := front.Read(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return ReachedNothing, nil
	}
	return reachedIn(f, err), err
}

// reachedIn returns how far a run has come, by the results of reading its front.
func reachedIn(f front.Front, err error) Reached {
	switch {
	case err != nil, f.Partial && f.Ended != payload.EndedQuick:
		return ReachedNothing
	case f.Partial:
		return ReachedQuick
	case f.Ended == payload.EndedStopped:
		return ReachedStop
	}
	return ReachedEnd
}

// HasFirstFiles reports whether a run that has not ended has all its files, as good as they are so
// far.
func HasFirstFiles(folder string) bool {
	f, err := front.Read(folder)
	Absolute(&f, folder)
	return err == nil && f.Partial && len(f.Files) > 0 && !slices.ContainsFunc(f.Files, func(file front.File) bool { return !Exists(file.Path) })
}

// NoteQuick notes in the folder of a run whether it is to end with its first files.
func NoteQuick(folder string, quick bool) error {
	path := filepath.Join(folder, jobdir.Quick)
	if quick {
		return durable.Write(path, nil)
	}
	if err := durable.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// BegunQuick reports whether a run was begun with --quick and has not got so far.
func BegunQuick(folder string) bool {
	if !Exists(filepath.Join(folder, jobdir.Quick)) {
		return false
	}
	at, _ := ReachedBy(folder) // a damaged front is written again
	return at != ReachedQuick
}
