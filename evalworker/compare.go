package evalworker

import (
	"context"
	"errors"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Compare measures the baselines of a finished run that its share of time left out, one after
// another, and adds them to its front and its report. What is there already is not measured again;
// the points and the files of the run stay what they are. If it is interrupted, it adds those that
// are measured.
func (w *Workbench) Compare(ctx context.Context, folder string, report Reporter) error {
	n, err := results.LeftOut(folder)
	if err != nil || n == 0 {
		return err
	}
	front, err := front.Read(folder)
	if err != nil {
		return err
	}
	r, err := rundir.Open(folder)
	if err != nil {
		return err
	}
	left, err := results.ReadFinal(r, jobdir.Left)
	if err != nil {
		return err
	}
	l := &local{bench: w, folder: folder, report: func(_ string, p payload.Progress) { report(p) }}
	var failed error
	for i := range left.Trials {
		if failed = l.measure(ctx, r, jobdir.Left, left.Trials, i, i+1); failed != nil {
			break
		}
	}
	return errors.Join(failed, results.AddLeft(folder, front))
}
