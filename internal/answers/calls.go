package answers

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"

	"github.com/paretopress/paretopress/internal/examples"
)

// schema describes the arguments of a tool.
type schema struct {
	Properties map[string]struct{ Type any }
}

// toolbox has the tools that a prompt offers, by name.
type toolbox map[string]*schema

// parseTools reads a JSON list of tools in the form of OpenAI's or Anthropic's API.
func parseTools(list string) toolbox {
	type tool struct {
		Name       string
		Parameters *schema
		Input      *schema `json:"input_schema"`
		Function   *tool
	}
	var all []tool
	_ = json.Unmarshal([]byte(list), &all) // Fields of other types are skipped.
	tools := toolbox{}
	for _, t := range all {
		f := cmp.Or(t.Function, &t)
		tools[f.Name] = cmp.Or(f.Parameters, f.Input, &schema{})
	}
	return tools
}

// call is a tool call. Its arguments are a JSON object, or "" if they cannot be read.
type call struct{ name, arguments string }

var (
	// callStart matches where a call may begin: at a JSON object, or at a word that may be a name.
	callStart = regexp.MustCompile(`\{|[\pL\pN_.-]+`)
	// callMarkup matches signs that a model has tried to call a tool.
	callMarkup = regexp.MustCompile(`(?i)[<\[][^<>\s]*(tool.call|function|invoke)|"(arguments|parameters)"\s*:`)
	// beforeJSON matches the tags between a name and its arguments, such as Mistral's [ARGS].
	beforeJSON = regexp.MustCompile(`^(?::\d+|>)?(?:\s*(?:<[^<>=/]+>|\[[A-Z_]+\]|` + "```" + `) ?\w*)*\s*\{`)
	// taggedArgument matches <parameter=KEY>, <parameter name="KEY"> or <arg_key>KEY</arg_key>, with
	// the value that follows.
	taggedArgument = regexp.MustCompile(`(?s)^"?>?\s*<(?:param\w*=|param\w* name="|arg_key>)([^<>"]+)` +
		`(?:</arg_key>\s*<arg_value>|[^<>]*>)\n?(.*?)\n?</(?:param\w*|arg_value)>`)
	closingTag = regexp.MustCompile(`^"?>?\s*</`)
)

// rewriteCalls returns the tool calls of an answer in the form that examples have, without the text
// around them. An answer without calls stays as it is, and one with a broken call becomes "".
func (t toolbox) rewriteCalls(text string) string {
	var calls strings.Builder
	for rest := text; callStart.MatchString(rest); {
		at := callStart.FindStringIndex(rest)
		name := strings.TrimPrefix(rest[at[0]:at[1]], "functions.")
		var c *call
		switch {
		case name == "{":
			c, rest = objectCall(rest[at[0]:])
		case t[name] != nil:
			c, rest = t.namedCall(name, rest[at[1]:])
		default:
			rest = rest[at[1]:]
		}
		if c == nil {
			continue
		}
		if t[c.name] == nil || c.arguments == "" {
			return ""
		}
		fmt.Fprintf(&calls, examples.CallStart+`{"name": %s, "arguments": %s}`+examples.CallEnd, quote(c.name), c.arguments)
	}
	if calls.Len() == 0 && !callMarkup.MatchString(text) {
		return text
	}
	return calls.String()
}

// callKey matches the start of an object that is meant as a call.
var callKey = regexp.MustCompile(`^\{\s*["'](name|arguments)["']`)

// objectCall reads a call that is one object with a name and arguments. If the text begins with
// another object, the call is nil and the rest begins inside that object.
func objectCall(text string) (_ *call, rest string) {
	object, rest := readObject(text)
	if object == "" && callKey.MatchString(text) {
		return &call{}, ""
	}
	var fields struct {
		Name                  string
		ToolName              string `json:"tool_name"`
		Arguments, Parameters json.RawMessage
	}
	if json.Unmarshal([]byte(object), &fields) != nil || fields.Name+fields.ToolName == "" {
		return nil, text[1:]
	}
	arguments := cmp.Or(string(fields.Arguments), string(fields.Parameters), "{}")
	_ = json.Unmarshal([]byte(arguments), &arguments) // OpenAI's API wraps the object in a string.
	arguments, _ = readObject(arguments)
	return &call{cmp.Or(fields.Name, fields.ToolName), arguments}, rest
}

// namedCall reads the arguments that follow a tool's name. The call is nil if the answer only
// mentions the tool.
func (t toolbox) namedCall(name, text string) (_ *call, rest string) {
	c := &call{name: name}
	switch {
	case strings.HasPrefix(text, "("):
		c.arguments, rest = readObject(text)
	case taggedArgument.MatchString(text), closingTag.MatchString(text):
		c.arguments, rest = t[name].readTagged(text)
	case beforeJSON.MatchString(text):
		c.arguments, rest = readObject(text[strings.IndexByte(text, '{'):])
	default:
		return nil, text
	}
	return c, rest
}

// readTagged is like [readObject] for arguments in tags. Their values have no quotes, so only the
// schema tells the string "7" from a number.
func (s *schema) readTagged(text string) (object, rest string) {
	var members []string
	for taggedArgument.MatchString(text) {
		match := taggedArgument.FindStringSubmatch(text)
		key, value := match[1], match[2]
		literal := cmp.Or(pythonWords[value], value)
		if strings.Contains(fmt.Sprint(s.Properties[key].Type), "string") || !json.Valid([]byte(literal)) {
			literal = quote(value)
		}
		members = append(members, quote(key)+":"+literal)
		text = text[len(match[0]):]
	}
	if !closingTag.MatchString(text) {
		return "", ""
	}
	object, _ = readObject("{" + strings.Join(members, ",") + "}")
	return object, text
}
