package filecheck

import (
	"context"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/score"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/workflows/payload"
)

// measureVocabulary puts what a run's pruned vocabulary costs into its report. It does nothing if
// that is known, or if this machine lacks the original.
func measureVocabulary(ctx context.Context, o evaluator.Options, folder string, job jobs.Run, report payload.Reporter) error {
	job.Teacher = ""
	if job.Original() != job.PrunedFrom || results.VocabularyNote(folder, job) != "" {
		return nil
	}
	report(payload.Progress{Note: "removed tokens"})
	r, err := rundir.Open(folder)
	if err != nil {
		return err
	}
	windows, err := r.FinalWindows()
	if err != nil {
		return err
	}
	loss, err := score.VocabularyLoss(ctx, o, job.Evaluator, job.PrunedFrom, job.Model, windows)
	if err != nil {
		return err
	}
	return results.AddVocabularyLoss(folder, *loss)
}
