package taskfront

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/paretopress/paretopress/internal/chat"
	"github.com/paretopress/paretopress/internal/examples"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/ordered"
)

// Sample is the one training example that shows how to use a file.
type Sample struct {
	Request string   `json:"request"` // the body of a request to llama-server's chat endpoint
	Answer  string   `json:"answer"`
	Notes   []string `json:"notes,omitempty"` // what an application has to know about its requests
}

// sampleOf returns the shortest of the first training examples.
func sampleOf(set *examples.Set) Sample {
	var samples []Sample
	for _, e := range set.Training[:min(len(set.Training), 8)] {
		samples = append(samples, Sample{Request: requestBody(e, set.Tools), Answer: e.Answer})
	}
	if samples == nil {
		return Sample{}
	}
	sample := slices.MinFunc(samples, func(a, b Sample) int { return cmp.Compare(len(a.Request), len(b.Request)) })
	sample.Notes = usageNotes(set)
	return sample
}

// gemma4Note warns that Ollama would never give the model the token after which it answers.
const gemma4Note = "Do not use this model with Ollama, which replaces the chat template of every Gemma 4 file with its own."

func usageNotes(set *examples.Set) (notes []string) {
	answer := func(m chat.Message) bool { return m.Role == "assistant" }
	if !slices.ContainsFunc(set.Training, func(e examples.Example) bool { return slices.ContainsFunc(e.Messages, answer) }) {
		notes = append(notes, "Send only the latest request, because the model was not trained on chat history.")
	}
	if set.System != "" {
		notes = append(notes, "The model has learned the system prompt, so requests do not need it.")
	}
	if set.CallsTools() {
		notes = append(notes, `llama-server returns "tool_calls" only if the request lists its "tools". Otherwise calls come as text.`)
	}
	return notes
}

func requestBody(e examples.Example, sharedTools string) string {
	var body ordered.Object
	var messages []ordered.Object
	for _, m := range e.Messages {
		message, _ := ordered.Parse([]byte(m.Fields)) // Most messages have no further fields.
		message.Set("role", m.Role)
		message.Set("content", m.Content)
		messages = append(messages, message)
		if tools := cmp.Or(m.Tools, sharedTools); tools != "" {
			body.Set("tools", json.RawMessage(tools))
		}
	}
	body.Set("messages", messages)
	body.Set("temperature", 0)
	data, _ := body.MarshalJSON() // The values are encoded already.
	return string(data)
}

// commands returns the commands that serve a file and send it the sample.
func (s Sample) commands(path string) []string {
	return []string{
		"llama-server -m " + jobs.ShellWord(path) + " --port 8080",
		`curl http://localhost:8080/v1/chat/completions -H "Content-Type: application/json" -d ` + jobs.ShellWord(s.Request),
	}
}
