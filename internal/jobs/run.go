package jobs

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/search"
)

// Spaces that a job can search.
const (
	SpaceSparsity = search.Sparsity // a sparsity for each linear module
	SpaceQuant    = search.Quant    // a bit width for each linear module
	SpaceDrop     = search.Drop     // attention and MLP sub-blocks kept or dropped
	SpaceWidth    = search.Width    // sub-blocks kept or dropped, and MLPs narrowed
	SpaceJoint    = search.Joint    // sub-blocks dropped, or a bit width for each of their modules
)

// Search methods.
const (
	MethodGuided   = "guided"   // by gradients: a table of costs, a knapsack and steps
	MethodEvoPress = "evopress" // by mutations
	MethodNSGA2    = "nsga2"    // by a genetic algorithm, for the whole front
	MethodLINAS    = "linas"    // the same with a predictor of scores
	MethodRandom   = "random"
)

// Schedules of MethodEvoPress.
const (
	ScheduleScaled    = "scaled"    // offspring, stages and their windows depend on the budget
	SchedulePublished = "published" // EvoPress's own: 26 to 184 million tokens
)

// Evaluators: the program's own engine, and llama.cpp's libraries.
const (
	EvaluatorEngine = "engine"
	EvaluatorLlama  = "llama"
)

// Numerics of the evaluations: exact is float32, with results that are bit-identical on every CPU;
// fast is bfloat16 with sums in float32, bit-identical on one kind of CPU.
const (
	NumericsExact = "exact"
	NumericsFast  = "fast"
)

// Methods of the quant space.
const (
	QuantRTN      = "rtn"      // rounds each weight to nearest
	QuantImatrix  = "imatrix"  // weights errors by the mean squares of the inputs; ggml types only
	QuantGPTQ     = "gptq"     // with error feedback
	QuantActOrder = "actorder" // the same in the order of the inputs' size; integers only
	QuantCD       = "cd"       // refines codes and scales after that, by coordinate descent
)

// Where the inputs that levels are calibrated on come from.
const (
	CalibrateDense      = "dense"
	CalibrateSequential = "sequential"
)

// Builtin is the model reference of the small embedded model.
const Builtin = "builtin"

// Run is the job of a run: the content of a run folder's job.yaml. Fields are never removed. A zero
// field means its default; see [Run.SetDefaults].
type Run struct {
	// Name is the name of the run, by default the model and the space.
	Name string `json:"name,omitempty" yaml:"name,omitempty"`
	// Model is a folder, a .gguf file (absolute once stored), hf:owner/name (with @commit once
	// stored) or "builtin".
	Model string `json:"model" yaml:"model"`
	// Teacher is a reference to the model whose predictions the KL divergence is measured from. If it
	// is empty, it is Model itself.
	Teacher string `json:"teacher,omitempty" yaml:"teacher,omitempty"`
	// Text is the text file for calibration, search and, without HeldOutText, the final test. If it is
	// empty, "builtin" has its own, and other models write one.
	Text string `json:"text,omitempty" yaml:"text,omitempty"`
	// HeldOutText is a text file for the final test.
	HeldOutText string `json:"held-out-text,omitempty" yaml:"held-out-text,omitempty"`
	// Task is a file of multiple-choice questions that the final candidates answer; see package
	// evalworker/task.
	Task string `json:"task,omitempty" yaml:"task,omitempty"`
	// Imatrix is an importance file of llama.cpp, which takes the place of calibration: levels of
	// method imatrix are built from it.
	Imatrix string `json:"imatrix,omitempty" yaml:"imatrix,omitempty"`
	// Languages and VocabularyFrom prune the vocabulary to the scripts of some languages, and to the
	// tokens that some texts need. Once the job is complete, Model is the pruned copy, PrunedFrom is
	// the model that the user named, and VocabularyDigest identifies the copy.
	Languages        []string `json:"languages,omitempty" yaml:"languages,omitempty,flow"`
	VocabularyFrom   string   `json:"vocabulary-from,omitempty" yaml:"vocabulary-from,omitempty"`
	PrunedFrom       string   `json:"pruned-from,omitempty" yaml:"pruned-from,omitempty"`
	VocabularyDigest string   `json:"vocabulary-digest,omitempty" yaml:"vocabulary-digest,omitempty"`
	// SeqLen is the number of tokens per window.
	SeqLen int `json:"seq-len" yaml:"seq-len"`
	// MaxWindows is the maximum number of windows of the text to use; 0 means all.
	MaxWindows int `json:"max-windows,omitempty" yaml:"max-windows,omitempty"`
	// CalibrationTokens is the maximum number of tokens that Hessians are summed over.
	CalibrationTokens int64 `json:"calibration-tokens" yaml:"calibration-tokens"`
	// Calibrate is where the inputs for that come from: dense (or empty), the model as it is, or
	// sequential, blocks that are compressed already.
	Calibrate string `json:"calibrate,omitempty" yaml:"calibrate,omitempty"`
	// Space is sparsity, quant, drop, width or joint.
	Space string `json:"space" yaml:"space"`
	// Deployable is the runtime that must be able to load the result; see [Runtimes].
	// If it is empty, levels can have any form.
	Deployable string `json:"deployable,omitempty" yaml:"deployable,omitempty"`
	// Target is the size to search for: sparsity=0.5, bpw=3, size=90MB, drop=0.25. If it is empty,
	// the whole front is searched.
	Target string `json:"target,omitempty" yaml:"target,omitempty"`
	// Sizes has sizes of files, such as 4.5GB. The search of a whole front looks for the
	// best model of each, and the run ends with a file for llama.cpp of each.
	Sizes []string `json:"write,omitempty,flow" yaml:"write,omitempty,flow"`
	// Memory is what llama.cpp may hold, such as 8GB: weights, the cache of Context and buffers, or
	// what vLLM may without its buffers. The run chooses the types of the cache and leaves the rest
	// to the weights.
	Memory string `json:"memory,omitempty" yaml:"memory,omitempty"`
	// Context is the number of tokens that llama.cpp is to keep, with Memory; see [Run.ContextTokens].
	Context string `json:"context,omitempty" yaml:"context,omitempty"`
	// CacheTypes are the types that keys and values may have, in any pair: ggml's types, or f16 and
	// fp8 for vLLM. If the list is empty, keys and values share one of the types that every build
	// of the runtime supports on cards.
	CacheTypes []string `json:"cache-types,omitempty" yaml:"cache-types,omitempty,flow"`
	// Speed is the least number of tokens that a GGUF file is to generate in a second on Device.
	Speed float64 `json:"speed,omitempty" yaml:"speed,omitempty"`
	// Device is the speed of each type of ggml on the device that will run the file, as
	// [device.Table.Line] has it, or [DeviceAny] or [DeviceNone]. Without Speed, the fastest of
	// equally good mixes is taken.
	Device string `json:"device,omitempty" yaml:"device,omitempty"`
	// Method is guided, evopress, nsga2, linas or random.
	Method string `json:"method" yaml:"method"`
	// Objectives are the names of the objectives whose Pareto front is reported, of package
	// objective; by default bytes and kl.
	Objectives []string `json:"objectives,omitempty,flow" yaml:"objectives,omitempty,flow"`
	// Fitness is what the search goes by, see [objective.Fitness]. FitnessCommand prints it, within
	// FitnessLimit, if it is not this program's: a command line, or the name under which workers
	// allow one.
	Fitness        string        `json:"fitness,omitempty" yaml:"fitness,omitempty"`
	FitnessCommand string        `json:"fitness-command,omitempty" yaml:"fitness-command,omitempty"`
	FitnessLimit   time.Duration `json:"fitness-limit,omitempty" yaml:"fitness-limit,omitempty"`
	// SpeedCommand is the command that measures the objectives prefill and decode on a GGUF file. If
	// it is empty, the evaluator's own speed is measured.
	SpeedCommand string `json:"speed-command,omitempty" yaml:"speed-command,omitempty"`
	// Schedule is the schedule of evopress: scaled (to the budget) or published (in the paper, for
	// accelerators).
	Schedule string `json:"schedule,omitempty" yaml:"schedule,omitempty"`
	// Generations, Offspring, Survivors, StageTokens and Mutations replace numbers of that
	// schedule, and Population is the size of nsga2's and linas's; see [search.Settings].
	Generations int   `json:"generations,omitempty" yaml:"generations,omitempty"`
	Offspring   int   `json:"offspring,omitempty" yaml:"offspring,omitempty"`
	Survivors   []int `json:"survivors,omitempty" yaml:"survivors,omitempty,flow"`
	StageTokens []int `json:"stage-tokens,omitempty" yaml:"stage-tokens,omitempty,flow"`
	Mutations   int   `json:"mutations,omitempty" yaml:"mutations,omitempty"`
	Population  int   `json:"population,omitempty" yaml:"population,omitempty"`
	// Time is how long the search and refining may take after the first answer, such as 2h; 0 means
	// until Budget is spent and the answers are refined once.
	Time time.Duration `json:"time,omitempty" yaml:"time,omitempty"`
	// Budget is the number of tokens that the search may evaluate candidates on.
	Budget int64 `json:"budget" yaml:"budget"`
	// Seed determines all random choices.
	Seed uint64 `json:"seed" yaml:"seed"`
	// Numerics is exact or fast.
	Numerics string `json:"numerics" yaml:"numerics"`
	// Evaluator is engine or llama; empty: engine, or llama for models that it does not know.
	Evaluator string `json:"evaluator,omitempty" yaml:"evaluator,omitempty"`
	// SparsityMethod is sparsegpt, wanda, lowrank or magnitude.
	SparsityMethod string `json:"sparsity-method,omitempty" yaml:"sparsity-method,omitempty"`
	// SparsityStep is the step between two levels: below 1 a fraction of each module's weights,
	// from 1 on a number of weights that is the same in every module (EvoPress's Δ).
	SparsityStep float64 `json:"sparsity-step,omitempty" yaml:"sparsity-step,omitempty"`
	// SparsityPattern is a pattern such as 2:4, to use instead of steps. Each module has the
	// pattern or is dense.
	SparsityPattern string `json:"sparsity-pattern,omitempty" yaml:"sparsity-pattern,omitempty"`
	// QuantMethod is a method of integers in groups, such as gptq or rtn; if Deployable is set, it
	// is gptq, cd, rtn or, for gguf, imatrix.
	QuantMethod string `json:"quant-method,omitempty" yaml:"quant-method,omitempty"`
	// Widths are the numbers of channels that the MLPs of the width space may have, beside all; by
	// default a quarter, a half and three quarters.
	Widths []int `json:"widths,omitempty,flow" yaml:"widths,omitempty,flow"`
	// Groups are the numbers of KV heads, each with the query heads that share it, that attention in
	// the width space may have, beside all; by default none.
	Groups []int `json:"groups,omitempty,flow" yaml:"groups,omitempty,flow"`
	// Group is the number of weights that share a scale.
	Group int `json:"group,omitempty" yaml:"group,omitempty"`
	// Bits are the bit widths of the quant and joint spaces, 2 to 8.
	Bits []int `json:"bits,omitempty,flow" yaml:"bits,omitempty,flow"`
	// Types are the types of a deployable quant space: ggml types, or dense, int8, smooth-int8, fp8
	// and layouts such as 4b-g64, which +a8 gives inputs of 8 bits (int8+a8); for transformers also
	// nf4 and fp4, with dense alone. If types have equal size, the first is used and, with a
	// device, those that are faster there.
	Types []string `json:"types,omitempty,flow" yaml:"types,omitempty,flow"`
	// Imports are banks of levels that other tools have made, in the folder for banks, which the
	// search also chooses among: their names, each with @id once stored. With ImportOnly it has no
	// other levels, and a matrix without an imported one stays as it is.
	Imports    []string `json:"import,omitempty" yaml:"import,omitempty,flow"`
	ImportOnly bool     `json:"import-only,omitempty" yaml:"import-only,omitempty"`
	// Fold says whether scales are folded into the norms of a GGUF file: [FoldAuto] or [FoldNone].
	// Empty is none as well, and such a job judges weights on exact inputs, as the first versions
	// did.
	Fold string `json:"fold,omitempty" yaml:"fold,omitempty"`
	// Rotate stores the matrices of a GGUF file rotated, for a llama.cpp that rotates their inputs.
	Rotate bool `json:"rotate,omitempty" yaml:"rotate,omitempty"`
	// Refine says on how many tokens the answers are rounded again after the search: [RefineAuto],
	// [RefineNone] or a number. Empty is the same as none.
	Refine string `json:"refine,omitempty" yaml:"refine,omitempty"`
	// Heal says which points to fine-tune at the end: best (the search's answers), size=VALUE (the
	// best one of at most that size), front (all points with a score on held-out text) or, if it is
	// empty, none.
	Heal string `json:"heal,omitempty" yaml:"heal,omitempty"`
	// HealMethod, HealDensity, HealRank and HealLearningRate are the options of the [Training] that
	// heals a point.
	HealMethod       string  `json:"heal-method,omitempty" yaml:"heal-method,omitempty"`
	HealDensity      float64 `json:"heal-density,omitempty" yaml:"heal-density,omitempty"`
	HealRank         int     `json:"heal-rank,omitempty" yaml:"heal-rank,omitempty"`
	HealLearningRate float64 `json:"heal-learning-rate,omitempty" yaml:"heal-learning-rate,omitempty"`
	// HealSteps is the number of optimizer steps of that training, each on about healStep tokens.
	HealSteps int `json:"heal-steps,omitempty" yaml:"heal-steps,omitempty"`
	// Workers is the number of concurrent evaluations in this process. It does not affect results.
	Workers int `json:"workers,omitempty" yaml:"workers,omitempty"`
	// Bank is the folder for banks.
	Bank string `json:"bank,omitempty" yaml:"bank,omitempty"`
	// KnownAs is [Run.ModelName] as the run began, if the model has another name since; see [Run.At].
	KnownAs string `json:"known-as,omitempty" yaml:"known-as,omitempty"`
	// ModelDigest, TeacherDigest, TextDigest, HeldOutTextDigest, TaskDigest and ImatrixDigest are the
	// SHA-256 of the contents, filled in when the run is prepared.
	ModelDigest       string `json:"model-digest,omitempty" yaml:"model-digest,omitempty"`
	TeacherDigest     string `json:"teacher-digest,omitempty" yaml:"teacher-digest,omitempty"`
	TextDigest        string `json:"text-digest,omitempty" yaml:"text-digest,omitempty"`
	HeldOutTextDigest string `json:"held-out-text-digest,omitempty" yaml:"held-out-text-digest,omitempty"`
	TaskDigest        string `json:"task-digest,omitempty" yaml:"task-digest,omitempty"`
	ImatrixDigest     string `json:"imatrix-digest,omitempty" yaml:"imatrix-digest,omitempty"`
}

// SetDefaults sets every zero field that has a default, including those that depend on the space.
func (j *Run) SetDefaults() {
	if t, err := search.ParseTarget(j.Target); err == nil && strings.HasSuffix(j.Target, "%") {
		j.Target = t.String() // the same job as with a fraction
	}
	for i, name := range j.Types {
		j.Types[i] = typeName(name)
	}
	if j.Memory != "" {
		set(&j.Deployable, DeployableGGUF)
	}
	if n, err := ParseContext(j.Context); err == nil {
		j.Context = strconv.Itoa(n) // the same job as with a unit
	}
	j.sameRefine()
	set(&j.Model, Builtin)
	set(&j.SeqLen, 512)
	set(&j.Space, SpaceQuant)
	j.setFitness()
	if keys, _ := j.evoPressKeys(); j.Schedule == SchedulePublished || keys != nil || j.Generations != 0 { // of one method only
		set(&j.Method, MethodEvoPress)
	}
	set(&j.Method, MethodGuided)
	set(&j.Schedule, ScheduleScaled)
	set(&j.Numerics, NumericsExact)
	set(&j.Workers, 1)
	switch j.Space {
	case SpaceSparsity:
		set(&j.SparsityMethod, "sparsegpt")
		if j.SparsityPattern == "" {
			set(&j.SparsityStep, 0.125)
		}
	case SpaceQuant, SpaceJoint:
		if j.Deployable == DeployableMLX { // which has no gptq
			set(&j.QuantMethod, QuantCD)
		}
		set(&j.QuantMethod, QuantGPTQ)
		if j.Deployable != "" {
			if len(j.Types) == 0 {
				j.Types = DefaultTypes(j.Deployable)
			}
			break
		}
		set(&j.Group, 64)
		if len(j.Bits) == 0 {
			j.Bits = []int{2, 3, 4, 5, 6}
		}
	}
	if j.Schedule == SchedulePublished { // more than it needs: its number of generations ends it
		set(&j.Budget, 1<<28)
	}
	if j.Time > 0 && j.Method == MethodGuided { // which needs no budget to plan for
		set(&j.Budget, NoBudget)
	}
	if j.Model == Builtin { // a small model: enough for a front within two minutes on two cores
		set(&j.CalibrationTokens, 1<<15)
		set(&j.Budget, 1<<19)
	} else {
		set(&j.CalibrationTokens, DefaultCalibrationTokens)
		set(&j.Budget, 1<<20)
	}
	if j.Heal != "" {
		set(&j.HealMethod, j.defaultHealMethod())
		switch j.HealMethod {
		case "full", "scales":
		case "lora":
			if j.HealDensity == 0 {
				set(&j.HealRank, healRank)
			}
		default:
			set(&j.HealDensity, 0.02)
		}
		set(&j.HealSteps, healTokens/healStep)
	}
	set(&j.Name, strings.TrimSuffix(j.ModelName(), ".gguf")+"-"+j.Space)
}

// DefaultCalibrationTokens is the default limit on calibration tokens, except for the builtin model.
const DefaultCalibrationTokens = 1 << 14

// costWindows is the number of windows that take as long as the costs of levels: a backward pass
// over 16 counts as two forward passes.
const costWindows = 48

// FirstTokens returns the number of tokens that a search by gradients takes to its first answer.
// The CLI lets it spend as many again on a better one, unless a budget or a time is given.
func (j Run) FirstTokens() int64 { return j.CalibrationTokens + costWindows*int64(j.SeqLen) }

// ModelName returns a short name of the model: the last part of its reference, without the revision
// of a model on the Hugging Face hub.
func (j Run) ModelName() string {
	if j.KnownAs != "" {
		return j.KnownAs
	}
	name := filepath.Base(machine.ToSlash(j.Model))
	if repo, _, ok := strings.Cut(j.Model, "@"); ok && strings.HasPrefix(j.Model, "hf:") && !strings.HasSuffix(name, ".gguf") {
		name = filepath.Base(strings.TrimPrefix(repo, "hf:"))
	}
	return name
}

// At returns the job with its model and its teacher at other places. Its files keep their names.
func (j Run) At(model, teacher string) Run {
	name := j.ModelName()
	j.Model, j.Teacher, j.KnownAs = model, teacher, ""
	if j.ModelName() != name {
		j.KnownAs = name
	}
	return j
}

// typeName returns the name of a type as levels have it: llama.cpp's files call q4_K Q4_K.
func typeName(name string) string {
	name = strings.ToLower(strings.TrimSpace(name))
	if kind, ok := strings.CutSuffix(name, "_k"); ok {
		return kind + "_K"
	}
	return name
}

// NoBudget is the budget of a search that only its time limits.
const NoBudget = 1 << 40

// set sets *p to v if it is zero.
func set[T comparable](p *T, v T) {
	var zero T
	if *p == zero {
		*p = v
	}
}

// WritesText reports whether the model writes the text of the run itself.
func (j Run) WritesText() bool { return j.Text == "" && j.Model != Builtin }

// MinWindows is the least number of held-out windows that a model is measured on, if the text has
// as many: a run that is short of time measures fewer models instead.
const MinWindows = 8

// OwnWindows is the maximum number of windows of a text that a model writes itself, if MaxWindows
// is 0: half of them calibrate.
const OwnWindows = 128

// validateText checks what every job says of its model and text.
func validateText(model string, seqLen, maxWindows int) error {
	switch {
	case model == "":
		return fault.Setting("model", "no model given")
	case seqLen < 2:
		return fault.Setting("seq-len", "%d, want at least 2 tokens", seqLen)
	case maxWindows < 0:
		return fault.Setting("max-windows", "%d is negative", maxWindows)
	}
	return nil
}

// Validate returns the first error in a job whose defaults are set. The error names the flag, which
// is also the key in job.yaml. Validate reads no files.
func (j Run) Validate() error {
	if err := cmp.Or(validateText(j.Model, j.SeqLen, j.MaxWindows), j.ValidateLanguages()); err != nil {
		return err
	}
	switch {
	case !slices.Contains([]string{"", CalibrateDense, CalibrateSequential}, j.Calibrate):
		return fault.Setting("calibrate", "%q is neither dense nor sequential", j.Calibrate)
	case j.CalibrationTokens < 1:
		return fault.Setting("calibration-tokens", "%d, want at least 1", j.CalibrationTokens)
	case j.Time < 0:
		return fault.Setting("time", "%v is negative", j.Time)
	case j.Budget < 1:
		return fault.Setting("budget", "%d, want at least 1 token", j.Budget)
	case j.Workers < 1:
		return fault.Setting("workers", "%d, want at least 1", j.Workers)
	}
	if err := oneOf("method", j.Method, MethodGuided, MethodEvoPress, MethodNSGA2, MethodLINAS, MethodRandom); err != nil && !search.IsOwn(j.Method) {
		return err
	}
	if err := cmp.Or(j.validateFitness(), j.validateObjectives(), oneOf("schedule", j.Schedule, ScheduleScaled, SchedulePublished)); err != nil {
		return err
	}
	if (j.Method == MethodNSGA2 || j.Method == MethodLINAS) && j.Target != "" {
		return fault.Setting("target", "method %s searches the whole Pareto front; leave out the target or choose another method", j.Method)
	}
	if j.Schedule == SchedulePublished && (j.Method != MethodEvoPress || j.Target == "" || j.Space == SpaceWidth) {
		return fault.Setting("schedule", "%s needs --method %s, a target, and --space quant, sparsity or drop", SchedulePublished, MethodEvoPress)
	}
	if err := cmp.Or(
		oneOf("evaluator", j.Evaluator, "", EvaluatorEngine, EvaluatorLlama),
		oneOf("numerics", j.Numerics, NumericsExact, NumericsFast),
		oneOf("space", j.Space, SpaceSparsity, SpaceQuant, SpaceDrop, SpaceWidth, SpaceJoint),
	); err != nil {
		return err
	}
	if j.Space == SpaceJoint && j.Method == MethodEvoPress {
		return fault.Setting("method", "%s does not support --space %s", MethodEvoPress, SpaceJoint)
	}
	for i, w := range j.Widths {
		if j.Space != SpaceWidth || w < 1 || slices.Contains(j.Widths[:i], w) {
			return fault.Setting("widths", "%v, want distinct positive numbers of channels, together with --space %s", j.Widths, SpaceWidth)
		}
	}
	for i, g := range j.Groups {
		if j.Space != SpaceWidth || g < 1 || slices.Contains(j.Groups[:i], g) {
			return fault.Setting("groups", "%v, want distinct positive numbers of KV heads, together with --space %s", j.Groups, SpaceWidth)
		}
	}
	if err := j.validateMemory(); err != nil {
		return err
	}
	if j.Deployable != "" {
		if err := oneOf("deployable", j.Deployable, Runtimes(nil)...); err != nil {
			return err
		}
		if !j.Quantizes() {
			return fault.Setting("deployable", "%s formats save bytes only with --space %s or %s", j.Deployable, SpaceQuant, SpaceJoint)
		}
		if j.Space == SpaceJoint && j.Deployable != DeployableGGUF {
			return fault.Setting("deployable", "%s cannot load a model with individual sub-blocks removed, which --space "+
				"%s produces; use --deployable gguf", j.Deployable, SpaceJoint)
		}
	}
	if j.Imatrix != "" {
		if !j.Quantizes() || j.Deployable != DeployableGGUF || j.QuantMethod != QuantImatrix {
			return fault.Setting("imatrix", "an importance matrix can only be used with --deployable %s and --quant-method %s", DeployableGGUF, QuantImatrix)
		}
		if j.Calibrate == CalibrateSequential {
			return fault.Setting("imatrix", "an importance matrix replaces calibration; leave out --calibrate %s", j.Calibrate)
		}
	}
	if j.Heal != "" && j.Deployable == DeployableMLX {
		return fault.Setting("heal", "MLX models cannot be healed; use --refine to improve them")
	}
	if err := cmp.Or(j.validateImports(), j.validateEvolution(), j.validateHealing(), j.validateRefining(), j.validateFold()); err != nil {
		return err
	}
	switch j.Space {
	case SpaceSparsity:
		if err := oneOf("sparsity-method", j.SparsityMethod, "sparsegpt", "wanda", "lowrank", "magnitude"); err != nil {
			return err
		}
		if j.SparsityPattern != "" {
			if j.SparsityStep != 0 {
				return errors.New("--sparsity-pattern, --sparsity-step: give only one of them, because a module either has " +
					"the pattern or stays dense")
			}
			break
		}
		if s := j.SparsityStep; !(s >= 1.0/64 && s <= 0.25 || s >= 1 && s == math.Trunc(s) && s < 1<<40) {
			return fault.Setting("sparsity-step", "%v, want a fraction of a module's weights from 1/64 to 0.25, or a whole number of weights", s)
		}
	case SpaceQuant, SpaceJoint:
		if j.Deployable != "" {
			if err := j.validateTypes(); err != nil {
				return err
			}
			break
		}
		if j.QuantMethod == "" { // package level knows the methods
			return fault.Setting("quant-method", "no quantization method given")
		}
		if len(j.Types) > 0 {
			return fault.Setting("types", "choosing quantization types (%s) needs --deployable", strings.Join(j.Types, ", "))
		}
		if j.Group < 1 {
			return fault.Setting("group", "%d, want at least 1", j.Group)
		}
		if len(j.Bits) == 0 {
			return fault.Setting("bits", "no bit width given")
		}
		for i, b := range j.Bits {
			if b < 2 || b > 8 {
				return fault.Setting("bits", "%d, want 2 to 8", b)
			}
			if slices.Contains(j.Bits[:i], b) {
				return fault.Setting("bits", "%d is given twice", b)
			}
		}
	}
	if len(j.Sizes) > 0 && (!j.Runtime().Presets || j.Target != "") {
		with := Runtimes(func(r Runtime) bool { return r.Presets })
		return fault.Setting("write", "a list of sizes needs --deployable %s and no --target; for a single size, use --size", strings.Join(with, " or "))
	}
	for i, size := range j.Sizes {
		bytes, err := search.ParseSize(size)
		if err != nil {
			return fault.Setting("write", "%w", err)
		}
		if bytes < 1000 && i+1 < len(j.Sizes) { // no model is as small
			return fault.Setting("write", "%s,%s is two sizes; if you meant one size, write %s.%s", size, j.Sizes[i+1], size, j.Sizes[i+1])
		}
		if _, err := ParseSize(size); err != nil {
			return fault.Setting("write", "%w", err)
		}
	}
	target, err := j.parseTarget()
	if err == nil && j.Schedule == SchedulePublished && j.Space == SpaceDrop && target.Kind != search.TargetDrop {
		return fault.Setting("schedule", "%s with --space %s needs --target drop=VALUE", SchedulePublished, SpaceDrop)
	}
	return err
}

// Quantizes reports whether the search chooses how weights are quantized.
func (j Run) Quantizes() bool { return j.Space == SpaceQuant || j.Space == SpaceJoint }

// NeedsCosts reports whether the search begins with the costs of levels, which gradients give.
func (j Run) NeedsCosts() bool {
	return j.Method == MethodGuided || j.Method == MethodNSGA2 || j.Method == MethodLINAS || search.IsOwn(j.Method) ||
		j.Method == MethodEvoPress && j.Measures()
}

// validateObjectives checks that there are at least two known objectives, or none for the default.
func (j Run) validateObjectives() error {
	var known []string
	for _, o := range append(objective.Sizes(), objective.List()...) {
		known = append(known, o.Name)
	}
	known = append(known, objective.Error.Name)
	for i, name := range j.Objectives {
		if err := oneOf("objectives", name, known...); err != nil && (j.FitnessCommand == "" || !objective.Fitness(name).Own()) {
			return err
		}
		if name == objective.Error.Name && j.Task == "" {
			return fault.Setting("objectives", "%s needs --task", name)
		}
		if objective.Fitness(name).Name() == j.Goal().Name() && name != j.Fitness {
			return fault.Setting("objectives", "%s and --fitness %s disagree on whether higher is better", name, j.Fitness)
		}
		if slices.Contains(j.Objectives[:i], name) {
			return fault.Setting("objectives", "%s is given twice", name)
		}
	}
	switch {
	case len(j.Objectives) == 1:
		return fault.Setting("objectives", "a Pareto front needs at least two objectives")
	case j.Timed() && j.Space != SpaceDrop && j.Space != SpaceWidth && !j.ByTypes():
		return fault.Setting("objectives", "%s and %s need --space %s, --space %s or GGUF quantization", objective.Prefill.Name, objective.Decode.Name, SpaceDrop, SpaceWidth)
	case j.SpeedCommand != "" && !j.Timed():
		return fault.Setting("speed-command", "the command measures %s and %s; add one of them to --objectives", objective.Prefill.Name, objective.Decode.Name)
	}
	return j.validateSpeed()
}

// Timed reports whether an objective of the job is a time that must be measured.
func (j Run) Timed() bool {
	return slices.Contains(j.Objectives, objective.Prefill.Name) || slices.Contains(j.Objectives, objective.Decode.Name)
}

// validateTypes checks the options of a deployable quant space. Package evalworker checks that the
// types exist.
func (j Run) validateTypes() error {
	if err := oneOf("quant-method", j.QuantMethod, j.Runtime().methods...); err != nil {
		return err
	}
	if j.Group != 0 || len(j.Bits) > 0 {
		return fmt.Errorf("--bits, --group: these do not apply to --deployable %s; use --types", j.Deployable)
	}
	if len(j.Types) == 0 {
		return fault.Setting("types", "no quantization type given")
	}
	for i, t := range j.Types {
		if slices.Contains(j.Types[:i], t) {
			return fault.Setting("types", "%s is given twice", t)
		}
	}
	return nil
}

// oneOf returns an error that names the setting if v is none of the allowed values.
func oneOf(key, v string, allowed ...string) error {
	if slices.Contains(allowed, v) {
		return nil
	}
	allowed = slices.DeleteFunc(allowed, func(s string) bool { return s == "" }) // the flag is not given
	return fault.Setting(key, "%q is not %s", v, strings.Join(allowed, " or "))
}

// parseTarget parses the target of a run. It cannot check that the space reaches the target, since
// that depends on the model.
func (j Run) parseTarget() (search.Target, error) {
	t, err := search.ParseTarget(j.Target)
	if kinds := search.TargetKinds(j.Space); err == nil && t.Kind != "" && !slices.Contains(kinds, t.Kind) {
		err = fmt.Errorf("%q, want %s=VALUE for space %s", j.Target, strings.Join(kinds, "=VALUE or "), j.Space)
	}
	if err == nil && t.Kind == search.TargetSize {
		_, err = ParseSize(strings.TrimPrefix(j.Target, search.TargetSize+"="))
	}
	if err != nil {
		return t, fault.Setting("target", "%w", err)
	}
	return t, nil
}
