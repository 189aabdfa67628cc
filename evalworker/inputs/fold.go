package inputs

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
)

// foldTokens is the number of tokens that scales are chosen on. The large channels of a norm are
// the same for nearly all tokens.
const foldTokens = 256

// foldsDir is a folder beside the banks with the scales that were chosen, for runs of other sizes.
// They are copies, so a failure to store or read one only costs time.
const foldsDir = "folds"

// foldWindow returns the tokens that the scales of the job are chosen on.
func (o *Opened) foldWindow() []int32 {
	window := o.Split.Calibration.Tokens[o.Split.Calibration.Len()/2]
	return window[:min(len(window), foldTokens)]
}

// foldCopy returns the path of the shared copy of the job's scales, or "" if it names no folder for
// banks.
func (o *Opened) foldCopy() string {
	if o.Job.Bank == "" {
		return ""
	}
	about := fmt.Appendf(nil, "fold/1 %s %s", o.Slot.Key.Digest, o.Job.Numerics)
	return filepath.Join(o.Job.Bank, foldsDir, durable.Digest(about, corpus.Windows{Tokens: [][]int32{o.foldWindow()}}.Encode())[:16]+".txt")
}

// knownFold returns the scales that an earlier run has chosen for the job, if there are any.
func (o *Opened) knownFold() (fold string, known bool) {
	text, err := os.ReadFile(o.foldCopy())
	if err == nil {
		_, err = model.ParseFold(string(text))
	}
	return string(text), err == nil
}

// folds reports whether a run that has not begun is to have scales folded in. Weights that lie on a
// grid would leave it.
func (o *Opened) folds(r *rundir.Run) bool {
	grid := func(levels []level.Level) bool { return slices.ContainsFunc(levels, level.Level.OnGrid) }
	return o.Job.Fold == jobs.FoldAuto && o.by == "" && o.Slot.Computes() == "" && !slices.ContainsFunc(r.Levels, grid)
}

// ChooseFold chooses the scales of a run that [Opened.Plan] has returned, unless it has begun or
// they were known, and puts them into the header of its bank.
func (o *Opened) ChooseFold(ctx context.Context, r *rundir.Run) error {
	before, err := rundir.ReadPrepared(r.Folder)
	if err != nil || before != nil || r.Prepared.Bank == nil || r.Prepared.Bank.Fold != "" || !o.folds(r) {
		return err
	}
	fold, known := o.knownFold()
	if !known {
		f, err := o.Slot.ChooseFold(ctx, o.foldWindow())
		if err != nil {
			return err
		}
		if fold = f.String(); o.foldCopy() != "" {
			_ = durable.Write(o.foldCopy(), []byte(fold))
		}
	}
	r.Prepared.Bank.Fold = fold
	return nil
}
