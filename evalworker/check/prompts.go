package check

import (
	"bytes"
	"cmp"
	_ "embed" // of the prompts
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/plaintext"
)

// Prompt is a conversation that waits for an answer.
type Prompt struct {
	Name     string
	Messages []corpus.Message // at least one
	Tools    string           // that the answer is to call: a list in JSON, or empty
}

// Text returns the last message, which is the one to be answered.
func (p Prompt) Text() string { return p.Messages[len(p.Messages)-1].Content }

// builtinPrompts ask for short answers of many kinds. A language model wrote them for this project.
//
//go:embed prompts.jsonl
var builtinPrompts []byte

// ReadPrompts reads a file of prompts, or returns the 20 that come with the program if name is empty.
// The file has a prompt on each line, or it has JSON lines or a list in JSON. An entry there is a text,
// or an object with "prompt" or "messages" and perhaps "name" and "tools". An answer at the end of
// the messages is left out. Errors name the line and match [fault.ErrJob].
func ReadPrompts(name string) ([]Prompt, error) {
	data := builtinPrompts
	if name != "" {
		var err error
		if data, err = os.ReadFile(name); err != nil {
			return nil, fault.Job("--prompts: %w", err)
		}
	}
	prompts, err := parsePrompts(data)
	if err != nil {
		return nil, fault.Job("--prompts: %s: %w", name, err)
	}
	return prompts, nil
}

func parsePrompts(data []byte) (prompts []Prompt, err error) {
	if data, err = plaintext.Decode(data); err != nil {
		return nil, err
	}
	entries, place := slices.Collect(bytes.Lines(data)), "line"
	isJSON := bytes.HasPrefix(bytes.TrimSpace(data), []byte("{"))
	if list := []json.RawMessage(nil); json.Unmarshal(data, &list) == nil {
		entries, place, isJSON = nil, "entry", true
		for _, entry := range list {
			entries = append(entries, entry)
		}
	} else if isJSON && json.Valid(data) { // one object, perhaps on several lines
		entries = [][]byte{data}
	}
	for i, entry := range entries {
		if entry = bytes.TrimSpace(entry); len(entry) == 0 {
			continue
		}
		p := Prompt{Messages: []corpus.Message{{Role: corpus.RoleUser, Content: string(entry)}}}
		if isJSON {
			if p, err = parsePrompt(entry); err != nil {
				return nil, fmt.Errorf("%s %d: %w", place, i+1, err)
			}
		}
		p.Name = cmp.Or(p.Name, fmt.Sprintf("%s %d", place, i+1))
		prompts = append(prompts, p)
	}
	if len(prompts) == 0 {
		return nil, errors.New("it has no prompt")
	}
	return prompts, nil
}

// parsePrompt reads an entry in JSON.
func parsePrompt(data []byte) (Prompt, error) {
	var entry struct {
		Name, Prompt string
		Messages     []corpus.Message
		Tools        []json.RawMessage
	}
	var into any = &entry
	if data[0] == '"' {
		into = &entry.Prompt
	}
	if err := json.Unmarshal(data, into); err != nil {
		return Prompt{}, fmt.Errorf("want a text, or an object with prompt or messages: %w", err)
	}
	p := Prompt{Name: entry.Name, Messages: entry.Messages}
	if entry.Prompt != "" {
		p.Messages = append(p.Messages, corpus.Message{Role: corpus.RoleUser, Content: entry.Prompt})
	}
	for len(p.Messages) > 0 && p.Messages[len(p.Messages)-1].Role == corpus.RoleAssistant {
		p.Messages = p.Messages[:len(p.Messages)-1]
	}
	if len(p.Messages) == 0 || strings.TrimSpace(p.Text()) == "" {
		return p, errors.New("it has neither a prompt nor messages with a role and a content")
	}
	if len(entry.Tools) > 0 {
		tools, err := json.Marshal(entry.Tools)
		p.Tools = string(tools)
		return p, err
	}
	return p, nil
}
