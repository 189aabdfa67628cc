package corpus

import (
	"path/filepath"
	"strings"
	"testing"
)

// spelled returns records in a line: the name and the text of each, or its messages with all that
// they carry.
func spelled(all []Record) string {
	var out []string
	for _, r := range all {
		text := r.Name + ">" + r.Text
		for _, m := range r.Messages {
			text += " " + m.Role[:1] + ":" + m.Content + m.Fields + m.Tools + m.Settings
		}
		out = append(out, text)
	}
	return strings.Join(out, "|")
}

// TestPrompts reads prompts in the forms in which people have them.
func TestPrompts(t *testing.T) {
	const two = "{\"prompt\": \"a\"}\n{\"prompt\": \"b\"}\n"
	for _, c := range []struct{ file, data, want string }{
		{"x.txt", "Hello\r\n\r\n[x] done?\n# why?", "line 1> u:Hello|line 3> u:[x] done?|line 4> u:# why?"},
		{"x.txt", "{x} is a set?\nb", "line 1> u:{x} is a set?|line 2> u:b"},
		{"x.txt", "{\"a\": 1}\nb", `line 1> u:{"a": 1}|line 2> u:b`},
		{"x.txt", "# a\n# b", "line 1> u:# a|line 2> u:# b"},
		{"x.txt", "\"a\"\nb", `line 1> u:"a"|line 2> u:b`},
		{"x", "\ufeff" + `["a", {"Prompt": "b"}]`, "entry 1> u:a|entry 2> u:b"},
		{"x", "{\n  \"prompt\": \"a\"\n}", "entry 1> u:a"},
		{"x", `{"name": "n", "messages": [{"role": "user", "content": "a"}, {"role": "assistant", "content": "b"}]}` + "\n\"c\"", "n> u:a|line 2> u:c"},
		{"x.jsonl", "// mine\n" + two, "line 2> u:a|line 3> u:b"},
		{"x.txt", "# mine\n" + two, "line 2> u:a|line 3> u:b"},
		{"x.md", "```json\n" + two + "```\n", "line 2> u:a|line 3> u:b"},
		{"x.txt", "```\n[\n\"a\"\n]\n```\n", "entry 1> u:a"},
		{"x.csv", "id,category,prompt\n1,maps,\"a, b\"\n2,code,\"c\nd\"\n", "line 2> u:a, b|line 3> u:c\nd"},
		{"x.tsv", inUTF16("Name\tSystem\tText\nn\ts\ta\n"), "n> s:s u:a"},
		{"x.jsonl", `{"messages": [{"role": "user", "content": [{"type": "text", "text": "a"}]}]}`, "line 1> u:a"},
		{"x.jsonl", `{"name": 7, "conversations": [{"from": "human", "value": "a"}], "chosen": "b"}`, "7> u:a"},
		{"x.jsonl", `{"instruction": "a", "input": "b", "output": "c", "text": "a b c"}`, "line 1> u:a\n\nb"},
		{"x.jsonl", `{"messages": [{"role": "system", "content": "s"}], "prompt": "a"}`, "line 1> s:s u:a"},
		{"x.jsonl", `{"prompt": "a", "messages": [{"role": "user", "content": "a"}, {"role": "assistant", "content": "b"}]}`, "line 1> u:a"},
		{"x.jsonl", `{"prompt": "a", "tools": "[{\"name\":\"f\"}]", "chat_template_kwargs": "{\"b\":1}"}`, `line 1> u:a[{"name":"f"}]{"b":1}`},
		{"x.jsonl", `{"messages": [{"role": "user", "content": "a"}, {"role": "assistant", "content": null, "tool_calls": [1]}, {"role": "tool", "content": "b"}]}`,
			`line 1> u:a a:{"tool_calls":[1]} t:b`},
		{"x.yaml", "# mine\n- a\n- name: n\n  prompt: |-\n    b\n    c\n", "line 2> u:a|n> u:b\nc"},
		{"x.yml", "prompts:\n- &one {prompt: a, tools: [{z: 1, a: true}]}\n- {<<: *one, prompt: b}\n", `line 2> u:a[{"z":1,"a":true}]|line 3> u:b[{"z":1,"a":true}]`},
		{"x.yaml", "prompt: a\n---\nprompt: b\n", "line 1> u:a|line 3> u:b"},
	} {
		all, err := ReadPrompts(filepath.Join(folder(t, map[string]string{c.file: c.data}), c.file))
		if got := spelled(all); err != nil || got != c.want {
			t.Errorf("%s, %q: %q, %v, want %q", c.file, c.data, got, err, c.want)
		}
	}
}

// TestRefusedPrompts: what cannot be read is refused with its place, in words about the data.
func TestRefusedPrompts(t *testing.T) {
	for _, c := range []struct{ file, data, want string }{
		{"x", " \n", "x: it has no prompt"},
		{"x", "{\"prompt\": \"a\"}\n{\"question\": \"b\"}", "x:2: no known fields among question: want text, messages, conversations, prompt or instruction"},
		{"x", "```\n{\"question\": \"b\"}\n```", "x:2: no known fields"},
		{"x", "# mine\n{\"prompt\": \"a\"}\n{\"prompt\": ", "x:3: not a line of JSON"},
		{"x", "{\"prompt\": \"a\",}\n{\"prompt\": \"b\"}", "x:1: not a line of JSON"},
		{"x", "{\"prompt\": \"a\"}\n[1]", "x:2: not a line of JSON: found a list"},
		{"x", `{"prompt": ""}`, "x:1: it has neither"},
		{"x", `{"prompt": []}`, "x:1: it has neither"},
		{"x", `[3]`, "x, element 1: not a JSON object: found a number"},
		{"x", `{"messages": "a"}`, "messages: no list of messages: found a text"},
		{"x", `{"messages": [{"role": 1}]}`, "role is a number"},
		{"x", `{"prompt": "a", "tools": {}}`, "tools: want a list: found an object"},
		{"x", `{"prompt": "a", "history": 1}`, "history: want a list of questions, each with its answer: found a number"},
		{"x", `{"prompt": "a", "chat_template_kwargs": [1]}`, "chat_template_kwargs: want an object"},
		{"x.csv", "id,question\n1,a\n", "no known columns among id, question"},
		{"x.yaml", "a\nb\n", "x.yaml: not a YAML list: begin each entry"},
		{"x.yaml", "- a\n- 'b\n", "x.yaml: not a YAML list: line 2"},
		{"x.yaml", "- &a [*a]\n", "x.yaml: not a YAML list"},
	} {
		if all, err := Prompts(c.file, []byte(c.data)); err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "Go ") {
			t.Errorf("%s, %q: %q, %v, want %q", c.file, c.data, spelled(all), err, c.want)
		}
	}
}

// TestListsAsTexts: --text reads YAML and commented JSON lines as --prompts does. What only begins
// like them stays a text, and so does everything for a job that began before.
func TestListsAsTexts(t *testing.T) {
	const list, lines = "- text: a\n- {prompt: b, completion: c}\n", "# mine\n{\"text\": \"a\"}\n{\"prompt\": \"b\", \"completion\": \"c\"}\n"
	dir := folder(t, map[string]string{"list.yaml": list, "lines.txt": lines, "code/list.yaml": list, "code/lines.py": lines,
		"settings.yaml": "text: a\nsize: 1\n", "steps.yaml": "- run: a\n", "broken.yaml": "- 'a", "manual.txt": lines + "is how they look.\n"})
	for name, want := range map[string]string{"list.yaml": ">a|> u:b a:c", "lines.txt": ">a|> u:b a:c",
		"code": "", "settings.yaml": "", "steps.yaml": "", "broken.yaml": "", "manual.txt": ""} {
		if s, err := Read(filepath.Join(dir, name), ""); err != nil || spelled(s.Records) != want {
			t.Errorf("%s: %q, %v, want %q", name, spelled(s.Records), err, want)
		}
		if s, err := AsRows.Read(filepath.Join(dir, name), ""); err != nil || s.JSON() {
			t.Errorf("%s, for a job that began before: %q, %v", name, spelled(s.Records), err)
		}
	}
}
