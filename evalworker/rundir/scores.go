package rundir

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/search"
)

// NumericsVersion is part of the digest of every score. Increase it when a change to this program
// changes the bits of exact scores, so that old scores are not used with new ones.
const NumericsVersion = 2

// scoreDigest returns the digest that identifies the score of a phenotype (see [Run.Phenotype]) on
// some windows: a SHA-256 of all inputs of the score.
func (r *Run) scoreDigest(phenotype string, w corpus.Windows) string {
	bank := ""
	if phenotype != search.LevelDense {
		bank = r.Prepared.BankID()
	}
	if phenotype != search.LevelDense && r.Prepared.AsLlamaCpp {
		bank += " as llama.cpp"
	}
	about := durable.EncodeJSON(struct {
		Version   int    `json:"version"`
		Numerics  string `json:"numerics"`
		Model     string `json:"model"`
		Teacher   string `json:"teacher,omitempty"`
		Bank      string `json:"bank"`
		Phenotype string `json:"phenotype"`
		SeqLen    int    `json:"seq_len"`
		Fitness   string `json:"fitness,omitempty"`
	}{NumericsVersion, r.Prepared.ComputedBy(), r.Prepared.Model, r.Prepared.Teacher, bank, phenotype, r.Prepared.SeqLen, r.measuredBy()})
	return durable.Digest(about, w.Encode())
}

// measuredBy returns what the [Score.Numbers] of the run depend on; empty if it has none. Nobody
// knows what a command reads, so a run with another name or seed measures again.
func (r *Run) measuredBy() string {
	if j := r.Job; j.Measures() {
		return fmt.Sprintf("%q %q %q %q %d", j.OwnNumbers(), j.FitnessCommand, r.Prepared.Task, j.Name, j.Seed)
	}
	return ""
}

// Phenotype returns the digest of a candidate's levels, or "dense" for an empty candidate, which
// stands for the dense model.
func (r *Run) Phenotype(c search.Candidate) string {
	if len(c) == 0 {
		return search.LevelDense
	}
	return r.Space.Phenotype(c)
}

// ReadScore returns the score with the given digest. ok is false if it does not exist yet.
func (r *Run) ReadScore(digest string) (s Score, ok bool, err error) {
	name := filepath.Join(r.Folder, jobdir.Scores, digest+".json")
	if err := durable.ReadJSON(name, &s); errors.Is(err, fs.ErrNotExist) {
		return s, false, nil
	} else if err != nil {
		return s, false, fmt.Errorf("evalworker: %w", err)
	}
	if n := len(s.Windows); s.Digest != digest || s.Failed == "" && (n == 0 || !s.Has(n)) {
		return s, false, fault.Mark(fault.ErrDamaged, fmt.Errorf("evalworker: %s is not the score that its name says", name))
	}
	return s, true, nil
}

// WriteScore stores a score. It may replace a score with the same digest from another worker, which
// has the same numbers.
func (r *Run) WriteScore(s Score) error {
	if err := durable.Write(filepath.Join(r.Folder, jobdir.Scores, s.Digest+".json"), durable.EncodeJSON(s)); err != nil {
		return fmt.Errorf("evalworker: %w", err)
	}
	return r.UploadScore(s.Digest + ".json")
}

// Identify checks that a trial fits the space and the part of the text, and returns its phenotype
// and the digest of its score.
func (r *Run) Identify(t search.Trial, part corpus.Windows) (phenotype, digest string, err error) {
	if len(t.Candidate) > 0 {
		if err := r.Space.Check(t.Candidate); err != nil {
			return "", "", fault.Mark(fault.ErrCandidate, err)
		}
	}
	if len(t.Windows) == 0 || slices.Min(t.Windows) < 0 || slices.Max(t.Windows) >= part.Len() {
		return "", "", fault.Mark(fault.ErrCandidate, fmt.Errorf("evalworker: trial %d is for windows %v, the text has %d", t.ID, t.Windows, part.Len()))
	}
	phenotype = r.Phenotype(t.Candidate)
	digest = r.scoreDigest(phenotype, part.Pick(t.Windows))
	if t.Slope { // it has a number for each level of the space
		digest = durable.Digest([]byte("slope "+r.Prepared.Space+" "+r.Prepared.BankID()), []byte(digest))
	}
	return phenotype, digest, nil
}

// IdentifyIn is [Run.Identify] for a trial of an ask, which may want its refined form.
func (r *Run) IdentifyIn(a Ask, t search.Trial, part corpus.Windows) (phenotype, digest string, err error) {
	phenotype, digest, err = r.Identify(t, part)
	if header, ok := a.Refined[phenotype]; ok {
		digest = durable.Digest([]byte("refined "+header.ID()), []byte(digest))
	}
	return phenotype, digest, err
}

// Stamp records where and when a score was computed.
func Stamp(s *Score) {
	s.Host = machine.Name()
	s.Kernel = kernel.Active()
	s.When = time.Now().UTC()
}

// UploadScore puts a file of the folder for scores into the store, if the run folder is a copy:
// nobody else would ever see it.
func (r *Run) UploadScore(name string) error {
	if r.Upload == nil {
		return nil
	}
	data, err := durable.ReadFile(filepath.Join(r.Folder, jobdir.Scores, name))
	if err != nil {
		return fmt.Errorf("evalworker: %w", err)
	}
	return r.Upload.Put(name, data)
}

// answersFile returns the path of the answers of the model that has the given score on held-out
// text, by the digest of the score.
func (r *Run) answersFile(score string) string {
	return filepath.Join(r.Folder, jobdir.Scores, score+".answers")
}

// WriteAnswers stores a model's answers to the questions of the job's task.
func (r *Run) WriteAnswers(score string, given []int) error {
	if err := durable.Write(r.answersFile(score), durable.EncodeJSON(given)); err != nil {
		return fmt.Errorf("evalworker: %w", err)
	}
	return r.UploadScore(filepath.Base(r.answersFile(score)))
}

// ReadAnswers reads a file of answers. It returns nil if there is none, if it is damaged, or if the
// model's output was not finite.
func (r *Run) ReadAnswers(score string) (given []int) {
	if durable.ReadJSON(r.answersFile(score), &given) != nil {
		return nil
	}
	return given
}
