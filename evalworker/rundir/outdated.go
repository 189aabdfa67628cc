package rundir

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/task"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
)

// CheckPrompts returns an error that matches [fault.ErrChanged] if the run in a folder was started
// by a version that made other prompts of its questions. Such a run must not get further answers.
func (p Prepared) CheckPrompts(folder string) error {
	data, _ := os.ReadFile(filepath.Join(folder, jobdir.Task)) // Most runs have no questions.
	if p.Task == "" || !task.Outdated(p.Task, data) {
		return nil
	}
	return cannotContinue(folder, "an earlier version of paretopress made wrong prompts of its questions "+
		"(it left out passages, repeated a prefix, or used MMLU's prompt)")
}

// retokenized reports whether the run has stored other held-out tokens than those of a split.
func (r *Run) retokenized(split corpus.Split) bool {
	stored, err := os.ReadFile(filepath.Join(r.Folder, jobdir.Tokens, PartHeldOut))
	return err == nil && !bytes.Equal(stored, split.HeldOut.Encode())
}

// otherTokens is why a run cannot continue although its weights and its text are the same.
const otherTokens = "its text is now tokenized differently, after an update of paretopress " +
	"or of the model's tokenizer settings or chat template"

// cannotContinue returns the error for a run whose scores cannot be compared with new ones.
func cannotContinue(folder, why string) error {
	return fault.Mark(fault.ErrChanged, fmt.Errorf(
		"the run in %s cannot continue, because %s; front, report and export still read it, "+
			"and its original command with a new --name and --out starts a new run", folder, why))
}
