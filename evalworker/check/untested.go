package check

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// Untested is a test that says nothing about a file.
type Untested struct {
	Test string `json:"test"` // such as [TestTools]
	Why  string `json:"why"`
}

// Names of the tests that may say nothing, which are also the labels of their lines.
const (
	TestTemplate = "template"
	TestEnd      = "end"
	TestLoops    = "loops"
	TestLength   = "length"
	TestThinking = "think"
	TestTools    = "tools"
	TestTask     = "task"
	TestDrafts   = "drafts"
)

// Tested reports whether a test is not among [Result.NotTested].
func (r Result) Tested(test string) bool { return r.whyUntested(test) == "" }

// whyUntested returns why a test says nothing, or "".
func (r Result) whyUntested(test string) string {
	if at := slices.IndexFunc(r.NotTested, func(u Untested) bool { return u.Test == test }); at >= 0 {
		return r.NotTested[at].Why
	}
	return ""
}

// untested notes the first reason why a test says nothing.
func (r *Result) untested(test, format string, args ...any) {
	if r.Tested(test) {
		r.NotTested = append(r.NotTested, Untested{test, fmt.Sprintf(format, args...)})
	}
}

// findUntested notes the tests that the original's answers leave no way to fail. The answers must
// have been counted.
func (r *Result) findUntested() {
	was, is := r.Original, r.File
	switch {
	case !r.Chat:
		r.untested(TestEnd, "without a chat template, none of the %d answers needs to end", r.Prompts)
	case was.End == 0:
		r.untested(TestEnd, "the original ends 0 of %d answers (file: %d)", r.Prompts, is.End)
	}
	if was.Repeat == r.Prompts {
		r.untested(TestLoops, "the original loops in all %d answers (file: %d)", r.Prompts, is.Repeat)
	}
	if r.Length == nil {
		r.untested(TestLength, "the test needs two answers that end in the original and do not loop in the file")
	}
	if was.Reasoning > 0 && was.ReasoningEnds == 0 {
		r.untested(TestThinking, "none of the original's %d reasoning traces leads to an answer (file: %d of %d)", was.Reasoning, is.ReasoningEnds, is.Reasoning)
	}
	if r.ToolPrompts > 0 && was.ValidCalls == 0 {
		r.untested(TestTools, "the original completes no call after %d prompts with tools (file: %d)", r.ToolPrompts, is.ValidCalls)
	}
	if t := r.Task; t != nil && !r.losesTask() {
		guessed := t.Chance * float64(t.Questions)
		if float64(t.Original)-guessed <= 2*math.Sqrt(guessed*(1-t.Chance)) {
			r.untested(TestTask, "the original is no better than chance; %s", r.taskText())
		}
	}
}

// untestedText returns what a verdict adds about the tests that say nothing, or "".
func (r Result) untestedText() string {
	var names []string
	for _, u := range r.NotTested {
		names = append(names, u.Test)
	}
	if names == nil {
		return ""
	}
	return " (not tested: " + strings.Join(names, ", ") + ")"
}
