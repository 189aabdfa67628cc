package check

import (
	"bytes"
	_ "embed" // of the prompts
	"encoding/json"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/internal/fault"
)

// Prompt is a conversation that waits for an answer.
type Prompt struct {
	Name     string
	Messages []corpus.Message // at least one; the first has the settings of the chat template
	Tools    string           // that the answer may call: a list in JSON, or empty
}

// Text returns the last message, which is the one to be answered.
func (p Prompt) Text() string { return p.Messages[len(p.Messages)-1].Content }

// builtinPrompts ask for short answers of many kinds. A language model wrote them for this project.
//
//go:embed prompts.jsonl
var builtinPrompts []byte

// ReadPrompts reads a file of prompts in any form of [corpus.Prompts], or returns the 20 that come
// with the program if name is empty. Errors name the line and match [fault.ErrJob].
func ReadPrompts(name string) (_ []Prompt, err error) {
	var records []corpus.Record
	if name == "" {
		records, err = corpus.Prompts("builtin", builtinPrompts)
	} else {
		records, err = corpus.ReadPrompts(name)
	}
	if err != nil {
		return nil, fault.Job("--prompts: %w", err)
	}
	return promptsOf(records), nil
}

// promptsOf returns the prompts of records that have messages.
func promptsOf(records []corpus.Record) (prompts []Prompt) {
	for _, r := range records {
		var tools bytes.Buffer
		_ = json.Compact(&tools, []byte(r.Messages[0].Tools)) // fails only if there are none
		r.Messages[0].Tools = ""
		prompts = append(prompts, Prompt{Name: r.Name, Messages: r.Messages, Tools: tools.String()})
	}
	return prompts
}
