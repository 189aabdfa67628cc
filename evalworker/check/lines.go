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
	// test adds the line of a test: why it says nothing, or else its numbers if it applies.
	test := func(label string, applies bool, text func() string) {
		if why := r.whyUntested(label); why != "" {
			add(label, "not tested: %s", why)
		} else if applies {
			add(label, "%s", text())
		}
	}
	// counted is for a test that counts some of n answers, of which the original fails so many.
	counted := func(what string, file, original, n, failed int) func() string {
		return func() string {
			text := fmt.Sprintf("%d of %d %s (original: %d", file, n, what, original)
			if failed > 0 {
				text += fmt.Sprintf("; %d not tested", failed)
			}
			return text + ")"
		}
	}
	was, is := r.Original, r.File
	test(TestTemplate, false, nil)
	test(TestEnd, r.Chat, counted("answers", is.End, was.End, r.Prompts, r.Prompts-was.End))
	test(TestLoops, true, counted("answers", is.Repeat, was.Repeat, r.Prompts, was.Repeat))
	test(TestLength, r.Length != nil, func() string { return r.Length.Text(2) + " times the original's" })
	test(TestThinking, was.Reasoning+is.Reasoning > 0, func() string {
		return fmt.Sprintf("%d of %d reasoning traces lead to an answer (original: %d of %d)", is.ReasoningEnds, is.Reasoning, was.ReasoningEnds, was.Reasoning)
	})
	test(TestTools, r.ToolPrompts > 0, counted("calls are complete", is.ValidCalls, was.ValidCalls, r.ToolPrompts, r.ToolPrompts-was.ValidCalls))
	add("path", "differs from the original's answers at %d of %d tokens (%.1f %%); %d of %d answers are identical",
		r.Departures, was.Tokens, r.departed(), r.Same, r.Prompts)
	test(TestTask, r.Task != nil, r.taskText)
	test(TestDrafts, r.Drafts != nil, func() string { return r.Drafts.text() })
	if d := r.Short; d != nil {
		add(LabelKL, "%s at %d tokens of context: %s%s", d.KL.Text(4), d.Context, d.Words, d.noiseText())
	}
	if d := r.Long; d != nil {
		add("", "%s at %d tokens of context; the same tokens have %.4f at %d%s", d.KL.Text(4), d.Context, d.AtShort.Value, r.Short.Context, d.noiseText())
	}
	if r.Vocabulary != nil {
		add("vocab", "%v", r.Vocabulary)
	}
	for _, text := range r.Tokenizer.Texts() {
		add("vocab", "%s", text)
	}
	for _, p := range r.Problems {
		add(LabelProblem, "%s; prompt %s: %q", p.Text, p.Name, shortened(p.Prompt))
	}
	return lines
}

// Summary returns the verdict with its main numbers, as one sentence about the file.
func (r Result) Summary() string {
	text := r.Verdict
	if r.Tested(TestLoops) {
		text += fmt.Sprintf(". It loops in %d of %d greedy answers (original: %d)", r.File.Repeat, r.Prompts, r.Original.Repeat)
	} else {
		text += fmt.Sprintf(". All %d greedy answers of the original loop", r.Prompts)
	}
	if r.Length != nil {
		text += fmt.Sprintf(", and its answers are %s times as long as the original's", r.Length.Text(2))
	}
	return fmt.Sprintf("%s; by %s.", text, r.Runtime)
}

// taskText says how the answers to the task, which there must be, have changed.
func (r Result) taskText() string {
	t := r.Task
	return fmt.Sprintf("%v; the original gets %d right, and guessing would get %.0f", t, t.Original, t.Chance*float64(t.Questions))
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
