package remote

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sync/errgroup"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/store"
)

// Scores returns where the scores of all runs are in the store.
func (l *Link) Scores() bank.Remote {
	return &prefixed{l.open, l.config.Store, "scores/"}
}

// TakeScore copies a file of the folder for scores from the store, unless it is here. It reports
// whether it is now.
func TakeScore(r *rundir.Run, from bank.Remote, name string) (bool, error) {
	path := filepath.Join(r.Folder, jobdir.Scores, name)
	if _, err := os.Stat(path); err == nil {
		return true, r.UploadScore(name) // for a store that somebody has emptied since
	}
	if from == nil {
		return false, nil
	}
	data, err := from.Get(name)
	if errors.Is(err, store.ErrNotFound) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if !json.Valid(data) { // it is computed again
		return false, from.Remove(name)
	}
	return true, durable.Write(path, data)
}

// TakeMeasured is [TakeScore] for a score and, if it is on held-out text, for the model's answers
// to the questions of the job.
func TakeMeasured(r *rundir.Run, from bank.Remote, digest string, heldOut bool) (there bool, err error) {
	there, err = TakeScore(r, from, digest+".json")
	if there && err == nil && r.Prepared.Task != "" && heldOut {
		_, err = TakeScore(r, from, digest+".answers")
	}
	return there, err
}

// Collect copies the scores of an ask into a run folder, as far as other machines have computed
// them.
func (l *Link) Collect(folder string, asks ...string) error {
	if l.config == nil {
		return nil
	}
	for _, name := range asks {
		r, err := rundir.Open(folder)
		if err != nil {
			return err
		}
		a, err := r.ReadAsk(name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		var part corpus.Windows
		if err == nil {
			part, err = r.Windows(a.Part)
		}
		if err != nil {
			return err
		}
		var g errgroup.Group
		g.SetLimit(collectors)
		for _, t := range a.Trials {
			if len(t.Windows) == 0 { // the first answers, which nobody scores as such
				continue
			}
			_, digest, err := r.IdentifyIn(a, t, part)
			if err != nil {
				return err
			}
			g.Go(func() error {
				_, err := TakeMeasured(r, l.Scores(), digest, a.Part == rundir.PartHeldOut)
				return err
			})
		}
		if err := g.Wait(); err != nil {
			return err
		}
	}
	return nil
}

// collectors is how many scores are fetched at a time: a request to a bucket takes some ten
// milliseconds, whatever its size.
const collectors = 16
