package summary

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/paretopress/paretopress/evalworker/training"
	"github.com/paretopress/paretopress/internal/app/launch"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/level"
)

// finetuneReport is the result of finetune with --json.
type finetuneReport struct {
	Training   string   `json:"training"`
	Folder     string   `json:"folder"`
	NLLBefore  float64  `json:"nll_before"` // on held-out windows, nats a token
	NLLAfter   *float64 `json:"nll_after,omitempty"`
	NLLErr     *float64 `json:"nll_stderr,omitempty"` // of the NLL after the training
	KLBefore   float64  `json:"kl_before"`
	KLAfter    *float64 `json:"kl_after,omitempty"`
	KLErr      *float64 `json:"kl_stderr,omitempty"`
	Windows    int      `json:"windows"`
	Trainable  int64    `json:"trainable"`
	Steps      int      `json:"steps"`
	Tokens     int64    `json:"tokens"`
	Loss       *float64 `json:"loss,omitempty"`
	Seconds    float64  `json:"seconds,omitempty"` // that the steps took, over all interruptions
	Bytes      int64    `json:"bytes"`             // of the model with the delta
	Beside     int64    `json:"beside"`            // part of these that cannot be merged
	Regrown    int64    `json:"regrown,omitempty"` // part of these for weights that were pruned before
	Delta      string   `json:"delta"`
	DeltaBytes int64    `json:"delta_bytes"`
	PEFT       string   `json:"peft,omitempty"`
	UI         string   `json:"ui,omitempty"`
}

// PrintTraining prints the result of a training and suggests commands that use it. b may be nil.
func (pr *Printer) PrintTraining(p resolve.TrainingPlan, b *launch.Backend) error {
	r, err := training.ReadResult(p.Folder)
	if err != nil {
		return err
	}
	page := pr.lastingURL(b, p.ID)
	if pr.JSON {
		after := r.After
		return pr.PrintJSON(finetuneReport{
			Training: p.ID, Folder: p.Folder, NLLBefore: r.Before.NLL, KLBefore: r.Before.KL, Windows: after.Windows,
			NLLAfter: ifKnown(after.NLL, after.Windows > 0), NLLErr: ifKnown(after.NLLError, after.Windows > 1),
			KLAfter: ifKnown(after.KL, after.Windows > 0), KLErr: ifKnown(after.KLError, after.Windows > 1),
			Trainable: r.Trainable, Steps: r.Steps, Tokens: r.Tokens, Loss: ifKnown(r.Loss, r.Steps > 0), Seconds: r.Seconds,
			Bytes: r.Bytes, Beside: r.Beside, Regrown: r.Regrown, Delta: r.Delta, DeltaBytes: r.DeltaBytes, PEFT: r.PEFT, UI: page,
		})
	}
	pr.PrintMeasured(r.Bytes-r.Beside-r.Regrown, r.Before, &r)
	pr.Printf("held-out text, %d windows, nats per token; KL from the original model\n\n", r.After.Windows)
	pr.Printf("training %s: %s parameters, %d steps, %s tokens", p.ID, ui.Count(r.Trainable), r.Steps, ui.Count(r.Tokens))
	if r.Seconds > 0 {
		pr.Printf(", %s", ui.ShortDuration(time.Duration(r.Seconds*float64(time.Second))))
	}
	pr.Printf("\ndelta   %s, %s", r.Delta, ui.Megabytes(r.DeltaBytes))
	switch {
	case r.Beside > 0:
		pr.Printf(", %s of it in a separate file\n", ui.Megabytes(r.Beside))
	case r.Regrown > 0:
		pr.Printf(", merged: restoring pruned weights adds %s to the model\n", ui.Megabytes(r.Regrown))
	default:
		pr.Printf(", merged: it adds no parameters to the model\n")
	}
	if r.PEFT != "" {
		pr.Printf("peft    %s\n", r.PEFT)
	}
	pr.Printf("folder  %s\n", p.Folder)
	pr.printURL(b, page)
	model := " --model " + jobs.ShellWord(p.Job.Model)
	config := p.Job.WithCopies(p.Folder).Config
	if config != "" {
		model += " --config " + jobs.ShellWord(config)
	}
	if p.Job.Bank != "" {
		model += " --bank " + jobs.ShellWord(p.Job.Bank)
	}
	pr.Printf("\nnext\n")
	text := fmt.Sprintf(" --part %s --seq-len %d", jobs.PartHeldOut, p.Job.SeqLen)
	if p.Job.Text != "" {
		text = " --text " + jobs.ShellWord(p.Job.Text) + text
	}
	if n := p.Job.MaxWindows; n > 0 {
		text += fmt.Sprintf(" --max-seqs %d", n/4)
	}
	pr.Printf("  paretopress eval%s%s --delta %s\n", model, text, jobs.ShellWord(r.Delta))
	if r.Beside > 0 {
		model += " --simulated"
	}
	format, out := "hf", "model"
	if ggmlLevels(config) { // which folders do not store
		format, out = "gguf", "model.gguf"
	}
	pr.Printf("  paretopress export%s --delta %s --format %s --out %s\n", model, jobs.ShellWord(r.Delta), format,
		jobs.ShellWord(filepath.Join(p.Folder, out)))
	return nil
}

// ggmlLevels reports whether a file of levels has ggml's types.
func ggmlLevels(config string) bool {
	data, err := os.ReadFile(config)
	if err != nil {
		return false
	}
	for line := range strings.Lines(string(data)) {
		_, name, _ := strings.Cut(line, ":")
		if l, err := level.Parse(strings.TrimSpace(name)); err == nil {
			if _, ok := l.GGML(); ok {
				return true
			}
		}
	}
	return false
}
