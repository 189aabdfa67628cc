package rundir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/speed"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/space"
)

// Run is a run folder that has been prepared.
type Run struct {
	Folder   string
	Job      jobs.Run
	Prepared Prepared
	Space    *search.Space
	Levels   [][]level.Level // of Space, by unit and index
	Costs    *search.Table   // nil unless the search needs it and has begun, see OpenSearch
	times    *speed.Table    // nil unless the job is timed and the search has begun
	Clock    *speed.Clock    // nil unless the job has a device and the search has begun
	Text     *corpus.Split   // of a run that has no folder yet; nil: the folder has it
	Upload   bank.Remote     // takes the scores of a folder that is a worker's copy; nil in the original

	// Overflows name the levels that Space lacks because llama.cpp cannot compute them.
	Overflows []space.Overflow
	pinned    *search.Space // with those levels; nil: there are none
	kept      [][]int       // numbers in pinned of the levels of Space
}

// New returns a run over a space whose inputs are not pinned yet.
func New(folder string, job jobs.Run, s *search.Space) (*Run, error) {
	r := &Run{Folder: folder, Job: job}
	return r, r.setSpace(s)
}

// Open reads the files that the step Prepare wrote. If the space has a level that this version of
// the program does not know, the error matches [fault.ErrUnsupported].
func Open(folder string) (*Run, error) {
	r, err := read(folder)
	if err != nil {
		return nil, err
	}
	if err := r.setSpace(r.Space); err != nil {
		return r, err
	}
	overflows, err := ReadOverflows(folder)
	if err != nil {
		return nil, err
	}
	return r, r.RuleOut(overflows)
}

// setSpace gives the run a space. It is the only place where a run parses the names of levels.
func (r *Run) setSpace(s *search.Space) error {
	levels, err := space.Levels(s)
	if err != nil {
		return fault.Mark(fault.ErrUnsupported, err)
	}
	if r.Space, r.Levels = s, levels; r.Clock != nil {
		r.Clock.Space, r.Clock.Levels = s, levels
	}
	return nil
}

// read is [Open] without parsing the levels.
func read(folder string) (*Run, error) {
	r := &Run{Folder: folder}
	var err error
	if r.Job, err = jobs.ReadRun(folder); err != nil {
		return nil, err
	}
	if err := durable.ReadJSON(filepath.Join(folder, jobdir.Prepared), &r.Prepared); err != nil {
		return nil, err
	}
	name := filepath.Join(folder, jobdir.Space)
	data, err := durable.ReadFile(name)
	if err != nil {
		return nil, fmt.Errorf("evalworker: %w", err)
	}
	if r.Space, err = search.ParseSpace(data); err != nil {
		return nil, fault.Job("evalworker: %s: %w", name, err)
	}
	if got := r.Space.Digest(); got != r.Prepared.Space {
		return nil, fault.Mark(fault.ErrChanged, fmt.Errorf("evalworker: %s is not the space that the run began with", name))
	}
	return r, nil
}

// OpenSearch is like Open and also reads the tables of times and costs, if there are any.
// Evaluations do not need them.
func OpenSearch(folder string) (*Run, error) {
	r, err := Open(folder)
	if err != nil {
		return nil, err
	}
	if r.Job.Paced() {
		var reads speed.Reads
		if err := durable.ReadJSON(filepath.Join(folder, jobdir.Speed), &reads); err != nil {
			return nil, err
		}
		if err := r.SetReads(reads); err != nil {
			return nil, err
		}
	} else if r.Job.Timed() {
		r.times = new(speed.Table)
		if err := durable.ReadJSON(filepath.Join(folder, jobdir.Speed), r.times); err != nil {
			return nil, err
		}
		r.narrowTimes()
	}
	costs := new(search.Table)
	err = durable.ReadJSON(filepath.Join(folder, jobdir.Costs), costs)
	if errors.Is(err, fs.ErrNotExist) {
		return r, nil
	}
	r.Costs = costs
	return r, err
}

// BankDir returns the folder of the bank of a prepared run, or an empty string if the run needs
// none.
func BankDir(folder string) (string, error) {
	r, err := read(folder) // a later version's run uses its bank too
	if err != nil || r.Prepared.Bank == nil {
		return "", err
	}
	return r.BankDir(), nil
}

// BankDir returns the folder of the run's bank: in the job's folder for banks if it names one, else
// in the run folder. If the data folder was moved with both run and bank in it, that is where the
// bank is now.
func (r *Run) BankDir() string {
	name := r.Prepared.BankID()[:16]
	own := filepath.Join(r.Folder, jobdir.Bank, name)
	if r.Job.Bank == "" {
		return own
	}
	// A new data directory has no banks yet, and must not be mistaken for one that has moved.
	_, noData := os.Stat(filepath.Dir(r.Job.Bank))
	_, noBanks := os.Stat(r.Job.Bank)
	if noBanks == nil || r.Folder == "" {
		return filepath.Join(r.Job.Bank, name)
	}
	moved := movedBank(r.Folder, r.Job.Bank, name)
	inData := moved == filepath.Join(r.Folder, "..", "..", filepath.Base(r.Job.Bank), name)
	switch {
	case machine.IsForeign(r.Job.Bank):
		return cmp.Or(moved, own)
	case moved != "" && (noData != nil || inData):
		return moved
	}
	return filepath.Join(r.Job.Bank, name)
}
