package rundir

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
)

// Parts of the text, by their names in asks.
const (
	PartCalibration = "calibration"
	PartSearch      = "search"
	PartHeldOut     = "held-out"
)

// Windows reads the windows of a part of the text.
func (r *Run) Windows(part string) (corpus.Windows, error) {
	if r.Text != nil {
		return map[string]corpus.Windows{PartCalibration: r.Text.Calibration, PartSearch: r.Text.Search, PartHeldOut: r.Text.HeldOut}[part], nil
	}
	numbers := map[string][]int{PartCalibration: r.Prepared.Calibration, PartSearch: r.Prepared.Search, PartHeldOut: r.Prepared.HeldOut}[part]
	if numbers == nil {
		return corpus.Windows{}, fault.Job("evalworker: there is no part %q of the text", part)
	}
	name := filepath.Join(r.Folder, jobdir.Tokens, part)
	data, err := durable.ReadFile(name)
	if err != nil {
		return corpus.Windows{}, fmt.Errorf("evalworker: %w", err)
	}
	w, err := corpus.Decode(data, numbers, r.Prepared.SeqLen)
	if err != nil {
		return w, fault.Mark(fault.ErrDamaged, fmt.Errorf("%w: %s", err, name))
	}
	if part == PartCalibration {
		w = w.WithAnswers(r.Prepared.Answers)
	}
	return w, nil
}

// FinalWindows returns the held-out windows that the run's models are measured on: the windows of
// the final ask, or all if there is none.
func (r *Run) FinalWindows() (corpus.Windows, error) {
	part, err := r.Windows(PartHeldOut)
	if err != nil {
		return part, err
	}
	var ask Ask
	err = durable.ReadJSON(filepath.Join(r.Folder, jobdir.Final), &ask)
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(ask.Trials) == 0 {
		return part, nil
	}
	if err != nil {
		return part, err
	}
	return part.Pick(ask.Trials[0].Windows), nil
}
