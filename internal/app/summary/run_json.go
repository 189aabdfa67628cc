package summary

import (
	"os"
	"path/filepath"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/evalworker/writer"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/report"
	"github.com/paretopress/paretopress/workflows/payload"
)

// runReport is the result of run with --json.
type runReport struct {
	Run     string   `json:"run"`
	Folder  string   `json:"folder"`
	Front   string   `json:"front"`
	Tokens  int64    `json:"tokens"`
	Seconds float64  `json:"seconds,omitempty"`
	UI      string   `json:"ui,omitempty"`
	File    string   `json:"file,omitempty"`  // for llama.cpp, of the size that was asked for
	Files   []string `json:"files,omitempty"` // the same for several sizes
	Start   string   `json:"start,omitempty"` // command that runs the last file as its figures assume
	Notes   []string `json:"notes,omitempty"` // what a user must know of the files
	// Answers are the models that the run ends with, with the file of each, and others that the
	// search chose.
	Answers []answerReport `json:"answers,omitempty"`
}

// answerReport is an answer of a run, with its scores on held-out text.
type answerReport struct {
	ID        string   `json:"id"`
	File      string   `json:"file,omitempty"`
	Bytes     int64    `json:"bytes"`                // of the weights
	FileBytes int64    `json:"file_bytes,omitempty"` // of a GGUF file, with its name and its card's keys
	KL        *float64 `json:"kl,omitempty"`
	KLErr     *float64 `json:"kl_stderr,omitempty"`
	NLL       *float64 `json:"nll,omitempty"`
	Speed     float64  `json:"tokens_per_s,omitempty"` // the forecast for the job's device
	// Measured is the speed of the file, if the run has timed it.
	Measured *report.Timing `json:"measured,omitempty"`
	Check    *report.Check  `json:"check,omitempty"`   // of the file's answers, if they were checked
	Adapter  string         `json:"adapter,omitempty"` // that the scores are with
	Trial    *writer.Trial  `json:"trial,omitempty"`   // of the file in llama.cpp
	// Refined says on how much text the answer was refined, and what that gained; absent: it was
	// not.
	Refined *front.Refined `json:"refined,omitempty"`
	// RefinementTrial has the predicted gain of refinement, and says whether that has stopped it.
	RefinementTrial *payload.RefinementTrial `json:"refinement_trial,omitempty"`
}

// ifKnown returns the value for a field that is absent from JSON unless it is known.
func ifKnown[T any](v T, known bool) *T {
	if !known {
		return nil
	}
	return &v
}

// answersOf lists the answers of the front of a run.
func answersOf(p resolve.RunPlan, front front.Front) (all []answerReport) {
	timings, _ := results.ReadTimings(p.Folder) // without them there is the forecast
	checks, _ := results.ReadChecks(p.Folder)
	for _, m := range front.Answers() {
		a := answerReport{ID: m.ID, Bytes: m.Bytes, Refined: m.Refined, RefinementTrial: m.RefinementTrial}
		if m.Decode > 0 {
			a.Speed = 1e9 / float64(m.Decode)
		}
		if t, ok := timings[m.ID]; ok {
			a.Measured = &t
		}
		if c, ok := checks[m.ID]; ok {
			a.Check = &c
		}
		if h := m.HeldOut; h != nil {
			a.KL, a.KLErr, a.NLL = &h.KL.Value, ifKnown(h.KL.Error, h.KL.HasError()), &h.NLL.Value
		}
		for _, f := range front.Files {
			if f.ID == m.ID {
				a.File, a.Adapter, a.Trial = f.Path, p.Starts(front, f).Adapter, p.Trial(f)
				if info, err := os.Stat(f.Path); err == nil && !info.IsDir() {
					a.FileBytes = info.Size()
				}
			}
		}
		all = append(all, a)
	}
	return all
}

// SayNotes says what a user must know of the files of a run, for whoever reads the log of a script
// or of publish, and returns it.
func (pr *Printer) SayNotes(p resolve.RunPlan, f front.Front) []string {
	notes := p.Warnings(f)
	for _, note := range notes {
		pr.Say("note    %s", note)
	}
	return notes
}

// reportOf returns the result of a run for --json. A job of one size has its file as such.
func (pr *Printer) reportOf(p resolve.RunPlan, f front.Front) runReport {
	r := runReport{Run: p.ID, Folder: p.Folder, Front: filepath.Join(p.Folder, jobdir.Front), Tokens: f.Tokens, Answers: answersOf(p, f), Notes: pr.SayNotes(p, f)}
	for _, file := range f.Files {
		r.Files, r.Start = append(r.Files, file.Path), p.Starts(f, file).Server(p.Job.Deployable)
	}
	if (p.Job.Target != "" || p.Job.Memory != "") && len(r.Files) == 1 {
		r.File, r.Files = r.Files[0], nil
	}
	return r
}
