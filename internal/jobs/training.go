package jobs

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
)

// Objectives of a training.
const (
	ObjectiveKL  = "kl"  // distillation: the KL divergence from the predictions of the dense model
	ObjectiveNLL = "nll" // negative log-likelihood of the next token
)

// SupportFree is the support of a training that may regrow weights of a model that was pruned to
// less than its target size.
const SupportFree = "free"

// Parts of a text that a training can use, and PartHeldOut, which it is measured on: every fourth
// window.
const (
	PartHeldOut     = "held-out"
	PartAll         = "all"         // all windows that are not held out
	PartCalibration = "calibration" // the first two of every four, since the search of a run scores its candidates on the third
)

// Training is the job of a training: the content of a training folder's finetune.yaml. Fields are
// never removed. A zero field means its default; see [Training.SetDefaults].
type Training struct {
	// Name is the name of the training, by default the model and the method.
	Name string `json:"name,omitempty" yaml:"name,omitempty"`
	// Model is a model reference, as in [Run].
	Model string `json:"model" yaml:"model"`
	// Teacher is a reference to the model to distil from, as in [Run].
	Teacher string `json:"teacher,omitempty" yaml:"teacher,omitempty"`
	// Config is a file with the levels of the compressed model. If it is empty, the model is dense.
	Config string `json:"config,omitempty" yaml:"config,omitempty"`
	// Bank is the folder of the bank for levels that need calibration.
	Bank string `json:"bank,omitempty" yaml:"bank,omitempty"`
	// Text is the text file to train on. A file of JSON has instructions, and only their answers
	// count.
	Text string `json:"text,omitempty" yaml:"text,omitempty"`
	// Instructions says that Text has instructions though it does not end with .jsonl or .ndjson.
	// Only trainings that began before JSON was recognised by its content need it.
	Instructions bool `json:"instructions,omitempty" yaml:"instructions,omitempty"`
	// AsBytes says that Text is read as a run read it that began before texts were decoded; see
	// package evalworker/corpus. It is set for the healing of such a run.
	AsBytes bool `json:"as-bytes,omitempty" yaml:"as-bytes,omitempty"`
	// SeqLen is the number of tokens per window, or the maximum length of an instruction.
	SeqLen int `json:"seq-len" yaml:"seq-len"`
	// MaxWindows is the maximum number of windows of the text to use; 0 means all.
	MaxWindows int `json:"max-windows,omitempty" yaml:"max-windows,omitempty"`
	// Part is all or calibration.
	Part string `json:"part" yaml:"part"`
	// Objective is kl or nll.
	Objective string `json:"objective" yaml:"objective"`
	// Temperature is the temperature of kl.
	Temperature float64 `json:"temperature,omitempty" yaml:"temperature,omitempty"`
	// Method is spiel-ag, spiel-ma, static-grad, static-random, lora, dsee, full or scales.
	Method string `json:"method" yaml:"method"`
	// Density is the number of trainable weights, as a fraction of all parameters of the model.
	Density float64 `json:"density,omitempty" yaml:"density,omitempty"`
	// Params is the number of trainable weights.
	Params int64 `json:"params,omitempty" yaml:"params,omitempty"`
	// Rank is the rank of lora and dsee.
	Rank int `json:"rank,omitempty" yaml:"rank,omitempty"`
	// Alpha is the scale of lora and dsee: products are multiplied by alpha/rank.
	Alpha float64 `json:"alpha,omitempty" yaml:"alpha,omitempty"`
	// LowRank is unmerged or merged-masked.
	LowRank string `json:"low-rank,omitempty" yaml:"low-rank,omitempty"`
	// Support is restricted (to the weights that pruning kept) or free.
	Support string `json:"support,omitempty" yaml:"support,omitempty"`
	// Size is the maximum size of the model with support free, such as 90MB. Pruned weights are
	// regrown up to this size.
	Size string `json:"size,omitempty" yaml:"size,omitempty"`
	// Steps is the number of optimizer steps.
	Steps int `json:"steps" yaml:"steps"`
	// Batch is the number of windows or instructions per microbatch.
	Batch int `json:"batch" yaml:"batch"`
	// Accumulation is the number of microbatches per step.
	Accumulation int `json:"accumulation" yaml:"accumulation"`
	// LearningRate is the peak of the schedule. Its default depends on the method and the size of
	// the model.
	LearningRate float64 `json:"learning-rate,omitempty" yaml:"learning-rate,omitempty"`
	// Warmup is the number of steps during which the learning rate rises.
	Warmup int `json:"warmup,omitempty" yaml:"warmup,omitempty"`
	// Scheduler is constant, linear or cosine.
	Scheduler string `json:"scheduler,omitempty" yaml:"scheduler,omitempty"`
	// WeightDecay is the decay towards the original weights.
	WeightDecay float64 `json:"weight-decay,omitempty" yaml:"weight-decay,omitempty"`

	// ReselectionSteps is S of SpIEL.
	ReselectionSteps int `json:"reselection-steps,omitempty" yaml:"reselection-steps,omitempty"`
	// SelectionAccumulationSteps is γ of SpIEL.
	SelectionAccumulationSteps int `json:"selection-accumulation-steps,omitempty" yaml:"selection-accumulation-steps,omitempty"`
	// InitialReselectionRate is r0 of SpIEL.
	InitialReselectionRate float64 `json:"initial-reselection-rate,omitempty" yaml:"initial-reselection-rate,omitempty"`
	// CrossTensor allows SpIEL to move the budget between tensors.
	CrossTensor bool `json:"cross-tensor,omitempty" yaml:"cross-tensor,omitempty"`

	// Subnets is the folder of a run with a space of sub-blocks, whose subnetworks are trained
	// together.
	Subnets string `json:"subnets,omitempty" yaml:"subnets,omitempty"`
	// Smallest is the size of the smallest of them, as a fraction of the weights of all sub-blocks.
	Smallest float64 `json:"smallest,omitempty" yaml:"smallest,omitempty"`

	// Seed determines all random choices.
	Seed uint64 `json:"seed" yaml:"seed"`
	// Numerics is exact or fast.
	Numerics string `json:"numerics" yaml:"numerics"`
	// ModelDigest, TextDigest and ConfigDigest are the SHA-256 of the contents. A training that a
	// person starts has them where a file has changed since an earlier training of the same name.
	ModelDigest  string `json:"model-digest,omitempty" yaml:"model-digest,omitempty"`
	TextDigest   string `json:"text-digest,omitempty" yaml:"text-digest,omitempty"`
	ConfigDigest string `json:"config-digest,omitempty" yaml:"config-digest,omitempty"`
}

// SetDefaults sets every zero field that has a default that does not depend on the model.
func (j *Training) SetDefaults() {
	set(&j.Model, Builtin)
	set(&j.SeqLen, 512)
	set(&j.Part, PartAll)
	set(&j.Method, "spiel-ag")
	if j.Config != "" {
		set(&j.Objective, ObjectiveKL)
	}
	set(&j.Objective, ObjectiveNLL)
	if j.Objective == ObjectiveKL {
		set(&j.Temperature, 1)
	}
	if j.Params == 0 && j.Method != "full" && j.Method != "scales" && !(j.Method == "lora" && j.Rank != 0) {
		set(&j.Density, 0.02)
	}
	if j.Subnets != "" {
		set(&j.Smallest, 0.5)
	}
	set(&j.Steps, 70)
	set(&j.Batch, 8)
	set(&j.Accumulation, 1)
	set(&j.Numerics, NumericsExact)
	set(&j.Name, strings.TrimSuffix(j.ModelName(), ".gguf")+"-"+j.Method)
}

// ModelName returns a short name of the model, like [Run.ModelName].
func (j Training) ModelName() string { return Run{Model: j.Model}.ModelName() }

// Tokens returns the maximum number of tokens that the whole training uses.
func (j Training) Tokens() int64 {
	return int64(j.Steps) * int64(j.Batch) * int64(j.Accumulation) * int64(j.SeqLen)
}

// Validate returns the first error in a job whose defaults are set, except errors that only the
// trainer can find. It reads no files.
func (j Training) Validate() error {
	if err := validateText(j.Model, j.SeqLen, j.MaxWindows); err != nil {
		return err
	}
	switch {
	case j.Text == "" && j.Model != Builtin: // a training writes no text of its own
		return fault.Setting("text", "model %s needs a text to train on", j.Model)
	case j.Steps < 1:
		return fault.Setting("steps", "%d, want at least 1", j.Steps)
	case j.Batch < 1 || j.Batch > 1<<16:
		return fault.Setting("batch", "%d, want 1 to %d", j.Batch, 1<<16)
	case j.Accumulation < 1 || j.Accumulation > 1<<16:
		return fault.Setting("accumulation", "%d, want 1 to %d", j.Accumulation, 1<<16)
	case j.Density != 0 && j.Params != 0:
		return errors.New("--density, --params: give one of them")
	case math.IsNaN(j.Temperature) || j.Temperature < 0 || j.Temperature > 100:
		return fault.Setting("temperature", "%v, want 0 to 100", j.Temperature)
	case j.Support == SupportFree && j.Size == "":
		return fault.Setting("support", "%s needs --size, the maximum size of the model with its regrown weights, such as 90MB", SupportFree)
	case j.Support != SupportFree && j.Size != "":
		return fault.Setting("size", "this setting needs --support %s", SupportFree)
	case j.Size != "":
		if size, err := ParseSize(j.Size); err != nil {
			return fault.Setting("size", "%w", err)
		} else if size < 1 {
			return fault.Setting("size", "%q is not a size such as 90MB", j.Size)
		}
	}
	switch {
	case j.Subnets != "" && j.Config != "":
		return fault.Setting("subnets", "subnetworks can only be trained from an uncompressed model; leave out --config")
	case j.Subnets != "" && j.HasInstructions():
		return fault.Setting("text", "subnetworks are trained on plain text, not on JSON lines such as prompts with answers; "+
			"save the texts of %s as prose in a .txt file, or give it to nas --examples", filepath.Base(j.Text))
	case j.Subnets == "" && j.Smallest != 0:
		return fault.Setting("smallest", "this setting needs --subnets")
	case j.Smallest != 0 && !(j.Smallest > 0 && j.Smallest < 1):
		return fault.Setting("smallest", "%v, want a fraction between 0 and 1", j.Smallest)
	}
	return cmp.Or(
		oneOf("part", j.Part, PartAll, PartCalibration),
		oneOf("numerics", j.Numerics, NumericsExact, NumericsFast),
		oneOf("objective", j.Objective, ObjectiveKL, ObjectiveNLL),
	)
}

// ErrOwnTeacher is the error of a distillation of a model from itself.
var ErrOwnTeacher = fmt.Errorf("--objective %s: the model would learn nothing from its own predictions; give "+
	"--config to compress it, --teacher to distill from another model, or --objective %s", ObjectiveKL, ObjectiveNLL)

// TeachesItself reports whether the job distils a model from itself, as far as its fields tell.
func (j Training) TeachesItself() bool {
	return j.Objective == ObjectiveKL && j.Config == "" && j.Teacher == "" && j.Subnets == ""
}

// HasInstructions reports whether the text must be a file of instructions, as far as the job says.
func (j Training) HasInstructions() bool {
	ext := filepath.Ext(j.Text)
	return j.Instructions || ext == ".jsonl" || ext == ".ndjson"
}

// HasInstructions reports whether a text is a file of instructions, by its name: .jsonl, .ndjson or
// .json, in small or capital letters.
func HasInstructions(text string) bool {
	return slices.Contains([]string{".jsonl", ".ndjson", ".json"}, strings.ToLower(filepath.Ext(text)))
}
