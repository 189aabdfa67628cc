// Package compare turns the scores of several files of one model into paired differences with
// confidence intervals, and lays them out as tables and plots.
package compare

import (
	"cmp"
	"math"
	"slices"

	"gonum.org/v1/gonum/stat/distuv"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/score"
	"github.com/paretopress/paretopress/evalworker/task"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/pairing"
	"github.com/paretopress/paretopress/objective"
)

// allTasks names the questions of several tasks taken together.
const allTasks = "all tasks"

// engineName names the runtime for which scores give no name.
const engineName = "built-in engine"

// Result compares files with their original and with each other. In its JSON, a value that was not
// measured is absent.
type Result struct {
	Text        string `json:"text"`
	Runtime     string `json:"runtime,omitempty"` // computed the scores on the text
	TaskRuntime string `json:"task_runtime,omitempty"`
	Original    File   `json:"original"`
	Files       []File `json:"files"`
	Pairs       []Pair `json:"pairs"`
}

// File holds the scores of one model. KL and NLL are in nats per token.
type File struct {
	Name   string    `json:"name"`
	Path   string    `json:"path"` // as the user gave it
	Bytes  int64     `json:"bytes"`
	Error  string    `json:"error,omitempty"` // why the file has no scores
	Tokens int64     `json:"tokens,omitempty"`
	KL     *Estimate `json:"kl,omitempty"`
	NLL    *Estimate `json:"nll,omitempty"`
	*objective.PerToken
	RoundedInputs bool                      `json:"rounded_inputs,omitempty"`
	Vocabulary    *evaluator.VocabularyLoss `json:"vocabulary,omitempty"`
	Tokenizer     *pairing.Report           `json:"tokenizer,omitempty"`
	Tasks         []Accuracy                `json:"tasks,omitempty"` // Several tasks are followed by "all tasks".
}

// Accuracy is a model's result on a task, in shares of the questions.
type Accuracy struct {
	Task      string   `json:"task"`
	Questions int      `json:"questions"`
	Chance    float64  `json:"chance"`
	Accuracy  Estimate `json:"accuracy"`
	*Change            // from the original; nil for the original itself
}

// Change compares a model's answers with those of a reference, question by question.
type Change struct {
	Difference Estimate `json:"difference"` // the model's accuracy minus the reference's
	Changed    float64  `json:"changed"`    // the share of answers that differ
	Gained     int      `json:"gained"`     // questions that only the model answers correctly
	Lost       int      `json:"lost"`       // questions that only the reference answers correctly
}

// Pair holds the paired differences between two files, A minus B.
type Pair struct {
	A     string       `json:"a"`
	B     string       `json:"b"`
	Bytes int64        `json:"bytes"`
	KL    *Estimate    `json:"kl,omitempty"` // nil if the files were scored on different tokens
	Tasks []TaskChange `json:"tasks,omitempty"`
}

// TaskChange is a pair's difference on one task.
type TaskChange struct {
	Task string `json:"task"`
	Change
}

// Estimate is a mean over windows or questions.
type Estimate struct {
	Value     float64 `json:"value"`
	*Interval         // nil for a single sample

	samples int
}

// Interval is a 95% confidence interval from Student's t distribution.
type Interval struct {
	StdErr float64 `json:"stderr"`
	Low    float64 `json:"low"`
	High   float64 `json:"high"`
}

func estimate(m objective.Mean, samples int) Estimate {
	if samples < 2 {
		return Estimate{Value: m.Value, samples: samples}
	}
	t := distuv.StudentsT{Sigma: 1, Nu: float64(samples - 1)}.Quantile(0.975)
	half := float64(t * m.Error)
	return Estimate{m.Value, &Interval{m.Error, m.Value - half, m.Value + half}, samples}
}

// upTo limits the interval of a quantity that ranges from 0 to high.
func (e Estimate) upTo(high float64) Estimate {
	if e.Interval != nil {
		e.Interval = &Interval{e.StdErr, max(e.Low, min(e.Value, 0)), min(e.High, high)}
	}
	return e
}

// Task is a named list of questions.
type Task struct {
	Name      string
	Questions task.Task
}

// Scored is a named result of [score.Files].
type Scored struct {
	Name, Path string
	*score.File
}

// answers returns the answers to task i. The index after the last task stands for all of them.
func (s Scored) answers(i int) []int {
	if i == len(s.Answers) {
		return slices.Concat(s.Answers...)
	}
	return s.Answers[i]
}

// New compares files with distinct names that were scored on a text and on tasks.
func New(text string, tasks []Task, original Scored, files []Scored) Result {
	tasks = withAll(tasks)
	r := Result{Text: text, Original: describe(original, original, tasks), Pairs: []Pair{}}
	if len(tasks) > 0 {
		r.TaskRuntime = cmp.Or(original.AnsweredBy, engineName)
	}
	for i, a := range files {
		r.Files = append(r.Files, describe(a, original, tasks))
		if a.Err != nil {
			continue
		}
		r.Runtime = cmp.Or(a.Evaluator, engineName)
		for _, b := range files[i+1:] {
			if b.Err == nil {
				r.Pairs = append(r.Pairs, pair(a, b, tasks))
			}
		}
	}
	return r
}

// withAll appends a task with all questions if there are several tasks.
func withAll(tasks []Task) []Task {
	if len(tasks) < 2 {
		return tasks
	}
	all := Task{Name: allTasks}
	for _, t := range tasks {
		all.Questions = append(all.Questions, t.Questions...)
	}
	return append(slices.Clone(tasks), all)
}

func describe(s, original Scored, tasks []Task) File {
	f := File{Name: s.Name, Path: s.Path, Bytes: s.FileBytes, Tokenizer: s.Tokenizer}
	if s.Err != nil {
		f.Error = fault.OneLine(s.Err)
		return f
	}
	if s.KL != nil {
		f.KL = new(estimate(*s.KL, s.Windows).upTo(math.Inf(1)))
		f.NLL = new(estimate(s.NLL, s.Windows).upTo(math.Inf(1)))
		f.Tokens, f.PerToken = s.Tokens, s.PerToken
		f.RoundedInputs, f.Vocabulary = s.RoundedInputs, s.Vocabulary
	}
	for i, t := range tasks {
		grade := score.Grade(t.Questions, s.answers(i), original.answers(i))
		a := Accuracy{Task: t.Name, Questions: grade.Questions, Chance: grade.Chance}
		a.Accuracy = estimate(grade.Accuracy, grade.Questions).upTo(1)
		if s.File != original.File {
			a.Change = new(change(t.Questions, s.answers(i), original.answers(i)))
		}
		f.Tasks = append(f.Tasks, a)
	}
	return f
}

func change(questions task.Task, answers, reference []int) Change {
	flips := questions.Flips(reference, answers)
	same := score.Grade(questions, answers, reference).Agreement.Value
	d := estimate(flips.Change, len(questions))
	if d.Interval != nil && flips.Gained+flips.Lost == 0 {
		// The standard error is 0. Use the exact binomial bound on an event that was never seen.
		d.High = 1 - math.Pow(0.05, 1/float64(len(questions)))
		d.Low = -d.High
	}
	return Change{d, 1 - same, flips.Gained, flips.Lost}
}

func pair(a, b Scored, tasks []Task) Pair {
	p := Pair{A: a.Name, B: b.Name, Bytes: a.FileBytes - b.FileBytes}
	sameText := a.TextDigest == b.TextDigest && slices.Equal(a.PerWindow.Tokens, b.PerWindow.Tokens)
	if a.Vocabulary == nil && b.Vocabulary == nil && sameText {
		p.KL = new(estimate(a.PerWindow.Minus(b.PerWindow).KL, a.Windows))
	}
	for i, t := range tasks {
		p.Tasks = append(p.Tasks, TaskChange{t.Name, change(t.Questions, a.answers(i), b.answers(i))})
	}
	return p
}
