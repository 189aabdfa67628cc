package jobs

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/search"
)

// Subnets is the job of a search for subnetworks: the content of nas.yaml in its folder. Fields are
// never removed. A zero field means its default; see [Subnets.SetDefaults].
type Subnets struct {
	// Name is the name of the job, by default the model's with "-nas".
	Name string `json:"name,omitempty" yaml:"name,omitempty"`
	// Model, Text, Task, SeqLen, MaxWindows, Widths, Groups, Seed, Numerics and Bank are as in
	// [Run].
	Model      string `json:"model" yaml:"model"`
	Text       string `json:"text,omitempty" yaml:"text,omitempty"`
	Task       string `json:"task,omitempty" yaml:"task,omitempty"`
	SeqLen     int    `json:"seq-len" yaml:"seq-len,omitempty"`
	MaxWindows int    `json:"max-windows,omitempty" yaml:"max-windows,omitempty"`
	Widths     []int  `json:"widths,omitempty,flow" yaml:"widths,omitempty,flow"`
	Groups     []int  `json:"groups,omitempty,flow" yaml:"groups,omitempty,flow"`
	// Objectives and SpeedCommand apply to the search over the trained subnetworks, and so to the
	// choice of the one that is healed and quantized.
	Objectives   []string `json:"objectives,omitempty,flow" yaml:"objectives,omitempty,flow"`
	SpeedCommand string   `json:"speed-command,omitempty" yaml:"speed-command,omitempty"`
	// Search and Population are Method and Population of that search.
	Search     string `json:"search,omitempty" yaml:"search,omitempty"`
	Population int    `json:"population,omitempty" yaml:"population,omitempty"`
	// Smallest, Method and Steps apply to the [Training] of all subnetworks; the healing of one has
	// the same method and steps.
	Smallest float64 `json:"smallest" yaml:"smallest,omitempty"`
	Method   string  `json:"method" yaml:"method,omitempty"`
	Steps    int     `json:"steps" yaml:"steps,omitempty"`
	// Budget is the number of tokens that each search may evaluate candidates on.
	Budget int64 `json:"budget" yaml:"budget,omitempty"`
	// Size is the maximum size, in 16 bits, of the subnetwork that is healed and quantized, such as
	// 90MB. Its default depends on the model and is not set here. With Examples, it is the size
	// of the final file, and has no default.
	Size string `json:"size" yaml:"size,omitempty"`
	// NoHeal leaves out the healing of that subnetwork, NoQuantize the search over its
	// quantization.
	NoHeal     bool   `json:"no-heal,omitempty" yaml:"no-heal,omitempty"`
	NoQuantize bool   `json:"no-quantize,omitempty" yaml:"no-quantize,omitempty"`
	Seed       uint64 `json:"seed" yaml:"seed"`
	Numerics   string `json:"numerics" yaml:"numerics"`
	Bank       string `json:"bank,omitempty" yaml:"bank,omitempty"`

	// Examples is a file of prompts and answers, or "builtin". If it is set, the job looks for the
	// smallest model that does this task. The fields below apply only then.
	Examples string `json:"examples,omitempty" yaml:"examples,omitempty"`
	// Test is a separate file of test examples.
	Test string `json:"test,omitempty" yaml:"test,omitempty"`
	// PromptField and AnswerField name the columns or JSON keys of both files.
	PromptField string `json:"prompt-field,omitempty" yaml:"prompt-field,omitempty"`
	AnswerField string `json:"answer-field,omitempty" yaml:"answer-field,omitempty"`
	// Teacher is the model that answers the prompts that have no answer.
	Teacher string `json:"teacher,omitempty" yaml:"teacher,omitempty"`
	// Time is how long the job should take on the machine that starts it.
	Time time.Duration `json:"time,omitempty" yaml:"time,omitempty"`
	// Work is the amount of training in TFLOP. Unlike Time, it means the same on every machine.
	Work float64 `json:"work,omitempty" yaml:"work,omitempty"`
	// FitnessCommand scores the answers in place of exact match, and FitnessLimit is its timeout.
	FitnessCommand string        `json:"fitness-command,omitempty" yaml:"fitness-command,omitempty"`
	FitnessLimit   time.Duration `json:"fitness-limit,omitempty" yaml:"fitness-limit,omitempty"`
	// These SHA-256 digests make a job with changed inputs a different job.
	ModelDigest    string `json:"model-digest,omitempty" yaml:"model-digest,omitempty"`
	TeacherDigest  string `json:"teacher-digest,omitempty" yaml:"teacher-digest,omitempty"`
	ExamplesDigest string `json:"examples-digest,omitempty" yaml:"examples-digest,omitempty"`
}

// SubnetsStep is a step of a [Subnets] job: a run, a training or, if both are nil, a model that is
// written.
type SubnetsStep struct {
	Name     string // see [jobdir.StepSorted]
	Does     string // for people
	Path     string // absolute path of its folder or file
	Run      *Run
	Training *Training
}

// SetDefaults sets every zero field that has a default that does not depend on the model.
func (j *Subnets) SetDefaults() {
	set(&j.Model, Builtin)
	set(&j.Numerics, NumericsExact)
	set(&j.Name, strings.TrimSuffix(j.ModelName(), ".gguf")+"-nas")
	if j.HasExamples() {
		return
	}
	set(&j.SeqLen, 512)
	set(&j.Smallest, 0.5)
	set(&j.Method, "full")
	if j.Model == Builtin { // a first look, which takes less than five minutes
		set(&j.Steps, 20)
		set(&j.Budget, 1<<17)
	}
	set(&j.Steps, 70)
	set(&j.Budget, 1<<19)
}

// ModelName returns a short name of the model, like [Run.ModelName].
func (j Subnets) ModelName() string { return Run{Model: j.Model}.ModelName() }

// TextIn returns the text file of a job with the given folder.
func (j Subnets) TextIn(folder string) string {
	if j.Text == "" {
		return filepath.Join(folder, jobdir.Text)
	}
	return j.Text
}

// Plan returns the steps of the job in its folder, in their order, with the defaults of their jobs
// set. A job with examples has none of these steps: package taskjob plans it.
func (j Subnets) Plan(folder string) []SubnetsStep {
	if j.HasExamples() {
		return nil
	}
	in := func(name string) string { return filepath.Join(folder, name) }
	run := func(name, model, space string) *Run {
		return &Run{Name: j.Name + "-" + name, Model: model, Text: j.TextIn(folder), Task: j.Task, SeqLen: j.SeqLen, MaxWindows: j.MaxWindows, Space: space, Budget: j.Budget, Seed: j.Seed, Numerics: j.Numerics, Bank: j.Bank}
	}
	first, found := run(jobdir.StepFirst, in(jobdir.StepSorted), SpaceWidth), run(jobdir.StepSearch, in(jobdir.StepTuned), SpaceWidth)
	for _, r := range []*Run{first, found} {
		r.Widths, r.Groups = j.Widths, j.Groups
	}
	found.Teacher, found.Objectives, found.SpeedCommand = in(jobdir.StepSorted), j.Objectives, j.SpeedCommand
	found.Method, found.Population = j.Search, j.Population
	if slices.Contains(j.Objectives, objective.Error.Name) { // LLaMA-NAS's search by accuracy
		found.Fitness, found.Method = objective.Error.Name, cmp.Or(j.Search, MethodLINAS)
	}
	// The steps that follow take the best point of a size. Without bytes among the objectives the
	// front may have none, since noise can make a small subnetwork seem no faster than a large one.
	if len(j.Objectives) > 1 && !slices.Contains(j.Objectives, objective.Bytes.Name) && (!j.NoHeal || !j.NoQuantize) {
		found.Objectives = append([]string{objective.Bytes.Name}, j.Objectives...)
	}
	if !j.NoHeal {
		found.Heal, found.HealMethod, found.HealSteps = search.TargetSize+"="+j.Size, j.Method, j.Steps
	}
	tune := &Training{Name: j.Name + "-" + jobdir.StepTune, Model: in(jobdir.StepSorted), Text: j.TextIn(folder), SeqLen: j.SeqLen, MaxWindows: j.MaxWindows, Part: PartCalibration, Objective: ObjectiveKL,
		Method: j.Method, Subnets: in(jobdir.StepFirst), Smallest: j.Smallest, Steps: j.Steps, Batch: max(1, healStep/j.SeqLen), Seed: j.Seed, Numerics: j.Numerics}
	steps := []SubnetsStep{
		{Name: jobdir.StepSorted, Does: "sorting of channels by importance"},
		{Name: jobdir.StepFirst, Does: "search over the subnetworks of the original model", Run: first},
		{Name: jobdir.StepTune, Does: "training of subnetworks", Training: tune},
		{Name: jobdir.StepTuned, Does: "the trained model"},
		{Name: jobdir.StepSearch, Does: "search over the subnetworks of the trained model", Run: found},
	}
	if !j.NoQuantize {
		quantized := run(jobdir.StepQuantized, in(jobdir.StepSubnet), SpaceQuant)
		quantized.Teacher, quantized.Deployable, quantized.QuantMethod = in(jobdir.StepSorted), DeployableGGUF, QuantCD
		steps = append(steps, SubnetsStep{Name: jobdir.StepSubnet, Does: "the selected subnetwork as a standalone model"}, SubnetsStep{Name: jobdir.StepQuantized, Does: "quantization of the selected subnetwork", Run: quantized})
	}
	for i, s := range steps {
		steps[i].Path = in(s.Name)
		if s.Run != nil {
			s.Run.SetDefaults()
		}
		if s.Training != nil {
			s.Training.SetDefaults()
		}
	}
	return steps
}

// DenseName returns what to call the model of a run before its compression, or "" if it is the
// original. That name belongs to the teacher where there is one, since KL is measured from it.
func (j Run) DenseName() string {
	step := filepath.Base(j.Teacher) == jobdir.StepSorted
	switch name := filepath.Base(j.Model); {
	case j.Teacher == "" || j.Teacher == j.Model:
		return ""
	case step && name == jobdir.StepSubnet:
		return "subnetwork"
	case step && name == jobdir.StepTuned:
		return "trained model"
	}
	return "uncompressed model"
}

// Validate returns the first error in a job whose defaults are set, except errors that only the
// trainer can find. It reads no files.
func (j Subnets) Validate() error {
	if j.HasExamples() {
		return j.validateExamples()
	}
	if err := validateText(j.Model, j.SeqLen, j.MaxWindows); err != nil {
		return err
	}
	if _, err := ParseSize(j.Size); err != nil {
		return fault.Setting("size", "%w", err)
	}
	if err := oneOf("search", j.Search, "", MethodGuided, MethodLINAS, MethodNSGA2); err != nil {
		return err
	}
	for _, s := range j.Plan("/") {
		var err error
		switch {
		case s.Run != nil:
			err = s.Run.Validate()
		case s.Training != nil:
			err = s.Training.Validate()
		}
		if err != nil {
			return err
		}
	}
	return nil
}
