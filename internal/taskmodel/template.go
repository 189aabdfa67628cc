package taskmodel

import (
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/chat"
	"github.com/paretopress/paretopress/internal/examples"
	"github.com/paretopress/paretopress/internal/fault"
)

// separator is the special token between a prompt and its answer. A line break would not do,
// because prompts contain line breaks, and some tokenizers merge them with punctuation.
const separator = "<|answer|>"

// The template puts a space before each message, so that its first word has the usual tokens.
const (
	templateFrame = `{{- bos_token -}}TOOLS
{%- for message in messages -%}
  {%- set text = (message.content or '') | trim -%}
  {%- if message.role == 'assistant' -%}
    {{- '` + separator + `' + text -}}CALLS
    {{- eos_token -}}
  {%- elif message.role != 'system' -%}
    {{- ' ' + text -}}SYSTEM
  {%- endif -%}
{%- endfor -%}
{%- if add_generation_prompt -%}{{- '` + separator + `' -}}{%- endif -%}`

	// Without this part, the frame still reads the system prompt into a variable. Otherwise
	// llama-server would conclude that the role is unsupported, and add the text to the user's.
	templateSystem = `
  {%- elif text -%}
    {{- ' ' + text + '\n' -}}`

	// The model learns what tools do, so it is only told which of them are available.
	templateTools = `
{%- for tool in (tools or []) -%}
  {{- ' ' + tool.function.name -}}
  {%- if tool.function.parameters and tool.function.parameters.properties -%}
    {%- for name, schema in tool.function.parameters.properties.items() -%}{{- ' ' + name -}}{%- endfor -%}
  {%- endif -%}
  {{- '\n' -}}
{%- endfor -%}`

	// llama-server derives its parser for tool calls from this part.
	templateCalls = `
    {%- for call in (message.tool_calls or []) -%}
      {{- '` + examples.CallStart + `{"name": "' + call.function.name + '", "arguments": ' -}}
      {%- set arguments = call.function.arguments -%}
      {%- if arguments is string -%}{{- arguments -}}{%- else -%}{{- arguments | tojson -}}{%- endif -%}
      {{- '}` + examples.CallEnd + `' -}}
    {%- endfor -%}`
)

// chatTemplate returns a Jinja template with only the parts that the examples need.
func chatTemplate(set *examples.Set) string {
	var tools, system, calls string
	for _, e := range set.Training {
		if e.Messages[0].Tools != "" {
			tools = templateTools
		}
		if slices.ContainsFunc(e.Messages, func(m chat.Message) bool { return m.Role == "system" }) {
			system = templateSystem
		}
	}
	if set.CallsTools() {
		calls = templateCalls
	}
	return strings.NewReplacer("TOOLS", tools, "SYSTEM", system, "CALLS", calls).Replace(templateFrame)
}

// render formats the prompts of examples. end is the text of the end token.
func render(list []examples.Example, template, end string) ([]sample, error) {
	t, err := chat.New(template, map[string]string{"bos_token": "", "eos_token": end})
	if err != nil {
		return nil, err
	}
	all := make([]sample, len(list))
	for i, e := range list {
		prompt, err := t.Render(e.Messages, false)
		if err != nil {
			return nil, fault.Job("cannot format the example %.60q (%w): check its tools", e.Prompt(), err)
		}
		all[i] = sample{prompt: prompt, answer: e.Answer}
	}
	return all, nil
}
