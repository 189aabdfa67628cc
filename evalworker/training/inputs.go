package training

import (
	"bytes"
	"context"
	"encoding/gob"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hidden"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/workflows/payload"
)

// ExamplesFile is a file of training folders that were copied to another machine. It takes the
// place of the text, which that machine does not have.
const ExamplesFile = "examples"

// Inputs are what a training reads, beside the model itself.
type Inputs struct {
	Model    string           // SHA-256
	Teacher  string           // SHA-256 of the model to distil from, if it is another
	Levels   level.Assignment // that the model is compressed to
	Examples []byte           // the content of ExamplesFile
}

// ReadInputs returns the inputs of the training in a folder. It needs no weights. b is the bank of
// the job, nil if that has none.
func ReadInputs(ctx context.Context, pool *evaluator.Pool, folder string, b *bank.Bank) (in Inputs, err error) {
	job, err := jobs.ReadTraining(folder)
	if err != nil {
		return in, err
	}
	job = job.WithCopies(folder)
	t := &training{folder: folder, job: job}
	if t.slot, err = t.acquire(ctx, pool); err != nil {
		return in, err
	}
	defer pool.Release(t.slot)
	in.Model, in.Teacher = t.slot.Key.Digest, t.slot.Key.TeacherDigest
	if job.Config != "" {
		if in.Levels, err = evaluator.ReadNames(job.Config, t.slot.Config(), b); err != nil {
			return in, err
		}
	}
	if err := t.read(); err != nil {
		return in, err
	}
	config, err := t.configDigest()
	if err != nil {
		return in, err
	}
	var data bytes.Buffer
	err = gob.NewEncoder(&data).Encode(storedInputs{t.text.Reading, t.train.store(), t.heldOut.store(), t.text.Digest, config})
	in.Examples = data.Bytes()
	return in, err
}

// storedInputs is the content of ExamplesFile, in the encoding of package gob.
type storedInputs struct {
	Reading        corpus.Reading
	Train, HeldOut storedExamples
	Text, Config   string // SHA-256 of the user's files, which the other machine never sees
}

// storedExamples are [examples].
type storedExamples struct {
	Tokens  [][]int32
	Counted [][]bool
	Cut     []bool
	Skipped int
}

func (e examples) store() storedExamples {
	return storedExamples{e.tokens, e.counted, e.cut, e.skipped}
}

func (s storedExamples) examples() examples {
	return examples{tokens: s.Tokens, counted: s.Counted, cut: s.Cut, skipped: s.Skipped}
}

// readStored reads the examples of a copied folder. It reports whether there are any.
func (t *training) readStored() (bool, error) {
	name := filepath.Join(t.folder, ExamplesFile)
	f, err := os.Open(name)
	if t.folder == "" || errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer func() { _ = f.Close() }() // opened for reading only
	var in storedInputs
	if err := gob.NewDecoder(f).Decode(&in); err != nil {
		return false, fault.Mark(fault.ErrDamaged, fmt.Errorf("%s: %w", name, err))
	}
	t.text = corpus.Source{Name: t.job.Text, Reading: in.Reading, Digest: in.Text}
	t.storedConfig = in.Config
	t.train, t.heldOut = in.Train.examples(), in.HeldOut.examples()
	return true, nil
}

// Made returns the names of the files that [Prepare], [Run] and [Finish] have written into a
// folder, with slashes.
func Made(folder string) (names []string, err error) {
	for _, name := range []string{PreparedFile, CheckpointFile, DeltaFile, ResultFile} {
		if _, err := os.Stat(filepath.Join(folder, name)); err == nil {
			names = append(names, name)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	adapter, err := hidden.ReadDir(filepath.Join(folder, jobdir.PEFT))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, f := range adapter {
		names = append(names, jobdir.PEFT+"/"+f.Name())
	}
	return names, nil
}

// Adopt writes the result of a training whose other files were copied into folder, with their
// paths.
func Adopt(folder string, out payload.FinishFinetuneResult) (payload.FinishFinetuneResult, error) {
	out.Delta = filepath.Join(folder, DeltaFile)
	if out.PEFT != "" {
		out.PEFT = filepath.Join(folder, jobdir.PEFT)
	}
	return out, writeResult(folder, out)
}

// writeResult writes the file that says that a training has ended.
func writeResult(folder string, out payload.FinishFinetuneResult) error {
	data, err := json.MarshalIndent(out, "", "  ")
	if err != nil {
		return fmt.Errorf("%s: %w", ResultFile, err)
	}
	return durable.Write(filepath.Join(folder, ResultFile), append(data, '\n'))
}

// configDigest returns the SHA-256 of the user's file of levels. A copied folder has the same
// levels in another form, so the digest comes with its examples.
func (t *training) configDigest() (string, error) {
	if t.storedConfig != "" {
		return t.storedConfig, nil
	}
	return ConfigDigest(t.job.Config)
}
