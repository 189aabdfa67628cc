package corpus

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/ordered"
)

// roles are the names that ShareGPT's data gives to roles.
var roles = map[string]string{"human": RoleUser, "gpt": RoleAssistant, "chatgpt": RoleAssistant, "bot": RoleAssistant, "model": RoleAssistant}

// parseMessages reads a list of messages or, of a role, the text of one.
func parseMessages(data []byte, role string) ([]Message, error) {
	if role != "" && data[0] != '[' {
		var text content
		err := json.Unmarshal(data, &text)
		return []Message{{Role: role, Content: string(text)}}, err
	}
	var list []struct {
		Role, From     string
		Content, Value content
		Text           json.RawMessage // of the exports of messengers, whose roles are names of people
	}
	if err := unmarshal(data, &list); err != nil {
		return nil, fmt.Errorf("no list of messages: %w", err)
	}
	var whole []json.RawMessage
	if err := json.Unmarshal(data, &whole); err != nil {
		return nil, err
	}
	var all []Message
	for i, m := range list {
		name := strings.ToLower(m.Role + m.From)
		if known, ok := roles[name]; ok {
			name = known
		}
		if name == "" {
			return nil, fmt.Errorf("message %d has no role", i+1)
		}
		if m.Content+m.Value == "" && m.Text != nil {
			return nil, fmt.Errorf("message %d has the key text, want content or value; to read a chat between people as prose, save it as .txt", i+1)
		}
		fields, err := otherFields(whole[i])
		if err != nil {
			return nil, fmt.Errorf("message %d: %w", i+1, err)
		}
		all = append(all, Message{Role: name, Content: string(m.Content + m.Value), Fields: fields})
	}
	return all, nil
}

// otherFields returns the fields of a message beside its role and its text, such as tool_calls, in
// JSON; empty if it has none.
func otherFields(data []byte) (string, error) {
	o, err := ordered.Parse(data)
	if err != nil {
		return "", err
	}
	o = slices.DeleteFunc(o, func(m ordered.Member) bool {
		return string(m.Value) == "null" || slices.Contains([]string{"role", "from", "content", "value"}, strings.ToLower(m.Key))
	})
	if len(o) == 0 {
		return "", nil
	}
	text, err := o.MarshalJSON()
	return string(text), err
}

// parseTools returns a list of tools in JSON, which some data sets have as a text.
func parseTools(data json.RawMessage) (string, error) {
	text := string(data)
	if data[0] == '"' {
		if err := json.Unmarshal(data, &text); err != nil {
			return "", fmt.Errorf("tools: %w", err)
		}
	}
	var list []json.RawMessage
	if err := unmarshal([]byte(text), &list); err != nil {
		return "", fmt.Errorf("tools: want a list: %w", err)
	}
	if len(list) == 0 {
		return "", nil
	}
	return text, nil
}

// content is the text of a message: a string, or a list of parts.
type content string

func (c *content) UnmarshalJSON(data []byte) error {
	switch data[0] {
	case 'n': // null, as of calls of tools
		return nil
	case '"':
		return json.Unmarshal(data, (*string)(c))
	case '[':
	default:
		return fmt.Errorf("want a string, not %.40s", data)
	}
	var parts []struct {
		Type string
		Text *string
	}
	if err := json.Unmarshal(data, &parts); err != nil {
		return fmt.Errorf("want a string or a list of parts, not %.40s", data)
	}
	for _, p := range parts {
		if p.Text == nil {
			return fmt.Errorf("a part of type %q, want only texts", p.Type)
		}
		*c += content(*p.Text)
	}
	return nil
}
