package examples

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/chat"
	"github.com/paretopress/paretopress/internal/ordered"
)

// These tags enclose each tool call in the text of an answer.
const (
	CallStart = "<tool_call>"
	CallEnd   = "</tool_call>"
)

var (
	taggedCall = regexp.MustCompile(`(?s)` + CallStart + `(.*?)` + CallEnd)
	// jsonSpelling matches the parts of JSON that writers spell differently, except for numbers.
	jsonSpelling = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|[,:]|\s+`)
)

// splitCalls separates the text of an answer from the JSON of its tool calls.
func splitCalls(answer string) (text string, calls []string) {
	for _, match := range taggedCall.FindAllStringSubmatch(answer, -1) {
		calls = append(calls, match[1])
	}
	return strings.TrimSpace(taggedCall.ReplaceAllString(answer, "")), calls
}

// IsJSON reports whether an answer is a JSON object, a JSON list, or nothing but tool calls.
func IsJSON(answer string) bool {
	text, calls := splitCalls(answer)
	if text == "" {
		return calls != nil
	}
	return (text[0] == '{' || text[0] == '[') && json.Valid([]byte(text))
}

// tidyAnswer gives JSON and tool calls one spelling, so that a model need not learn several.
func tidyAnswer(answer, tools string) string {
	text, calls := splitCalls(answer)
	if IsJSON(text) {
		text = tidyJSON(text)
	}
	for _, call := range calls {
		tagged, err := formatCall([]byte(call), tools)
		if err != nil {
			return strings.TrimSpace(answer)
		}
		text += tagged
	}
	return text
}

// tidyJSON spells valid JSON as the tojson filter of chat templates does. It has no needless
// escapes, so that values look as they do in the prompt.
func tidyJSON(text string) string {
	return jsonSpelling.ReplaceAllStringFunc(text, func(part string) string {
		if part == "," || part == ":" {
			return part + " "
		}
		var value string
		if strings.Contains(part, `\`) && json.Unmarshal([]byte(part), &value) == nil {
			var out strings.Builder
			encoder := json.NewEncoder(&out)
			encoder.SetEscapeHTML(false)
			_ = encoder.Encode(value) // This cannot fail for a string.
			part = out.String()
		}
		return strings.TrimSpace(part)
	})
}

// messageText returns the content of an assistant's message, followed by its tool calls.
func messageText(m chat.Message, tools string) (string, error) {
	fields, _ := ordered.Parse([]byte(m.Fields)) // Most messages have none.
	text := tidyAnswer(m.Content, tools)
	calls := slices.Concat(elements(fields.Get("tool_calls")), elements(fields.Get("function_call")))
	if m.Role == roleCall {
		text, calls = "", elements([]byte(m.Content))
	}
	for _, call := range calls {
		tagged, err := formatCall(call, tools)
		if err != nil {
			return "", err
		}
		text += tagged
	}
	return text, nil
}

// elements returns the elements of a JSON list. Any other value counts as a list of one.
func elements(data []byte) (list []json.RawMessage) {
	data = unquoted(data)
	if len(data) > 0 && json.Unmarshal(data, &list) != nil {
		return []json.RawMessage{data}
	}
	return list
}

// unquoted returns the JSON inside a string, which is how OpenAI's API stores arguments. It returns
// nothing for null, and other values as they are.
func unquoted(data []byte) []byte {
	var text string
	if json.Unmarshal(data, &text) == nil {
		return []byte(text)
	}
	return data
}

// function removes the object that OpenAI's format puts around a tool or a call.
func function(data []byte) []byte {
	outer, _ := ordered.Parse(data) // Other values have no members.
	if inner := outer.Get("function"); inner != nil {
		return inner
	}
	return data
}

// tidyTools returns a list of tools in OpenAI's format.
func tidyTools(tools string) string {
	var list []string
	for _, tool := range elements([]byte(tools)) {
		list = append(list, fmt.Sprintf(`{"type": "function", "function": %s}`, function(tool)))
	}
	if list == nil {
		return ""
	}
	return tidyJSON("[" + strings.Join(list, ",") + "]")
}

// formatCall returns a tool call as the model has to write it.
func formatCall(data []byte, tools string) (string, error) {
	var call struct {
		Name                  string
		Arguments, Parameters json.RawMessage
	}
	if json.Unmarshal(function(data), &call) != nil || call.Name == "" {
		return "", errors.New(`a tool call is invalid: write it as {"name": "NAME", "arguments": {}}`)
	}
	text := []byte(cmp.Or(string(unquoted(call.Arguments)), string(unquoted(call.Parameters)), "{}"))
	arguments, err := ordered.Parse(text)
	if err != nil || !json.Valid(text) {
		return "", fmt.Errorf("the arguments of the call to %q are invalid: write them as a JSON object", call.Name)
	}
	rank := argumentRanks(call.Name, tools)
	slices.SortStableFunc(arguments, func(a, b ordered.Member) int { return rank[a.Key] - rank[b.Key] })
	var whole ordered.Object
	whole.Set("name", call.Name)
	whole.Set("arguments", arguments)
	text, err = whole.MarshalJSON()
	return CallStart + tidyJSON(string(text)) + CallEnd, err
}

// argumentRanks returns the order that llama-server's grammar enforces: first the required
// arguments and then the optional ones, each as in the schema. The ranks are negative, so unknown
// arguments come last.
func argumentRanks(name, tools string) map[string]int {
	var list []struct {
		Function struct {
			Name       string
			Parameters struct {
				Properties json.RawMessage
				Required   []string
			}
		}
	}
	_ = json.Unmarshal([]byte(tools), &list) // Without a schema, arguments keep their order.
	ranks := map[string]int{}
	for _, tool := range list {
		if tool.Function.Name != name {
			continue
		}
		properties, _ := ordered.Parse(tool.Function.Parameters.Properties)
		for i, p := range properties {
			ranks[p.Key] = i - len(properties)
			if slices.Contains(tool.Function.Parameters.Required, p.Key) {
				ranks[p.Key] -= len(properties)
			}
		}
	}
	return ranks
}
