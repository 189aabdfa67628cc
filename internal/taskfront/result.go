// Package taskfront holds the result of a search for a task model: the scored files, their Pareto
// front of size against accuracy, and the selected file. It presents them as a table, a plot, an
// HTML report and model cards.
package taskfront

import (
	"cmp"
	"io"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/answers"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/examples"
)

// These are the files that [Result.Write] writes, besides the model cards.
const (
	ResultFile = "accuracy.json"
	PlotFile   = "accuracy.svg"
	ReportFile = "report.html"
)

// Task describes what the files were made from and for.
type Task struct {
	Model   string        `json:"model"`           // the source model, as the user named it
	Origin  export.Origin `json:"origin,omitzero"` // of the source model
	Teacher string        `json:"teacher,omitempty"`
	Size    int64         `json:"size,omitempty"`    // the limit of the selected file in bytes, or 0
	Fitness bool          `json:"fitness,omitempty"` // A fitness command gave the scores.
	// Architecture is llama.cpp's name for the architecture of the files.
	Architecture string `json:"architecture,omitempty"`

	// [New] fills in the remaining fields.
	Training      int     `json:"training_examples"`
	ModelLabelled int     `json:"model_labelled_test_examples,omitempty"`
	Baseline      float64 `json:"most_frequent_answer"` // test accuracy of always giving that answer
	Sample        Sample  `json:"sample,omitzero"`
}

// File is a scored GGUF file.
type File struct {
	Name       string `json:"file"` // relative to the job's directory
	Bytes      int64  `json:"bytes"`
	Parameters int64  `json:"parameters"`
	Layers     int    `json:"layers"`
	OnFront    bool   `json:"on_front"` // Its validation accuracy is above that of all smaller files.
	answers.Scores
}

// Result is the outcome of a job so far.
type Result struct {
	Task
	Partial  bool     `json:"partial,omitempty"`  // The job has not finished.
	Selected string   `json:"selected,omitempty"` // the name of a file; "" if none fits the size
	Problems []string `json:"problems,omitempty"` // why the selected file is not good enough
	Advice   []string `json:"advice,omitempty"`   // what to try in that case
	Files    []File   `json:"files"`              // from the smallest to the largest
}

// tolerance is how much validation accuracy the selection gives up for a smaller file. The second
// term keeps a difference of exactly two points within it despite rounding.
const tolerance = 0.02 + 1e-9

// New returns the result for the files that are scored so far, in any order. Only sizes and
// validation accuracy decide the Pareto front and the selection.
func New(t Task, set *examples.Set, files []File, partial bool) Result {
	t.Training, t.Baseline, t.Sample = len(set.Training), set.Baseline(), sampleOf(set)
	if t.Architecture == "gemma4" {
		t.Sample.Notes = append(t.Sample.Notes, gemma4Note)
	}
	t.ModelLabelled = (&examples.Set{Test: set.Test}).ModelLabelled()
	r := Result{Task: t, Partial: partial, Files: append([]File{}, files...)}
	slices.SortFunc(r.Files, func(a, b File) int {
		return cmp.Or(cmp.Compare(a.Bytes, b.Bytes), byValidation(b, a), cmp.Compare(a.Name, b.Name))
	})
	best := -1.0
	for i, f := range r.Files {
		r.Files[i].OnFront = f.Validation.Value > best
		best = max(best, f.Validation.Value)
	}
	for _, f := range r.Files {
		if t.Size == 0 && f.Validation.Value >= best-tolerance {
			r.Selected = f.Name
			break
		}
		if f.OnFront && f.Bytes <= t.Size {
			r.Selected = f.Name
		}
	}
	if !partial {
		r.judge()
	}
	return r
}

func byValidation(a, b File) int { return cmp.Compare(a.Validation.Value, b.Validation.Value) }

// Best returns the selected file, if there is one.
func (r Result) Best() (File, bool) {
	i := slices.IndexFunc(r.Files, func(f File) bool { return f.Name == r.Selected })
	if i < 0 {
		return File{}, false
	}
	return r.Files[i], true
}

// Write writes the model cards, the plot, the report and finally the result to a job's directory.
// Each file is replaced atomically.
func (r Result) Write(dir string) error {
	for _, f := range r.Files {
		if err := durable.Write(filepath.Join(dir, f.Name+".md"), r.Card(f)); err != nil {
			return err
		}
	}
	if len(r.Files) > 0 {
		plot := durable.WriteFrom(filepath.Join(dir, PlotFile), func(w io.Writer) error { return r.WritePlot(w, "svg") })
		page := durable.WriteFrom(filepath.Join(dir, ReportFile), r.WriteHTML)
		if err := cmp.Or(plot, page); err != nil {
			return err
		}
	}
	return durable.Write(filepath.Join(dir, ResultFile), durable.EncodeJSON(r))
}

// Read reads the result in a job's directory. If there is none, the error matches fs.ErrNotExist.
func Read(dir string) (r Result, err error) {
	err = durable.ReadJSON(filepath.Join(dir, ResultFile), &r)
	return r, err
}
