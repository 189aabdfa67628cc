package answers

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/paretopress/paretopress/evalworker/check"
	"github.com/paretopress/paretopress/internal/chat"
	"github.com/paretopress/paretopress/internal/fault"
	library "github.com/paretopress/paretopress/internal/llama"
	"github.com/paretopress/paretopress/model"
)

// Chunk is the number of prompts that a job gives to [Label] at a time. It must not depend on the
// number of workers, because llama.cpp's results depend slightly on how prompts are batched.
const Chunk = 256

// A teacher's answer is cut off after so many tokens. A model that reasons first gets more.
const (
	answerTokens    = 512
	reasoningTokens = 2048
)

// Labels are a teacher's answers.
type Labels struct {
	Answers []string `json:"answers"` // one for each prompt; "" if it was dropped
	Dropped int      `json:"dropped"` // answers that were cut off, empty, or broken tool calls
	Runtime string   `json:"runtime"`
}

// CheckTeacher returns an error if a model cannot be run here or cannot read the first prompts.
func CheckTeacher(ck *model.Checkpoint, prompts [][]chat.Message, o Options) error {
	_, requests, err := teacherRequests(ck, prompts[:min(len(prompts), Chunk)])
	if err != nil {
		return err
	}
	unloaded := generator{config: ck.Config()}
	if len(requests) > 0 && !slices.ContainsFunc(requests, unloaded.fits) {
		return fault.Job("--teacher has a context of %d tokens, but the first prompt has %d; "+
			"shorten the prompts or use another teacher", ck.Config().MaxPositions, len(requests[0].prompt))
	}
	err = library.ErrNotFound
	if at := o.Evaluator.Llama; at != nil {
		_, err = library.Find(at.Folder, at.Getenv)
	}
	if err != nil {
		err = checkFallback(ck.Config(), o.Evaluator, err)
	}
	if err != nil {
		return fault.Job("--teacher: %w", err)
	}
	return nil
}

// Label lets a teacher answer prompts. It removes the reasoning, and rewrites tool calls in the form
// that examples have.
func Label(ctx context.Context, ck *model.Checkpoint, prompts [][]chat.Message, o Options) (Labels, error) {
	format, requests, err := teacherRequests(ck, prompts)
	if err != nil {
		return Labels{}, err
	}
	g, err := load(ctx, ck, o.Evaluator)
	if err != nil {
		return Labels{}, fmt.Errorf("--teacher: %w", err)
	}
	defer g.runtime.Close()
	g.ends = format.Ends(g.ends)
	replies, err := g.generate(ctx, requests, o.Report)
	if err != nil {
		return Labels{}, fmt.Errorf("--teacher: %w", err)
	}
	labels := Labels{Answers: make([]string, len(prompts)), Runtime: g.name}
	for i, r := range replies {
		if r.finished {
			labels.Answers[i] = normalize(format.Reply(requests[i].prompt, r.tokens), prompts[i][0].Tools)
		}
		if labels.Answers[i] == "" {
			labels.Dropped++
		}
	}
	return labels, nil
}

// teacherRequests formats prompts with a teacher's chat template.
func teacherRequests(ck *model.Checkpoint, prompts [][]chat.Message) (*check.Chat, []request, error) {
	format, err := check.NewChat(ck)
	if err != nil {
		return nil, nil, fault.Job("--teacher: %w; use an instruction-tuned model", err)
	}
	limit := answerTokens
	if format.Thinks() {
		limit += reasoningTokens
	}
	requests := make([]request, len(prompts))
	for i, messages := range prompts {
		tokens, err := format.Encode(messages)
		if err != nil {
			return nil, nil, fault.Job("--teacher cannot read the prompt %.60q: %w; change the prompt or the teacher",
				messages[len(messages)-1].Content, err)
		}
		requests[i] = request{tokens, limit, format.Loops}
	}
	return format, requests, nil
}

// answerMarkup matches the tags that gpt-oss and Command R put around a final answer.
var answerMarkup = regexp.MustCompile(`^\s*<\|channel\|>final.*?<\|message\|>|<\|(START|END)_RESPONSE\|>`)

// normalize returns a teacher's answer as a task model should learn it, or "" if it is unusable.
// tools is the JSON list of the tools that the prompt offers, or "".
func normalize(text, tools string) string {
	if !utf8.ValidString(text) {
		return ""
	}
	text = strings.TrimSpace(answerMarkup.ReplaceAllString(text, ""))
	if tools == "" {
		return text
	}
	return parseTools(tools).rewriteCalls(text)
}
