package corpus

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// fields are the members of an object of JSON, or the cells of a row, by their names.
type fields map[string]json.RawMessage

// Names of fields, of which an entry has one at most.
var (
	textFields     = []string{"text"}
	messagesFields = []string{"messages", "conversations", "conversation"}
	askFields      = []string{"prompt", "instruction"}
	answerFields   = []string{"completion", "output", "response"}
	moreFields     = []string{"input", "context"} // of an instruction
	systemFields   = []string{"system", "system_prompt"}
	settingsFields = []string{"chat_template_kwargs"} // of TRL
	mediaFields    = []string{"images", "image", "videos", "audios"}
)

// first returns the first of some names that has a value, or "".
func (f fields) first(names []string) string {
	for _, name := range names {
		if v, ok := f[name]; ok && string(v) != "null" {
			return name
		}
	}
	return ""
}

// knows reports whether fields have one of the forms of [Records], with values or without.
func (r reader) knows(f fields) bool {
	has := func(names []string) bool {
		return slices.ContainsFunc(names, func(name string) bool { _, ok := f[name]; return ok })
	}
	if r.task != nil && r.task.prompt != "" {
		return has([]string{r.task.prompt})
	}
	return has(textFields) || has(messagesFields) || has(askFields) && (r.asking || has(answerFields))
}

// parseRecord reads an object, or a text of a list of texts.
func (r reader) parseRecord(data []byte) (record Record, err error) {
	if data[0] == '"' {
		return record, json.Unmarshal(data, &record.Text)
	}
	var f fields
	if err := unmarshal(data, &f); err != nil {
		return record, fmt.Errorf("not a JSON object: %w", err)
	}
	if r.asking { // tables have their names in small letters already
		for _, name := range slices.Sorted(maps.Keys(f)) {
			if lower := strings.ToLower(name); f[lower] == nil {
				f[lower] = f[name]
				delete(f, name)
			}
		}
	}
	return r.record(f)
}

// record returns the entry that has some fields.
func (r reader) record(f fields) (record Record, err error) {
	if r.task != nil {
		return r.example(f)
	}
	messages, ask, answer := f.first(messagesFields), f.first(askFields), f.first(answerFields)
	if r.asking {
		return r.prompt(f, messages, ask)
	}
	if f.first(textFields) != "" {
		if err := json.Unmarshal(f["text"], &record.Text); err != nil {
			return record, errors.New("text: want a string")
		}
		return record, nil
	}
	switch {
	case messages != "":
		record.Messages, err = f.messages(messages, "")
		if err == nil && len(record.Messages) == 0 {
			err = fmt.Errorf("%s: it is empty", messages)
		}
	case ask != "" && answer != "":
		record.Messages, err = r.exchange(f, ask, answer)
		if err == nil && len(record.Messages) == 0 {
			err = fmt.Errorf("%s: it is empty", ask)
		}
	case r.knows(f):
		return record, nil
	case f["input_ids"] != nil && f["prompt_length"] != nil:
		return f.sequence()
	default:
		err = errFields{found: slices.Sorted(maps.Keys(f))}
	}
	if err == nil {
		record.Messages, err = r.completed(record.Messages, f)
	}
	return record, err
}

// completed returns a conversation, which is not empty, with what the fields beside it add.
func (r reader) completed(m []Message, f fields) (_ []Message, err error) {
	if r.Reading >= AsRows {
		if m, err = f.beside(m); err != nil {
			return nil, err
		}
		if name := f.first(settingsFields); name != "" {
			m[0].Settings = string(f[name])
		}
	}
	if f.first([]string{"tools"}) != "" && (f.first(messagesFields) != "" || r.Reading >= AsRows) {
		m[0].Tools, err = parseTools(f["tools"])
	}
	if text := ""; r.Reading >= AsLists && json.Unmarshal([]byte(m[0].Settings), &text) == nil {
		m[0].Settings = text // data sets with one type for a column have objects as texts
	}
	if r.Reading < AsTurns {
		for i := range m {
			m[i].Fields, m[i].Tools = "", ""
		}
	}
	return m, err
}

// messages returns the messages in a field or, of a role, the one whose text it is.
func (f fields) messages(name, role string) ([]Message, error) {
	m, err := parseMessages(f[name], role)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return m, nil
}

// text returns the text in a field, "" if there is none.
func (f fields) text(name string) (string, error) {
	var text content
	if name == "" {
		return "", nil
	}
	if err := json.Unmarshal(f[name], &text); err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	return string(text), nil
}

// exchange returns a question with its answer, if that field is named, after earlier ones.
func (r reader) exchange(f fields, ask, answer string) ([]Message, error) {
	asked, err := f.messages(ask, RoleUser)
	if err != nil {
		return nil, err
	}
	if ask == "instruction" {
		more, err := f.text(f.first(moreFields))
		if err != nil {
			return nil, err
		}
		if more != "" && len(asked) > 0 {
			asked[0].Content += "\n\n" + more
		}
	}
	var before, answered []Message
	if answer != "" {
		if answered, err = f.messages(answer, RoleAssistant); err != nil {
			return nil, err
		}
	}
	if r.Reading >= AsRows && f.first([]string{"history"}) != "" {
		if before, err = parseHistory(f["history"]); err != nil {
			return nil, err
		}
	}
	return slices.Concat(before, asked, answered), nil
}

// parseHistory returns earlier questions with their answers: a list of pairs, or of messages.
func parseHistory(data json.RawMessage) (all []Message, err error) {
	if string(data) == `""` {
		return nil, nil
	}
	if all, err = parseMessages(data, ""); err == nil {
		return all, nil
	}
	var turns [][]content
	if err := unmarshal(data, &turns); err != nil {
		return nil, fmt.Errorf("history: want a list of questions, each with its answer: %w", err)
	}
	for i, turn := range turns {
		if len(turn) != 2 {
			return nil, fmt.Errorf("history: turn %d has %d texts, want a question and its answer", i+1, len(turn))
		}
		all = append(all, Message{Role: RoleUser, Content: string(turn[0])}, Message{Role: RoleAssistant, Content: string(turn[1])})
	}
	return all, nil
}

// beside returns a conversation with what the fields beside it say of its text, and refuses what it
// cannot have.
func (f fields) beside(m []Message) ([]Message, error) {
	for _, name := range mediaFields {
		if v := string(f[name]); !slices.Contains([]string{"", "null", "[]", `""`}, v) {
			return nil, fmt.Errorf("%s: the conversation has content other than text, which is not supported", name)
		}
	}
	if m[len(m)-1].Role != RoleAssistant && f.first([]string{"chosen"}) != "" {
		return nil, errors.New("chosen: the answer is stored apart from the conversation, as in preference data; append it to the conversation")
	}
	system, err := f.text(f.first(systemFields))
	if err != nil || system == "" || m[0].Role == RoleSystem {
		return m, err
	}
	return slices.Insert(m, 0, Message{Role: RoleSystem, Content: system}), nil
}
