package taskfront

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/paretopress/paretopress/internal/examples"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/ordered"
)

// Sample is the one training example that shows how to use a file.
type Sample struct {
	Request string `json:"request"` // the body of a request to llama-server's chat endpoint
	Answer  string `json:"answer"`
}

// sampleOf returns the shortest of the first training examples.
func sampleOf(training []examples.Example) Sample {
	var samples []Sample
	for _, e := range training[:min(len(training), 8)] {
		samples = append(samples, Sample{Request: requestBody(e), Answer: e.Answer})
	}
	if samples == nil {
		return Sample{}
	}
	return slices.MinFunc(samples, func(a, b Sample) int { return cmp.Compare(len(a.Request), len(b.Request)) })
}

func requestBody(e examples.Example) string {
	var body ordered.Object
	var messages []ordered.Object
	for _, m := range e.Messages {
		message, _ := ordered.Parse([]byte(m.Fields)) // Most messages have no further fields.
		message.Set("role", m.Role)
		message.Set("content", m.Content)
		messages = append(messages, message)
		if m.Tools != "" {
			body.Set("tools", json.RawMessage(m.Tools))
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
