package training

import (
	"context"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/nas"
	"github.com/paretopress/paretopress/sparseft"
)

// Validate checks a training job whose defaults are set. It reads no files.
func Validate(job jobs.Training) error {
	if err := job.Validate(); err != nil {
		return err
	}
	_, err := job.Options("", 1)
	return err
}

// Options returns the trainer's options for a job; see [jobs.Training.Options].
func Options(j jobs.Training, digest string, parameters int64) (sparseft.Options, error) {
	return j.Options(digest, parameters)
}

// Plan describes a training before it begins.
type Plan struct {
	Model        string  `json:"model"` // for people
	Method       string  `json:"method"`
	Objective    string  `json:"objective"`
	LearningRate float64 `json:"learning_rate"`     // peak of the schedule
	Trainable    int64   `json:"trainable"`         // parameters
	Targets      int     `json:"targets"`           // matrices
	Examples     int     `json:"examples"`          // windows or instructions to train on
	HeldOut      int     `json:"held_out"`          // examples to measure on
	Cut          int     `json:"cut,omitempty"`     // examples that are truncated to a window
	Left         int     `json:"left,omitempty"`    // examples left out because they have nothing to predict
	Note         string  `json:"note,omitempty"`    // what a person should know about the text
	NoPEFT       string  `json:"no_peft,omitempty"` // why the model gets no PEFT adapter from a method that has one
	Steps        int     `json:"steps"`
	// Tokens is the number of tokens to train on, forward and backward. For instructions it is an
	// estimate from their mean length.
	Tokens     int64 `json:"tokens"`
	DeltaBytes int64 `json:"delta_bytes"`      // of values, indices and factors
	Regrow     int64 `json:"regrow,omitempty"` // maximum number of pruned weights that the delta regrows, at 2 bytes each
	Bytes      int64 `json:"bytes"`            // stored bytes of the model before the training
	Beside     int64 `json:"beside"`           // bytes that the training adds: the part of the delta that cannot be merged
}

// NewPlan returns the plan of a training job, without a training folder. It returns the errors that
// [Prepare] would find. It downloads the model from the Hugging Face hub with h if necessary.
func NewPlan(ctx context.Context, job jobs.Training, h *hub.Client) (Plan, error) {
	pool := evaluator.NewPool(evaluator.Options{Cache: -1, Hub: h})
	defer pool.Close() // opened for reading only
	t, err := openJob(ctx, pool, "", job)
	if err != nil {
		return Plan{}, err
	}
	defer t.close()
	if err := t.slot.Checkpoint.Check(); err != nil { // or the result could not be exported
		return Plan{}, err
	}
	if t.teachesItself() {
		return Plan{}, fault.Mark(fault.ErrJob, jobs.ErrOwnTeacher)
	}
	trainer, err := sparseft.New(t.targets, t.options)
	if err != nil {
		return Plan{}, jobs.OptionError(err)
	}
	p := Plan{
		Model: t.slot.Config().Summary(job.ModelName()), Method: job.Method, Objective: job.Objective, LearningRate: t.options.LearningRate,
		Trainable: trainer.Trainable(), Targets: len(t.targets), Examples: len(t.train.tokens), HeldOut: len(t.measured()), Cut: t.train.truncated(), Left: t.train.skipped,
		Note: t.note, Steps: t.options.Steps, Tokens: t.tokens(),
		Regrow: min(t.regrow, trainer.Trainable()),
	}
	if m := t.options.Method; !m.Dense() && m != sparseft.LoRA && m != sparseft.DSEE {
		if err := checkSparsePEFT(t.slot.Config()); err != nil {
			p.NoPEFT = err.Error()
		}
	}
	for i := range t.targets {
		n := trainer.DeltaBytes(i)
		p.DeltaBytes += n
		if !t.merges(i) {
			p.Beside += n
		}
	}
	p.Bytes, _, err = t.levels.Bytes(t.slot.Config())
	return p, err
}

// teachesItself reports whether the training is a distillation of a model from itself, which has
// nothing to learn.
func (t *training) teachesItself() bool {
	key := t.slot.Key
	return t.job.Objective == jobs.ObjectiveKL && t.supernet == nil && len(t.base) == 0 && (key.TeacherDigest == "" || key.TeacherDigest == key.Digest)
}

// tokens returns the number of tokens of the whole training: for instructions an estimate from
// their mean length.
func (t *training) tokens() int64 {
	microbatches := t.options.Steps * t.options.Accumulation
	if t.supernet != nil { // which see the same examples
		microbatches /= nas.PerStep
	}
	return t.train.total() * int64(microbatches) * int64(t.job.Batch) / int64(len(t.train.tokens))
}

// merges reports whether the delta of a target will be merged into its weights. It predicts the
// decision of [deploy].
func (t *training) merges(target int) bool {
	if t.options.Method == sparseft.Scales {
		return true
	}
	level, leveled := t.base[t.targets[target].Name]
	if _, pruned := level.Weights.(*packed.Bitmask); pruned {
		low := t.options.Method == sparseft.LoRA || t.options.Method == sparseft.DSEE
		return !low || t.options.LowRank == sparseft.MergedMasked
	}
	return !leveled || narrowed(level)
}

// total returns the number of tokens of all examples.
func (e examples) total() (n int64) {
	for _, tokens := range e.tokens {
		n += int64(len(tokens))
	}
	return n
}
