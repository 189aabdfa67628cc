package examples

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const pair = `{"prompt": "q#", "completion": "a#"}`

// lines repeats a line n times, with its number in place of #.
func lines(n int, line string) (text string) {
	for i := range n {
		text += strings.ReplaceAll(line, "#", strconv.Itoa(i)) + "\n"
	}
	return text
}

func file(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func read(t *testing.T, s Source) *Set {
	t.Helper()
	set, _, err := Read(s)
	if err != nil {
		t.Fatal(err)
	}
	return set
}

func readText(t *testing.T, text string) *Set {
	t.Helper()
	return read(t, Source{Path: file(t, "x.jsonl", text)})
}

func has(list []Example, prompt, answer string) bool {
	return slices.ContainsFunc(list, func(e Example) bool { return e.Prompt() == prompt && e.Answer == answer })
}

func TestForms(t *testing.T) {
	const call = `<tool_call>{"name": "f", "arguments": {"b": 7, "a": "é"}}</tool_call>`
	for _, c := range []struct {
		name, header, line string
		source             Source
		prompt, answer     string
	}{
		{"pairs.jsonl", "", pair, Source{}, "q7", "a7"},
		{"answers.csv", "prompt,answer\n", "q#,a#", Source{}, "q7", "a7"},
		{"alpaca.jsonl", "", `{"instruction": "q", "input": "#", "output": "a#"}`, Source{}, "q\n\n7", "a7"},
		{"list.yaml", "", "- prompt: q#\n  completion: a#", Source{}, "q7", "a7"},
		{"text.csv", "text,category\n", `"q, #",a#`, Source{AnswerField: "category"}, "q, 7", "a7"},
		{"named.csv", "Q;A\n", "q#;a#", Source{PromptField: "Q", AnswerField: "A"}, "q7", "a7"},
		{"number.jsonl", "", `{"Q": "q#", "A": #}`, Source{PromptField: "Q", AnswerField: "A"}, "q7", "7"},
		{"object.jsonl", "", `{"prompt": "q#", "output": [{"from":"x","n":#}]}`, Source{}, "q7", `[{"from": "x", "n": 7}]`},
		{"prompts.txt", "", "q#", Source{Teacher: true}, "q7", ""},
		{"shared.jsonl", "", `{"system": "s", "prompt": "q#", "output": "a#"}`, Source{}, "q7", "a7"},
		{"own.jsonl", "", `{"system": "s#", "prompt": "q", "output": "a#"}`, Source{}, "system: s7\nuser: q", "a7"},
		{"turns.jsonl", "", `{"history": [["hi", "yes?"]], "prompt": "q#", "output": "a#"}`, Source{},
			"user: hi\nassistant: yes?\nuser: q7", "a7"},
		{"openai.jsonl", "", `{"tools": [{"name": "f", "parameters": {"properties": {"a": {}, "b": {}}, "required": ["b"]}}],` +
			`"messages": [{"role": "user", "content": "q#"}, {"role": "assistant", "content": null, "tool_calls": ` +
			`[{"function": {"name": "f", "arguments": "{\"a\":\"\\u00e9\",\"b\":#}"}}]}]}`, Source{}, "q7", call},
		{"sharegpt.jsonl", "", `{"conversations": [{"from": "human", "value": "q#"}, {"from": "function_call", ` +
			`"value": "{\"name\":\"f\",\"arguments\":{\"b\":#,\"a\":\"é\"}}"}]}`, Source{}, "q7", call},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.source.Path = file(t, c.name, c.header+lines(100, c.line))
			if all := read(t, c.source).All(); !has(all, c.prompt, c.answer) {
				t.Errorf("got examples like %+v, want %q with the answer %q", all[0], c.prompt, c.answer)
			}
		})
	}
}

func TestBadInput(t *testing.T) {
	const other, none = `{"prompt": "q#", "completion": "b"}`, `{"prompt": "r#"}`
	for _, c := range []struct {
		text, field, want string
		fails             bool
	}{
		{lines(30, pair), "", "only 30 different examples: give at least 100", true},
		{lines(100, pair) + lines(2, other), "", "contradictory answers for 2 of 100", false},
		{lines(100, pair) + lines(20, other), "", `"q0" has both "a0" and "b"`, true},
		{lines(100, pair) + lines(2, none), "", "missing in 2 of 102", false},
		{lines(100, pair) + lines(50, none), "", "x.jsonl:101", true},
		{lines(100, other), "", `have the answer "b"`, true},
		{lines(100, none), "", "--teacher", true},
		{`{"text": "a", "label": 1}`, "", `--answer-field to one of its fields ("label, text")`, true},
		{`{"q": "a", "a": 1}`, "", "--prompt-field", true},
		{pair, "label", `no answers in a field "label"`, true},
		{`{"messages": [{"role": "assistant", "tool_calls": [{"name": "f", "arguments": "{"}]}]}`, "", ":1: the arguments", true},
	} {
		_, warnings, err := Read(Source{Path: file(t, "x.jsonl", c.text), AnswerField: c.field})
		if (err != nil) != c.fails || !strings.Contains(fmt.Sprint(warnings, err), c.want) {
			t.Errorf("got warnings %q and error %v, want %q (as an error: %v)", warnings, err, c.want, c.fails)
		}
	}
}

func TestLabelsThatDifferInCase(t *testing.T) {
	_, warnings, err := Read(Source{Path: file(t, "x.csv", "prompt,answer\n"+lines(60, "p#,yes\nq#,YES"))})
	if err != nil || !strings.Contains(strings.Join(warnings, "\n"), `"yes" and "YES"`) {
		t.Errorf("got the warnings %q and the error %v", warnings, err)
	}
}

func TestOrderIsIrrelevant(t *testing.T) {
	text := lines(200, pair) + lines(9, `{"prompt": "q#", "output": "b"}`) + lines(50, `{"prompt": "Q#?", "output": "a#"}`)
	reversed := strings.Split(text, "\n")
	slices.Reverse(reversed)
	if !bytes.Equal(readText(t, text).Encode(), readText(t, strings.Join(reversed, "\n")).Encode()) {
		t.Error("the reversed file gives another set")
	}
}

func TestRelatedExamplesStayTogether(t *testing.T) {
	s := readText(t, lines(200, `{"prompt": " Q#!", "output": "a#"}`)+
		lines(200, `{"history": [["q#", "a#"]], "prompt": "again", "output": "a#"}`))
	for _, part := range [][]Example{s.Training, s.Validation, s.Test} {
		for answer, n := range countAnswers(part) {
			if n != 3 {
				t.Fatalf("a part has %d examples with the answer %s, want all 3", n, answer)
			}
		}
	}
}

func TestRareLabelsStayInTraining(t *testing.T) {
	s := readText(t, lines(200, `{"prompt": "usual #", "output": "usual"}`)+
		lines(50, pair)+lines(50, `{"prompt": "r#", "output": "a#"}`))
	if got := s.Baseline(); got != 1 {
		t.Errorf("the usual label has a share of %v of the test examples, want 1", got)
	}
}

func TestSizes(t *testing.T) {
	path := file(t, "x.jsonl", lines(200, pair))
	for source, want := range map[Source][3]int{
		{Path: Builtin}: {1700, 100, 200},
		{Path: path}:    {140, 20, 40},
		{Path: path, Test: file(t, "t.jsonl", lines(50, pair)+lines(5, pair))}: {135, 15, 55},
	} {
		s := read(t, source)
		if got := [3]int{len(s.Training), len(s.Validation), len(s.Test)}; got != want {
			t.Errorf("%+v: got sizes %v, want %v", source, got, want)
		}
	}
}

func TestSaveAndLoad(t *testing.T) {
	want := readText(t, lines(100, `{"system": "s", "tools": [{"name": "f#"}], "prompt": "q", "output": "a#"}`))
	path := filepath.Join(t.TempDir(), "set.json")
	if err := want.Save(path); err != nil {
		t.Fatal(err)
	}
	if got, err := Load(path); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("the loaded set differs from the saved one (error: %v)", err)
	}
}

func TestTeacher(t *testing.T) {
	text := lines(100, `{"system": "s", "prompt": "q#"}`) + `{"system": "s", "prompt": "q0", "output": "given"}`
	s := read(t, Source{Path: file(t, "x.jsonl", text), Teacher: true})
	var answers []string
	for _, m := range s.Unanswered() {
		answers = append(answers, m[0].Content+m[1].Content+"\n")
	}
	s, err := s.WithAnswers(answers)
	if err != nil {
		t.Fatal(err)
	}
	if s.ModelLabelled() != 99 || !has(s.All(), "q7", "sq7") || !has(s.All(), "q0", "given") {
		t.Errorf("got %+v, want the given answer and 99 model-labelled ones", s.All())
	}
}

func TestEqual(t *testing.T) {
	for _, c := range []struct {
		a, b string
		want bool
	}{
		{" yes\n", "yes", true},
		{"Yes", "yes", false},
		{`{"a":1.50,"b":["\u00e9",100,-0.0]}`, `{"b": ["é", 1e2, 0], "a": 1.5}`, true},
		{`[1, 2]`, `[2, 1]`, false},
		{`[-1]`, `[1]`, false},
		{`["1"]`, `[1]`, false},
		{`{} x`, `{}`, false},
		{`12345678901234567890`, `12345678901234567891`, false},
		{"<tool_call>\n{\"a\":1,\"b\":2}\n</tool_call>", `<tool_call>{"b": 2, "a": 1}</tool_call>`, true},
		{`<tool_call>{}</tool_call>`, `{}`, false},
	} {
		if got := Equal(c.a, c.b); got != c.want {
			t.Errorf("Equal(%q, %q) = %v, want %v", c.a, c.b, got, c.want)
		}
	}
}
