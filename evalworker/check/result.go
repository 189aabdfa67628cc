package check

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/task"
	"github.com/paretopress/paretopress/internal/pairing"
	"github.com/paretopress/paretopress/objective"
)

// Result says how a file answers beside its original.
type Result struct {
	Runtime string `json:"runtime"`
	Bytes   int64  `json:"bytes"` // of the file
	// Passed is false if the file has a fault, if its KL divergence is above [Options.MaxKL], or if
	// its answers are worse or longer than the original's by more than two standard errors. Single
	// answers differ by chance, both ways. It says nothing about the tests in NotTested.
	Passed  bool   `json:"passed"`
	Verdict string `json:"verdict"` // the same in words
	Chat    bool   `json:"chat"`    // false: the original has no chat template, and prompts were continued
	// NotTested has the tests that the file has neither passed nor failed, mostly because the
	// original fails them too.
	NotTested []Untested `json:"not_tested,omitempty"`

	Prompts     int   `json:"prompts"`
	ToolPrompts int   `json:"tool_prompts"`
	Original    Tally `json:"original"`
	File        Tally `json:"file"`
	Same        int   `json:"same_answers"` // token for token
	// Length is the geometric mean of the lengths of the file's answers over the original's, where
	// the original ends and the file does not loop; nil without two such prompts.
	Length *objective.Mean `json:"length_ratio,omitempty"`
	// Departures is the number of tokens in the original's answers, of Original.Tokens, in whose place
	// the file would write another one if it had written the same until there.
	Departures int `json:"departures"`

	Short  *Divergence `json:"short_context,omitempty"`
	Long   *Divergence `json:"long_context,omitempty"`
	Task   *task.Flips `json:"task,omitempty"`
	Drafts *Drafts     `json:"drafts,omitempty"`
	// Vocabulary is set if the file has only some of the original's tokens.
	Vocabulary *evaluator.VocabularyLoss `json:"vocabulary,omitempty"`
	// Tokenizer is set if the file's padding, tokens or tokenizer differ from the original's.
	Tokenizer *pairing.Report `json:"tokenizer,omitempty"`

	Problems []Problem  `json:"problems"` // faults first
	Notes    []string   `json:"notes,omitempty"`
	Answers  []Exchange `json:"answers"`
}

// Tally counts the answers of a model.
type Tally struct {
	End        int `json:"end"`
	Repeat     int `json:"repeat"`
	ValidCalls int `json:"valid_tool_calls"`
	Tokens     int `json:"tokens"`
	// Reasoning counts the answers that reason first, and ReasoningEnds those that then go on.
	Reasoning     int `json:"reasoning,omitempty"`
	ReasoningEnds int `json:"reasoning_ends,omitempty"`
}

// Exchange is a prompt with the answers of both models.
type Exchange struct {
	Name       string `json:"name"`
	Prompt     string `json:"prompt"` // the last message
	Original   Answer `json:"original"`
	File       Answer `json:"file"`
	Departures int    `json:"departures"` // see [Result]
}

// Problem is something that the file does wrong, with a prompt that shows it.
type Problem struct {
	Kind   string `json:"kind"`
	Name   string `json:"name"`   // of the prompt
	Prompt string `json:"prompt"` // its last message
	Text   string `json:"text"`   // what is wrong
}

// Kinds of problems. The first five are faults of the file, the others flaws of single answers that
// the original's answer does not have.
const (
	KindBroken    = "broken" // it cannot be read or run
	KindTemplate  = "template"
	KindTokenizer = "tokenizer"
	KindEndToken  = "end-token"
	KindDraftHead = "draft-head"
	KindLoop      = "loop"
	KindNoEnd     = "no-end"
	KindToolCall  = "tool-call"
	KindReasoning = "reasoning" // it is missing, or the answer ends within or right after it
)

// faults names the faults of a file by their kinds.
var faults = map[string]string{KindTemplate: "a broken chat template", KindTokenizer: "a different tokenizer", KindEndToken: "a missing end token",
	KindDraftHead: "a damaged MTP head"}

// Broken returns the result for a file that cannot be read or run.
func Broken(why string) Result {
	return Result{Verdict: "is broken: " + why, Problems: []Problem{{Kind: KindBroken, Text: why}}, Answers: []Exchange{}}
}

// Ran reports whether the file has answered, and so whether the result has any numbers.
func (r Result) Ran() bool { return r.Prompts > 0 }

// add counts an answer.
func (t *Tally) add(a Answer) {
	count := func(n *int, is bool) {
		if is {
			*n++
		}
	}
	count(&t.End, a.Ends)
	count(&t.Repeat, a.Repeats)
	count(&t.ValidCalls, holds(a.ValidCall))
	count(&t.Reasoning, a.ReasoningEnds != nil)
	count(&t.ReasoningEnds, holds(a.ReasoningEnds))
	t.Tokens += a.Tokens
}

// tooLong is the ratio of lengths from which a file rambles, if the ratio is no chance.
const tooLong = 1.5

// fewestCalls is the number of the original's tool calls from which a file fails that completes
// none. Few prompts have tools, so that counting flips alone would pass such a file.
const fewestCalls = 2

// judge counts the answers, names those that only the file gets wrong, and gives the verdict. The
// problems so far are the file's faults.
func (r *Result) judge(maxKL float64) {
	var found []string
	for _, p := range r.Problems {
		found = append(found, faults[p.Kind])
	}
	var logs []float64 // of the ratios of lengths
	var all, calls flips
	for _, e := range r.Answers {
		r.count(e)
		if e.Original.Ends && !e.File.Repeats {
			logs = append(logs, math.Log(float64(e.File.Tokens)/float64(e.Original.Tokens)))
		}
		was, is := e.Original.flaw(e.File, r.Chat), e.File.flaw(e.Original, r.Chat)
		all.add(was == "", is == "")
		calls.add(holds(e.Original.ValidCall), holds(e.File.ValidCall))
		if was == "" && is != "" && len(found) == 0 { // a fault explains them all
			r.Problems = append(r.Problems, Problem{Kind: is, Name: e.Name, Prompt: e.Prompt, Text: e.describe(is)})
		}
	}
	rambles := false
	if len(logs) > 1 {
		m := objective.MeanOf(logs, slices.Repeat([]int{1}, len(logs)))
		ratio := math.Exp(m.Value)
		r.Length = &objective.Mean{Value: ratio, Error: ratio * m.Error}
		rambles = ratio > tooLong && m.Value > 2*m.Error
	}
	switch {
	case len(found) > 0:
		r.Verdict = "has " + strings.Join(found, " and ")
	case r.Short != nil && r.Short.KL.Value > maxKL:
		r.Verdict = fmt.Sprintf("is too far from the original: its KL divergence is %.3g, and the limit is %v", r.Short.KL.Value, maxKL)
	case calls.significant() || r.Original.ValidCalls >= fewestCalls && r.File.ValidCalls == 0:
		r.Verdict = fmt.Sprintf("answers worse than the original: it completes %d of %d tool calls, and the original %d", r.File.ValidCalls, r.ToolPrompts, r.Original.ValidCalls)
	case all.significant():
		r.Verdict = fmt.Sprintf("answers worse than the original: %d of %d answers go wrong only in the file, %d only in the original", all.worse, r.Prompts, all.better)
	case rambles:
		r.Verdict = fmt.Sprintf("writes %.1f times as much as the original", r.Length.Value)
	case r.losesTask():
		r.Verdict = fmt.Sprintf("answers worse than the original: it loses %d of %d questions and gains %d", r.Task.Lost, r.Task.Questions, r.Task.Gained)
	case r.Short != nil && r.Vocabulary.Plus(r.Short.KL.Value) >= objective.Noticeable: // 20 prompts prove little
		r.Passed, r.Verdict = true, fmt.Sprintf("is %s, and picks a different token at %.0f %% of the positions in the original's answers", r.Short.Words, r.departed())
	case all.worse > 0:
		r.Passed, r.Verdict = true, fmt.Sprintf("answers about as the original does: %d of %d answers went wrong only in the file, %d only in the original", all.worse, r.Prompts, all.better)
	default:
		r.Passed, r.Verdict = true, "answers as the original does"
	}
	if r.Tokenizer.TokenizesDifferently() && !strings.Contains(r.Verdict, "tokenizer") {
		r.Verdict += "; its tokenizer differs from the original's"
	}
	if r.findUntested(); r.Passed {
		r.Verdict += r.untestedText()
	}
}

// losesTask reports whether the file's accuracy is lower than the original's by two standard
// errors.
func (r Result) losesTask() bool {
	return r.Task != nil && -r.Task.Change.Value > 2*r.Task.Change.Error
}

// flips counts the answers that only the original gets right, and those that only the file does.
type flips struct{ worse, better int }

func (f *flips) add(original, file bool) {
	if original && !file {
		f.worse++
	} else if file && !original {
		f.better++
	}
}

// significant reports whether the file is worse by two standard errors, by McNemar's test.
func (f flips) significant() bool {
	lost := f.worse - f.better
	return lost > 0 && lost*lost >= 4*(f.worse+f.better)
}

// departed returns the percentage of the original's tokens at which the file leaves its path.
func (r Result) departed() float64 { return 100 * float64(r.Departures) / float64(r.Original.Tokens) }

// count adds an exchange to the sums.
func (r *Result) count(e Exchange) {
	r.Prompts++
	if e.File.ValidCall != nil {
		r.ToolPrompts++
	}
	if slices.Equal(e.Original.ids, e.File.ids) {
		r.Same++
	}
	r.Original.add(e.Original)
	r.File.add(e.File)
	r.Departures += e.Departures
}

// describe says what a flaw of the file's answer is.
func (e Exchange) describe(kind string) string {
	const shown = 60 // characters
	text := []rune(strings.Join(strings.Fields(e.File.Text), " "))
	end := string(text)
	if len(text) > shown {
		end = "…" + string(text[len(text)-shown:])
	}
	switch kind {
	case KindLoop:
		return fmt.Sprintf("the answer repeats itself: %q", end)
	case KindNoEnd:
		return fmt.Sprintf("the answer has not ended after %d tokens, the original's after %d", e.File.Tokens, e.Original.Tokens)
	case KindReasoning:
		if e.File.ReasoningEnds == nil {
			return fmt.Sprintf("the answer lacks the reasoning that the original's has: %q", end)
		}
		return fmt.Sprintf("the reasoning leads to no answer: %q", end)
	}
	return fmt.Sprintf("the answer has no complete tool call: %q", end)
}
