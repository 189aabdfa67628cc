package check

import (
	"fmt"
	"strings"
)

// Labels of lines that other output picks out.
const (
	LabelKL      = "kl" // at the short context
	LabelProblem = "problem"
)

// Lines returns a result for people, without its verdict and its notes. Each line is a label and a
// sentence.
func (r Result) Lines() (lines [][2]string) {
	if !r.Ran() {
		return nil
	}
	add := func(label, format string, args ...any) {
		lines = append(lines, [2]string{label, fmt.Sprintf(format, args...)})
	}
	if r.Chat {
		add("end", "%d of %d answers (original: %d)", r.File.End, r.Prompts, r.Original.End)
	}
	add("loops", "%d of %d answers (original: %d)", r.File.Repeat, r.Prompts, r.Original.Repeat)
	if r.Length != nil {
		add("length", "%s times the original's", r.Length.Text(2))
	}
	if r.ToolPrompts > 0 {
		add("tools", "%d of %d calls are valid JSON (original: %d)", r.File.ValidCalls, r.ToolPrompts, r.Original.ValidCalls)
	}
	add("path", "leaves the original's at %d of %d tokens (%.1f %%); %d of %d answers are the same to the letter",
		r.Departures, r.Original.Tokens, r.departed(), r.Same, r.Prompts)
	if t := r.Task; t != nil {
		add("task", "%v; the original has %d right, chance %.0f", t, t.Original, t.Chance*float64(t.Questions))
	}
	if d := r.Drafts; d != nil {
		add("drafts", "%s", d.text())
	}
	if d := r.Short; d != nil {
		add(LabelKL, "%s at %d tokens of context: %s%s", d.KL.Text(4), d.Context, d.Words, d.noiseText())
	}
	if d := r.Long; d != nil {
		add("", "%s at %d, on tokens that have %.4f at %d%s", d.KL.Text(4), d.Context, d.AtShort.Value, r.Short.Context, d.noiseText())
	}
	for _, p := range r.Problems {
		add(LabelProblem, "%s; prompt %s: %q", p.Text, p.Name, shortened(p.Prompt))
	}
	return lines
}

// Summary returns the verdict with its main numbers, as one sentence about the file.
func (r Result) Summary() string {
	text := fmt.Sprintf("%s. It loops in %d of %d greedy answers (original: %d)", r.Verdict, r.File.Repeat, r.Prompts, r.Original.Repeat)
	if r.Length != nil {
		text += fmt.Sprintf(", and its answers are %s times as long as the original's", r.Length.Text(2))
	}
	return fmt.Sprintf("%s; by %s.", text, r.Runtime)
}

// noiseText says what the runtime's noise is, if it has any.
func (d Divergence) noiseText() string {
	if d.Noise == 0 {
		return ""
	}
	return fmt.Sprintf(" (the runtime's own noise: %.2g)", d.Noise)
}

// shortened returns the beginning of a text, on one line.
func shortened(text string) string {
	const most = 70 // characters
	runes := []rune(strings.Join(strings.Fields(text), " "))
	if len(runes) <= most {
		return string(runes)
	}
	return string(runes[:most-1]) + "…"
}
