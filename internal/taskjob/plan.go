package taskjob

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/answers"
	"github.com/paretopress/paretopress/internal/examples"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/shrink"
	"github.com/paretopress/paretopress/internal/taskfront"
	"github.com/paretopress/paretopress/internal/taskmodel"
	"github.com/paretopress/paretopress/model"
)

// TFLOP is the unit of the setting "work", in floating-point operations.
const TFLOP = 1e12

// Plan is the content of plan.json. It is stored, so that a resumed job depends neither on the speed
// of its machine nor on the defaults of its version.
type Plan struct {
	Goal   shrink.Goal       `json:"goal"`
	Rounds [][]shrink.Stage  `json:"rounds"`
	Files  map[string]string `json:"files"` // the names of the quantized files, by stage
	Base   taskmodel.Summary `json:"base"`
	Task   taskfront.Task    `json:"task"`

	// The numbers of examples. The teacher gets Unanswered prompts, Chunk at a time.
	Training   int `json:"training"`
	Validation int `json:"validation"`
	Test       int `json:"test"`
	Unanswered int `json:"unanswered,omitempty"`
	Chunk      int `json:"chunk"`
	// Provisional is set until the teacher has answered. The stages are then planned once more, for
	// the same amount of work if that is enough.
	Provisional bool `json:"provisional,omitempty"`

	// These fields only serve the estimates of time and space.
	Speed       float64 `json:"speed"`                  // FLOP/s
	TeacherWork float64 `json:"teacher_work,omitempty"` // FLOP
	Parameters  int64   `json:"parameters"`             // of the base model
}

// Inputs are what a new job is planned from.
type Inputs struct {
	Model, Teacher *model.Checkpoint // Teacher may be nil.
	Examples       *examples.Set
	Speed          float64 // FLOP/s of training, see [shrink.Speed]
	Memory         int64   // bytes that a stage may use
}

// New plans a job without writing anything. Its errors are for the user.
func New(dir string, settings jobs.Subnets, in Inputs) (*Job, error) {
	size, err := settings.FileBytes()
	if err != nil {
		return nil, err
	}
	j := &Job{Dir: dir, Settings: settings, Plan: Plan{
		Goal: shrink.Goal{Size: size, Work: settings.Work * TFLOP, Memory: in.Memory, Search: settings.Search, Seed: settings.Seed},
		Task: taskfront.Task{
			Model: settings.Model, Origin: export.OriginOf(in.Model, settings.Model),
			Teacher: settings.Teacher, Size: size, Fitness: settings.FitnessCommand != "",
			Architecture: in.Model.Config().GGUFArch(),
		},
		Chunk: answers.Chunk, Speed: in.Speed,
	}}
	base, err := taskmodel.Design(in.Model, in.Examples, size)
	if err != nil {
		return nil, err
	}
	p, config := &j.Plan, in.Model.Config()
	p.describe(config, base.Summary, in.Examples)
	if in.Teacher != nil {
		p.Unanswered, p.Provisional = len(in.Examples.Unanswered()), true
		p.TeacherWork = p.teacherWork(in.Teacher.Config(), in.Examples)
	}
	if err := p.planStages(config); err != nil {
		return nil, err
	}
	if settings.Time > 0 {
		return j, j.fitTime(config)
	}
	if settings.Work == 0 && settings.Model == jobs.Builtin && settings.Examples == examples.Builtin {
		p.shorten(config)
	}
	return j, nil
}

// demoWork keeps the built-in task on the built-in model well under three minutes on one core.
const demoWork = 1.6 * TFLOP

// shorten reduces the work to demoWork, if that is enough for the goal.
func (p *Plan) shorten(c model.Config) {
	short := *p
	short.Goal.Work = demoWork
	if p.Work() > demoWork && short.planStages(c) == nil {
		*p = short
	}
}

// describe records what the stages and the estimates need to know of the model and the examples.
func (p *Plan) describe(c model.Config, base taskmodel.Summary, set *examples.Set) {
	p.Base = base
	p.Training, p.Validation, p.Test = len(set.Training), len(set.Validation), len(set.Test)
	p.Goal.Examples, p.Goal.Tokens = base.Examples, base.Tokens
	p.Goal.Vocab, p.Goal.HeaderBytes = base.Vocab, base.HeaderBytes
	c.Vocab = base.Vocab
	p.Parameters = c.Parameters()
}

// planStages decides the stages for the goal, and names their files.
func (p *Plan) planStages(c model.Config) error {
	rounds, err := shrink.Plan(c, p.Goal)
	if err != nil {
		return fault.Mark(fault.ErrJob, err)
	}
	p.Rounds, p.Files = rounds, map[string]string{}
	seen := map[string]int{}
	for _, stage := range p.stages() {
		if stage.Bytes == 0 {
			continue
		}
		name := "model-" + shortSize(stage.Bytes)
		seen[name]++
		if seen[name] > 1 {
			name += fmt.Sprintf("-v%d", seen[name])
		}
		p.Files[stage.Name] = name + ".gguf"
	}
	return nil
}

// shortSize writes a size for a file name, such as 850kB, 4.5MB or 21MB.
func shortSize(bytes int64) string {
	switch {
	case bytes < 1e6:
		return fmt.Sprintf("%.0fkB", float64(bytes)/1e3)
	case bytes < 10e6:
		return fmt.Sprintf("%.2gMB", float64(bytes)/1e6)
	}
	return fmt.Sprintf("%.0fMB", float64(bytes)/1e6)
}

func (p *Plan) stages() []shrink.Stage { return slices.Concat(p.Rounds...) }

// products returns the names of the quantized files and their model cards.
func (p *Plan) products() (names []string) {
	for _, name := range slices.Sorted(maps.Values(p.Files)) {
		names = append(names, name, name+".md")
	}
	return names
}

// Saturated reports whether the stages leave work unused, because it would only repeat the examples.
func (p *Plan) Saturated() bool { return p.Work() < 0.8*p.Goal.Work }

// fitTime plans the most work on the grid that fits into the job's time together with all other steps.
func (j *Job) fitTime(c model.Config) error {
	p, limit := &j.Plan, j.Settings.Time
	var fitting *Plan
	for _, work := range workGrid() {
		p.Goal.Work = work * TFLOP
		if p.planStages(c) != nil { // The default work had a plan, so this is too little.
			continue
		}
		if j.Takes() > limit || fitting != nil && p.Saturated() && fitting.Saturated() {
			break
		}
		fitting = new(*p)
	}
	if fitting == nil {
		// The margin keeps the suggestion valid when the speed is measured again.
		minutes := math.Ceil(1.2 * j.Takes().Minutes())
		return fault.BadSetting("time", "%v is too short for this model and these examples on this machine; "+
			"give at least %.0fm, or start from a smaller model", limit, minutes)
	}
	*p = *fitting
	return nil
}

// workGrid returns amounts of work in TFLOP that rise by about an eighth. The grid hides most of the
// noise in a measured speed, and its numbers are easy to type after --work.
func workGrid() (grid []float64) {
	for exponent := range 9 {
		for _, digits := range []float64{10, 11, 12, 14, 16, 18, 20, 22, 25, 28, 32, 36, 40, 45, 50, 56, 63, 70, 80, 90} {
			grid = append(grid, digits*math.Pow10(exponent)/1e4)
		}
	}
	return grid
}
