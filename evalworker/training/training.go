package training

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/sparseft"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Names in a training folder, whose finetune.yaml the caller writes.
const (
	PreparedFile   = jobdir.Prepared   // the inputs, and the scores before the training
	CheckpointFile = jobdir.Checkpoint // the trainer's state, replaced regularly
	DeltaFile      = jobdir.Delta      // written by Finish
	ResultFile     = jobdir.Result     // written by Finish, last
)

// preparedTraining holds the inputs that a training is pinned to: the content of prepared.json.
type preparedTraining struct {
	Model    string              `json:"model"`             // SHA-256 of the model
	Teacher  string              `json:"teacher,omitempty"` // SHA-256 of the model to distil from, if it is another
	Levels   string              `json:"levels,omitempty"`  // digest of the levels that it is compressed to
	Examples string              `json:"examples"`          // digest of the training examples
	HeldOut  string              `json:"held_out"`          // digest of the held-out examples
	Options  sparseft.Options    `json:"options"`           // of the trainer
	Regrow   int64               `json:"regrow,omitempty"`  // maximum number of pruned weights to regrow
	Subnets  string              `json:"subnets,omitempty"` // digests of the subnetworks that are trained together
	Before   payload.HeldOutLoss `json:"before"`            // scores on the held-out examples
	Bytes    int64               `json:"bytes"`             // of the model as it is stored
	Reading  corpus.Reading      `json:"reading,omitempty"` // of the text

	// Text and Config are the SHA-256 of the text and of the file of levels. Trainings that began
	// before these were recorded have none.
	Text   string `json:"text,omitempty"`
	Config string `json:"config,omitempty"`
}

// training is an open training folder: the model, the examples and the weights to train.
type training struct {
	folder  string
	job     jobs.Training
	slot    *evaluator.Slot
	base    model.Variant
	levels  level.Assignment
	text    corpus.Source
	train   examples
	heldOut examples
	note    string // what a person should know about the text; empty: nothing
	options sparseft.Options
	targets []sparseft.TargetModule
	regrow  int64 // maximum number of pruned weights to regrow in all targets

	supernet *supernet // nil: the model alone is trained

	close func()

	storedConfig string // see configDigest
}

// open opens a training folder. The caller must close it.
func open(ctx context.Context, p *evaluator.Pool, folder string) (*training, error) {
	job, err := jobs.ReadTraining(folder)
	if err != nil {
		return nil, err
	}
	return openJob(ctx, p, folder, job.WithCopies(folder))
}

// openJob opens the model, bank, levels and text of a job. The caller must close it.
func openJob(ctx context.Context, p *evaluator.Pool, folder string, job jobs.Training) (*training, error) {
	t := &training{folder: folder, job: job}
	s, err := t.acquire(ctx, p)
	if err != nil {
		return nil, err
	}
	t.slot = s
	var b *bank.Bank
	t.close = func() {
		p.Release(s)
		if b != nil {
			b.Close() // opened for reading only
		}
	}
	if job.Bank != "" {
		b, err = s.OpenBank(job.Bank)
	}
	if err == nil {
		err = t.load(b)
	}
	if err != nil {
		t.close()
		return nil, err
	}
	return t, nil
}

// key returns the key of the training's model.
func (t *training) key() evaluator.Key {
	return evaluator.Key{Ref: t.job.Model, Digest: t.job.ModelDigest, Numerics: evaluator.MustParseNumerics(t.job.Numerics), Teacher: t.job.Teacher, Fold: evaluator.FoldOf(t.job.Bank)}
}

// acquire loads the training's model. The caller must release it.
func (t *training) acquire(ctx context.Context, p *evaluator.Pool) (*evaluator.Slot, error) {
	s, err := p.Acquire(ctx, t.key())
	if err != nil {
		return nil, err
	}
	if c := s.Config(); !evaluator.InEngine(c) {
		p.Release(s)
		return nil, fault.Job("architecture %s cannot be fine-tuned, because llama.cpp has to evaluate it and gives no gradients", c.Arch)
	}
	return s, nil
}

// load reads levels and examples and sets the options and targets.
func (t *training) load(b *bank.Bank) (err error) {
	c := t.slot.Config()
	if t.job.Config != "" {
		if t.levels, err = t.slot.ReadLevels(t.job.Config, b); err != nil {
			return err
		}
	}
	if t.base, err = t.slot.Variant(t.levels, b); err != nil {
		return err
	}
	if err := t.read(); err != nil {
		return err
	}
	for _, m := range c.TrainedModules(sparseft.Method(t.job.Method).Dense()) {
		if err := t.target(m); err != nil {
			return err
		}
	}
	if len(t.targets) == 0 {
		if t.job.Method == string(sparseft.Scales) {
			return fault.Job("--method %s: no linear module has a level with scales; "+
				"give a --config that quantizes some, or use run --size --heal on the original model", sparseft.Scales)
		}
		return fault.Job("there is nothing to train: every linear module is dropped")
	}
	if t.options, err = t.job.Options(t.slot.Digest(), c.Parameters()); err != nil {
		return err
	}
	if t.job.Subnets != "" {
		if t.supernet, err = readSupernet(t.job.Subnets, t.job.Smallest, t.slot); err != nil {
			return err
		}
	}
	return t.regrowth()
}

// read reads the examples. A training that has begun reads them as it did then.
func (t *training) read() (err error) {
	if stored, err := t.readStored(); stored || err != nil {
		return err
	}
	reading := corpus.Latest
	if t.folder != "" {
		var p preparedTraining
		if err := durable.ReadJSON(filepath.Join(t.folder, PreparedFile), &p); err == nil {
			reading = p.Reading
		} else if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if t.job.AsBytes {
		reading = corpus.AsBytes
	}
	if t.text, err = reading.Read(t.job.Text, t.job.TextDigest); err != nil {
		return err
	}
	examples := t.job.HasInstructions()
	if reading >= corpus.AsText { // the windows of a run are of all the text
		examples = (examples || t.text.JSON()) && t.job.Part == jobs.PartAll && t.job.Subnets == ""
	}
	if examples {
		all, err := instructionExamples(t.text, t.slot.Checkpoint, t.slot.Config().Within(t.job.SeqLen), 0)
		if err != nil {
			return err
		}
		if t.note, err = t.text.JoinedPlainly(t.slot.Checkpoint); err != nil {
			return err
		}
		t.train, t.heldOut = all.split()
		if len(t.heldOut.tokens) == 0 {
			return fault.Job("--text: %s gives %d examples; at least 4 are needed, since every fourth is held out", t.text.Name, len(all.tokens))
		}
		return nil
	}
	all, err := t.text.Cut(t.slot.Checkpoint, t.job.SeqLen, t.job.MaxWindows)
	if err != nil {
		return err
	}
	split, err := corpus.Divide(t.text.Name, all, t.job.SeqLen)
	if err != nil {
		return fault.Mark(fault.ErrJob, err)
	}
	t.train, t.heldOut = textExamples(split.Calibration), textExamples(split.HeldOut)
	if t.job.Part == jobs.PartAll {
		t.train.tokens = append(slices.Clone(t.train.tokens), split.Search.Tokens...)
	}
	return nil
}

// target adds a linear module to the targets, unless it is dropped or has no scales to train.
func (t *training) target(m model.Module) error {
	weights, err := model.Dense(t.slot.Checkpoint, m.Name)
	if err != nil {
		return err
	}
	if level, ok := t.base[m.Part]; ok && level.Weights == nil {
		return nil
	}
	if level, ok := t.base[m.Name]; ok {
		if level.Weights == nil {
			return nil
		}
		weights = level.Weights
	}
	rows, cols := weights.Shape()
	g := sparseft.TargetModule{Name: m.Name, Rows: rows, Cols: cols, Base: baseOf(weights)}
	if m.Count > 1 { // A narrower level has fewer experts.
		g.Experts = rows / (m.Rows / m.Count)
	}
	if _, quantized := g.Base.(sparseft.Quantized); !quantized && t.job.Method == string(sparseft.Scales) {
		return nil
	}
	if pruned, ok := weights.(*packed.Bitmask); ok {
		g.Mask = sparseft.NewMask(rows * cols)
		pruned.Kept(g.Mask.Keep)
	}
	t.targets = append(t.targets, g)
	return nil
}

// baseOf adapts the weights of a level to the trainer's interface, which is [sparseft.Quantized]
// for those that have scales.
func baseOf(w model.Weights) sparseft.Base {
	if q, ok := w.(packed.Rescalable); ok {
		if scales, _ := q.Scales(); len(scales) > 0 {
			return quantizedBase{decodedBase{w}, q}
		}
	}
	return decodedBase{w}
}

type decodedBase struct{ model.Weights }

func (d decodedBase) Rows(dst []float32, from, to int) { d.DecodeRows(from, to-from, dst) }

type quantizedBase struct {
	decodedBase
	stored packed.Rescalable
}

func (q quantizedBase) Scales() (scales []float32, group int) { return q.stored.Scales() }

func (q quantizedBase) Rescale(scales []float32) sparseft.Quantized {
	rescaled := q.stored.Rescale(scales)
	return quantizedBase{decodedBase{rescaled}, rescaled}
}

// workingWeights returns copies of the trainer's current weights for each target, and a variant of
// the model that uses them.
func (t *training) workingWeights(trainer *sparseft.Trainer) ([][]float32, model.Variant) {
	c, all := maps.Clone(t.base), make([][]float32, len(t.targets))
	for i, g := range t.targets {
		all[i] = make([]float32, g.Rows*g.Cols)
		trainer.Weights(i, all[i], 0, g.Rows)
		c[g.Name] = model.Replacement{Name: "in training", Weights: &model.Matrix{Rows: g.Rows, Cols: g.Cols, Data: all[i]}, Bias: t.base[g.Name].Bias, Inputs: t.base[g.Name].Inputs}
	}
	return all, c
}

// loss returns the loss of some examples. teacher may be nil.
func (t *training) loss(e examples, teacher evaluator.Teacher) evaluator.Loss {
	return evaluator.Loss{Teacher: teacher, Temperature: t.job.Temperature, Counted: e.counted, Predictions: 1}
}
