package chat

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
)

// special are the texts of special tokens.
var special = map[string]string{"bos_token": "<s>", "eos_token": "</s>"}

// TestChatTemplate renders what templates of models use, as jinja2 does in transformers.
func TestChatTemplate(t *testing.T) {
	talk := []Message{{Role: "user", Content: " aé\n"}, {Role: "assistant", Content: "banana"}}
	for template, want := range map[string]string{
		`{{ bos_token }}{% for m in messages %}{{ '%s: %s' % (m.role, m.content) }}{% endfor %}{{ eos_token }}`: "<s>user:  aé\nassistant: banana</s>",
		`{{ "%d %%" % messages|length }}`: "2 %",
		`{% for m in messages %}{{ m.role ~ m.content }}{% endfor %}{% if messages[-1]['role'] == 'assistant' %}<end>{% endif %}`:        "user aé\nassistantbanana<end>",
		`{% for m in messages %}{% if m.role == 'assistant' %}{% generation %}{{ m.content }}{% endgeneration %}{% endif %}{% endfor %}`: "banana",
		`{{ messages[1].content.replace('a', 'b') }}{{ messages[0].content.strip() }}{{ messages[0].content.rstrip() }}.`:                "bbnbnbaé aé.",
		`a: {{ bos_token }}{%- if true -%} b {{ eos_token }}{{- bos_token }}{%- endif %}`:                                                "a: <s>b </s><s>",
		`{{ strftime_now('%Y') }}`:                                  "2024",
		"{% if add_generation_prompt %}\n  yes\n{% endif %}\nend\n": "  yes\nend",
		`{% set ns = namespace(n=0) %}{% for i in range(2, 8, 3) %}{% set ns.n = ns.n + i %}{% endfor %}{{ ns.n % 4 }}`: "3",
		`{{ messages[0] | tojson }}`: `{"role": "user", "content": " aé\n"}`,
		// White space beside tags, which nothing but a tag that touches it strips.
		"{% if true %}{{ bos_token }}\nb{% endif %}":                "<s>\nb",
		"a\n  {{ bos_token }}{% if true %}b{% endif -%}{{ 'c' }} d": "a\n  <s>bc d",
		"a\n  {#- b #}\n c\n  {%+ if true +%}\nd{% endif %}":        "a c\n  \nd",
		"a {% raw %} {{ 'b' }} {% if %}{%- endraw %} c":             "a  {{ 'b' }} {% if %} c",
		// A loop's turns do not see what others have set.
		`{% set x = 'a' %}{% for m in messages %}{{ x }}{{ y is defined }}{% set x = 'b' %}{% set y = 1 %}{% endfor %}{{ x }}`: "aFalseaFalsea",
		`{% for m in messages %}{% set m = m.role %}{{ m }} {% endfor %}`:                                                      "user assistant ",
		// Values that transformers gives to every template.
		`{{ tools is none }}{{ documents is defined }}{{ pad_token is defined }}`: "TrueTrueFalse",
		// Texts in quotes, brackets, and numbers after a point.
		`{{ '\u00e9\x41' 'b"' }}{{ {'a': {'b': 'c'}} ['a']['b'] }}{{ messages.1.role }}`:                            `éAb"cassistant`,
		`{{ '%s-%03d %.1f' % ('a', 2 + 1, 0.25) + '!' }}{{ '%s' | format('b') }}`:                                   "a-003 0.2!b",
		`{{ messages[0].content is sequence and messages is not sequence }}`:                                        "False",
		`{{ true is sameas true and 'a' is not in ['b'] and 4 is gt 3 }}{{ 'x' if pad_token is defined else 'y' }}`: "Truey",
		`{{ {'b': [1, 2.0, none, true, {}], 'a': "é<\n"} | tojson }}`:                                               "{\"b\": [1, 2.0, null, true, {}], \"a\": \"é<\\n\"}",
		`{{ {'b': ['é'], 'a': 0.5} | tojson(ensure_ascii=true, indent=1, sort_keys=true) }}`:                        "{\n \"a\": 0.5,\n \"b\": [\n  \"\\u00e9\"\n ]\n}",
		// Values are printed as Python prints them.
		`{{ 1.0 }} {{ none }} {{ 1234567.5 }} {{ missing }}{{ 'a' if false }}`:      "1.0 None 1234567.5 ",
		`{{ 1.0 | string }} {{ none | trim }} {{ [1.0, none] | join(',') }}`:        "1.0 None 1.0,None",
		`{% set x = -2 * 1.0 ~ none ~ (1 ~ 2.0) if true %}{{ x }} {{ '%s' % 1.0 }}`: "-2.0None12.0 1.0",
		`{{ {'a': [1.0, none, "it's\n"]} }}`:                                        `{'a': [1.0, None, "it's\n"]}`,
		// Methods of texts.
		`{{ 'a b c'.split(' ', 1)[1] }}{{ 'a b c'.rsplit(' ', maxsplit=1)[0] }}{{ ' a  b '.split() | length }}`:         "b ca b2",
		"{{ '\u3000a'.lstrip() }}{{ 'a\x1f'.rstrip() }}{{ 'xay'.strip('yx') }}":                                         "aaa",
		`{{ 'ab'.startswith(('x', 'a')) }}{{ 'ab'.endswith('a') }}{{ '12'.isdigit() }}{{ 'aBC'.capitalize() }}`:         "TrueFalseTrueAbc",
		`{{ ', '.join(['a', 'b']) }}{{ 'a\nb\n'.splitlines() | length }}{{ 'ab'.removeprefix('a').removesuffix('x') }}`: "a, b2b",
		`{{ 'a=b=c'.partition('=')[2] }}{{ 'a=b=c'.rpartition('=')[0] }}`:                                               "b=ca=b",
	} {
		c, err := New(template, special)
		if err != nil {
			t.Errorf("%s: %v", template, err)
			continue
		}
		if got, err := c.Render(talk, true); err != nil || got != want {
			t.Errorf("%s gives %q, %v; want %q", template, got, err, want)
		}
	}
}

// TestChatTemplateFails checks that a template that fails is an error of one line, and ends.
func TestChatTemplateFails(t *testing.T) {
	for template, want := range map[string]string{
		`{{ raise_exception('roles must alternate') }}`:                                     "roles must alternate",
		`{% for i in range(9000000000) %}{% endfor %}`:                                      "counts to more than",
		`{% for i in range(100000) %}{% for k in range(100000) %}x{% endfor %}{% endfor %}`: "counts to more than",
		`{% for i in range(200000) %}` + strings.Repeat("x", 100) + `{% endfor %}`:          "more than 16777216 bytes",
		`{{ '%s %s' % messages[0].role }}`:                                                  "does not fit",
		`{% macro f() %}{{ f() }}{% endmacro %}{{ f() }}`:                                   "macros call one another",
		"a\n{# b\n #}\n{% endif %}":                                                         "line 4",
		`{{ 'a`:                                                                             "line 1: a quoted string is not closed",
		`{# a`:                                                                              "line 1: a comment is not closed",
		`{% raw %}`:                                                                         "raw block is not closed",
		`{% for`:                                                                            "",
	} {
		c, err := New(template, special)
		if err == nil {
			_, err = c.Render([]Message{{Role: "user", Content: "x"}}, false)
		}
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: %v, want one line with %q", template, err, want)
		}
	}
}

// TestChatTemplatePeers compares with the texts in the file that PARETOPRESS_TEMPLATES names,
// written by bench/peers/check_templates.py.
func TestChatTemplatePeers(t *testing.T) {
	path := os.Getenv("PARETOPRESS_TEMPLATES")
	if path == "" {
		t.Skip("PARETOPRESS_TEMPLATES does not name the texts of bench/peers/check_templates.py")
	}
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var cases []struct {
		File, Template string
		Messages       []json.RawMessage
		Tools          json.RawMessage
		Prompt         bool
		Text           *string // nil: the template refuses the conversation
	}
	if err := json.Unmarshal(data, &cases); err != nil {
		t.Fatal(err)
	}
	for i, c := range cases {
		template, err := New(c.Template, special)
		got := ""
		if err == nil {
			talk := make([]Message, len(c.Messages))
			for i, m := range c.Messages {
				if err := json.Unmarshal(m, &talk[i]); err != nil {
					t.Fatal(err)
				}
				var fields map[string]json.RawMessage
				if err := json.Unmarshal(m, &fields); err != nil {
					t.Fatal(err)
				}
				delete(fields, "role")
				delete(fields, "content")
				if len(fields) > 0 {
					rest, err := json.Marshal(fields)
					if err != nil {
						t.Fatal(err)
					}
					talk[i].Fields = string(rest)
				}
			}
			if talk[0].Tools = string(c.Tools); talk[0].Tools == "null" {
				talk[0].Tools = ""
			}
			got, err = template.Render(talk, c.Prompt)
		}
		switch {
		case c.Text == nil && err == nil:
			t.Errorf("%s, case %d: %.80q, want a refusal", c.File, i, got)
		case c.Text != nil && err != nil:
			t.Errorf("%s, case %d: %v", c.File, i, err)
		case c.Text != nil && got != *c.Text:
			same := 0
			for same < min(len(got), len(*c.Text)) && got[same] == (*c.Text)[same] {
				same++
			}
			t.Errorf("%s, case %d: after %d bytes %.80q, want %.80q", c.File, i, same, got[same:], (*c.Text)[same:])
		}
	}
}

// TestSettings: a conversation can say how the template is to format it.
func TestSettings(t *testing.T) {
	c, err := New(`{{ messages[0].content }}{% if enable_thinking is defined and enable_thinking is false %}<think></think>{% endif %}`, special)
	if err != nil {
		t.Fatal(err)
	}
	for settings, want := range map[string]string{"": "a", `{"enable_thinking": false, "messages": []}`: "a<think></think>", `{"enable_thinking": true}`: "a"} {
		if got, err := c.Render([]Message{{Role: "user", Content: "a", Settings: settings}}, false); err != nil || got != want {
			t.Errorf("%s: %q, %v, want %q", settings, got, err, want)
		}
	}
	if _, err := c.Render([]Message{{Role: "user", Settings: "[1]"}}, false); err == nil {
		t.Error("a list is taken for settings")
	}
}
