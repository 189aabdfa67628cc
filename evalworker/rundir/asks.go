package rundir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/search"
)

// Ask is a list of candidates to be scored.
type Ask struct {
	Part   string         `json:"part"` // of the text
	Trials []search.Trial `json:"trials"`
	// Beside has levels that candidates take although the space of the search lacks them, by unit.
	// Their numbers continue after the unit's own levels.
	Beside map[string][]search.Choice `json:"beside,omitempty"`
	// Refined has the banks of the candidates that are scored in their refined form, by phenotype.
	Refined map[string]bank.Header `json:"refined,omitempty"`
	// Monitor is that of a step of the search.
	Monitor Monitor `json:"monitor,omitzero"`
}

// LogEntry is a file of the log: the trials that the optimiser asked for, and its state after
// asking.
type LogEntry struct {
	Step  int             `json:"step"`
	State json.RawMessage `json:"state"`
	Ask
}

// StepFile returns the path of a file of the log, relative to the run folder.
func StepFile(n int) string { return fmt.Sprintf("%s/%06d.json", jobdir.Log, n) }

// ReadStep reads a file of the log.
func (r *Run) ReadStep(n int) (LogEntry, error) {
	var s LogEntry
	name := filepath.Join(r.Folder, StepFile(n))
	if err := durable.ReadJSON(name, &s); err != nil {
		return s, err
	}
	if s.Step != n {
		return s, fault.Mark(fault.ErrDamaged, fmt.Errorf("evalworker: %s is the log of step %d", name, s.Step))
	}
	return s, nil
}

// LastStep returns the number of the last step in the log, or -1 if there is none.
func LastStep(folder string) (int, error) {
	for n := 0; ; n++ {
		_, err := os.Stat(filepath.Join(folder, StepFile(n)))
		if errors.Is(err, fs.ErrNotExist) {
			return n - 1, nil
		}
		if err != nil {
			return 0, fmt.Errorf("evalworker: %w", err)
		}
	}
}

// ReadAsk reads an ask from a file of the log or from final.json, and gives the run the levels that
// only its candidates have. The trial of its monitor comes last.
func (r *Run) ReadAsk(name string) (Ask, error) {
	var a Ask
	if !filepath.IsLocal(filepath.FromSlash(name)) {
		return a, fault.Mark(fault.ErrCandidate, fmt.Errorf("evalworker: ask %q is not in the run directory", name))
	}
	if err := durable.ReadJSON(filepath.Join(r.Folder, filepath.FromSlash(name)), &a); err != nil {
		return a, err
	}
	a.Trials = append(a.Trials, a.Monitor.Trials()...)
	return a, r.Widen(a.Beside)
}

// Widen lets candidates have levels that the run's space lacks: see [Ask.Beside]. They follow the
// levels of a unit, so that those keep their numbers. An optimiser must not be used any more, since
// its space is another one then.
func (r *Run) Widen(beside map[string][]search.Choice) error {
	if len(beside) == 0 {
		return nil
	}
	wide := *r.Space
	wide.Units = slices.Clone(wide.Units)
	for i := range wide.Units {
		u := &wide.Units[i]
		for _, l := range beside[u.Name] {
			if u.Level(l.Name) < 0 {
				u.Levels = append(slices.Clip(u.Levels), l)
			}
		}
	}
	return r.setSpace(&wide)
}
