package rundir

import (
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/level"
)

// Prepared holds the inputs that a run is pinned to: the content of prepared.json. It identifies
// inputs by digest and not by path, so that it does not depend on the machine.
type Prepared struct {
	Model       string          `json:"model"`                   // SHA-256 of the model
	Teacher     string          `json:"teacher,omitempty"`       // SHA-256 of the model that KL divergences are measured from, if it is another
	Text        string          `json:"text"`                    // SHA-256 of the text
	HeldOutText string          `json:"held_out_text,omitempty"` // SHA-256 of the held-out text, if it is a separate one
	Task        string          `json:"task,omitempty"`          // SHA-256 of the file of questions, if there is one
	Imatrix     string          `json:"imatrix,omitempty"`       // SHA-256 of the importance file that takes the place of calibration
	SeqLen      int             `json:"seq_len"`
	Numerics    string          `json:"numerics"`
	Evaluator   string          `json:"evaluator,omitempty"` // what computes, with its version and device; empty: the engine
	Calibration []int           `json:"calibration"`         // numbers of the windows
	Search      []int           `json:"search"`
	HeldOut     []int           `json:"held_out"`
	Domains     []corpus.Domain `json:"domains,omitempty"` // of the held-out windows, if there are several texts
	Bank        *bank.Header    `json:"bank,omitempty"`    // header of the bank, if any level needs calibration
	Reading     corpus.Reading  `json:"reading,omitempty"` // of the texts
	Prices      string          `json:"prices,omitempty"`  // how samples price the levels, which are then built when somebody asks for them; empty: all are built first
	Experts     string          `json:"experts,omitempty"` // how stacks of experts are rounded; empty: all under one Gram matrix
	// AsLlamaCpp says that prices and scores include how llama.cpp rounds the inputs of matrices.
	AsLlamaCpp bool   `json:"as_llama_cpp,omitempty"`
	Blocks     int    `json:"blocks,omitempty"` // transformer blocks of the model, with Prices
	Space      string `json:"space"`            // digest of space.json
	Target     string `json:"target,omitempty"` // target of the search, if it differs from the job's: see [space.Of]
	DenseBytes int64  `json:"dense_bytes"`      // size of the model with 16 bits per weight
	Vocab      int    `json:"vocab"`            // size of the vocabulary
	// Answers has the range of each calibration window whose predictions count, if the calibration
	// data consists of token sequences; see [corpus.Sequence].
	Answers [][2]int `json:"answers,omitempty"`
}

// Digests returns the digest of each of [jobs.Run.Inputs], by its key.
func (p *Prepared) Digests() map[string]*string {
	return map[string]*string{"model": &p.Model, "teacher": &p.Teacher, "text": &p.Text, "held-out-text": &p.HeldOutText, "task": &p.Task, "imatrix": &p.Imatrix}
}

// ComputedBy identifies how the run's scores are computed.
func (p Prepared) ComputedBy() string {
	if p.Evaluator == "" {
		return p.Numerics
	}
	return p.Numerics + " " + p.Evaluator
}

// BankID returns the id of the run's bank, empty if it needs none.
func (p Prepared) BankID() string {
	if p.Bank == nil {
		return ""
	}
	return p.Bank.ID()
}

// Edition returns the edition of the run's levels.
func (p Prepared) Edition() level.Edition {
	if p.Bank == nil {
		return level.SecondEdition
	}
	return level.EditionOf(p.Bank.Operators)
}

// OnDemand reports whether levels are built only when a candidate needs them. Otherwise the run
// builds every level of its space before the search.
func (p Prepared) OnDemand() bool { return p.Prices != "" }

// ReadPrepared returns what the run in a folder is pinned to, or nil if it has not been prepared
// yet. A run without a folder has not.
func ReadPrepared(folder string) (*Prepared, error) {
	if folder == "" {
		return nil, nil
	}
	p := new(Prepared)
	err := durable.ReadJSON(filepath.Join(folder, jobdir.Prepared), p)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return p, err
}
