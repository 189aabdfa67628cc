// Package examples reads the examples of a task, checks them, and splits them into training,
// validation and test examples. It also decides whether a generated answer is correct.
package examples

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/chat"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
)

// Example is a prompt with its answer.
type Example struct {
	// Messages is the prompt, without the system prompt and the tools that all examples share.
	Messages []chat.Message `json:"messages"`
	// Answer is the text that the model must generate. It is empty until a teacher has answered.
	// Each tool call is a JSON object between [CallStart] and [CallEnd].
	Answer string `json:"answer"`
	// ModelLabelled says that a teacher wrote the answer.
	ModelLabelled bool `json:"model_labelled,omitempty"`
}

// Prompt returns the prompt as plain text. If it has several messages, each begins with its role.
func (e Example) Prompt() string {
	if len(e.Messages) == 1 {
		return e.Messages[0].Content
	}
	var lines []string
	for _, m := range e.Messages {
		lines = append(lines, m.Role+": "+m.Content)
	}
	return strings.Join(lines, "\n")
}

// key identifies everything that the model sees of the example.
func (e Example) key() string { return e.Messages[0].Tools + e.Prompt() }

// Set holds the examples of a task. Each list is ordered by a hash, so that its first examples are
// a random sample.
type Set struct {
	// System and Tools are shared by all examples, so the model learns them instead of reading them.
	// Tools is a JSON list in OpenAI's format. Both may be empty.
	System string `json:"system,omitempty"`
	Tools  string `json:"tools,omitempty"`

	Training   []Example `json:"training"`
	Validation []Example `json:"validation"`
	Test       []Example `json:"test"`
}

// All returns the training, validation and test examples in one list.
func (s *Set) All() []Example { return slices.Concat(s.Training, s.Validation, s.Test) }

// storedSet adds the tools of single examples, which the JSON of a message leaves out.
type storedSet struct {
	Set
	OwnTools map[int]string `json:"own_tools,omitempty"` // by the index in All
}

// Encode returns the file that [Set.Save] writes. Equal sets give equal bytes.
func (s *Set) Encode() []byte {
	stored := storedSet{*s, map[int]string{}}
	for i, e := range s.All() {
		if tools := e.Messages[0].Tools; tools != "" {
			stored.OwnTools[i] = tools
		}
	}
	return durable.EncodeJSON(stored)
}

// Save writes the set atomically.
func (s *Set) Save(path string) error { return durable.Write(path, s.Encode()) }

// Load reads a set that [Set.Save] wrote.
func Load(path string) (*Set, error) {
	data, err := durable.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var stored storedSet
	err = json.Unmarshal(data, &stored)
	noPrompt := func(e Example) bool { return len(e.Messages) == 0 }
	if err != nil || len(stored.Training) == 0 || slices.ContainsFunc(stored.All(), noPrompt) {
		return nil, fault.Mark(fault.ErrDamaged, fmt.Errorf("the examples in %s are damaged: start a new job", path))
	}
	for i, e := range stored.All() {
		e.Messages[0].Tools = stored.OwnTools[i]
	}
	return &stored.Set, nil
}

// CallsTools reports whether any training answer has a tool call.
func (s *Set) CallsTools() bool {
	return slices.ContainsFunc(s.Training, func(e Example) bool { return strings.Contains(e.Answer, CallStart) })
}

// Baseline returns the test accuracy, from 0 to 1, of always giving the most frequent training
// answer.
func (s *Set) Baseline() float64 {
	usual := mostFrequent(countAnswers(s.Training))
	return float64(countAnswers(s.Test)[usual]) / float64(max(1, len(s.Test)))
}

// Closed reports whether answers come from a closed set, as labels do. The share of answers that
// occur once estimates how often a new prompt has an unseen answer (Good and Turing). A few
// paraphrases of each prompt would hide that, so the average answer must also be frequent.
func Closed(list []Example) bool {
	const maxUnseen, minAverage = 0.03, 5
	counts := countAnswers(list)
	once, total := 0, 0
	for _, n := range counts {
		total += n
		if n == 1 {
			once++
		}
	}
	return float64(once) < maxUnseen*float64(total) && total >= minAverage*len(counts)
}

// countAnswers counts the answers by their canonical form.
func countAnswers(list []Example) map[string]int {
	counts := map[string]int{}
	for _, e := range list {
		if e.Answer != "" {
			counts[canonical(e.Answer)]++
		}
	}
	return counts
}

func mostFrequent(counts map[string]int) (best string) {
	for _, text := range slices.Sorted(maps.Keys(counts)) {
		if counts[text] > counts[best] {
			best = text
		}
	}
	return best
}
