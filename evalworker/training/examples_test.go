package training

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
)

// chatML is a chat template like those of SmolLM2 and Qwen2.
const chatML = `{% for message in messages %}{% if loop.first and messages[0]['role'] != 'system' %}{{ '<s>system
You help.</s>
' }}{% endif %}{{'<s>' + message['role'] + '
' + message['content'] + '</s>' + '
'}}{% endfor %}{% if add_generation_prompt %}{{ '<s>assistant
' }}{% endif %}`

// withTemplate returns the tiny model with a chat template, or without one if template is empty.
func withTemplate(t *testing.T, template string) *model.Checkpoint {
	t.Helper()
	dir := modeltest.Folder(t)
	if template != "" {
		writeFile(t, filepath.Join(dir, "tokenizer_config.json"), durable.EncodeJSON(map[string]any{"chat_template": template}))
	}
	ck, err := model.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ck.Close() })
	return ck
}

// bracketed returns an example as text, with brackets around the tokens that count as predictions.
func bracketed(t *testing.T, ck *model.Checkpoint, tokens []int32, counted []bool) string {
	t.Helper()
	tok, err := ck.Tokenizer()
	if err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	for i, id := range tokens {
		if counted[i] && (i == 0 || !counted[i-1]) {
			b.WriteString("[")
		}
		b.Write(tok.Decode([]int32{id}))
		if counted[i] && (i+1 == len(tokens) || !counted[i+1]) {
			b.WriteString("]")
		}
	}
	return b.String()
}

// TestInstructions checks the three forms of lines with and without a chat template.
func TestInstructions(t *testing.T) {
	lines := strings.Join([]string{
		"\ufeff" + `{"messages": [{"role": "user", "content": "2+2?"}, {"role": "assistant", "content": "4"}, {"role": "user", "content": "3+3?"}, {"role": "assistant", "content": "6"}]}`,
		"",
		`{"prompt": "Hi", "completion": "Hello."}`,
		`{"instruction": "Add.", "input": "1 1", "output": "2"}`,
	}, "\n")
	const system = "<s>system\nYou help.</s>\n"
	for _, test := range []struct {
		template string
		lines    string
		want     []string
	}{
		{chatML, lines, []string{
			system + "<s>user\n2+2?</s>\n<s>assistant\n[4</s>\n]<s>user\n3+3?</s>\n<s>assistant\n[6</s>\n]",
			system + "<s>user\nHi</s>\n<s>assistant\n[Hello.</s>\n]",
			system + "<s>user\nAdd.\n\n1 1</s>\n<s>assistant\n[2</s>\n]",
		}},
		{"", strings.SplitN(lines, "\n", 3)[2], []string{"Hi[Hello.]", "Add.\n\n1 1[2]"}},
	} {
		ck := withTemplate(t, test.template)
		e, err := instructionExamples(corpus.Source{Name: "x.jsonl", Data: []byte(test.lines)}, ck, 512, 0)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for i := range e.tokens {
			got = append(got, bracketed(t, ck, e.tokens[i], e.counted[i]))
		}
		if !slices.Equal(got, test.want) || e.truncated() != 0 || e.skipped != 0 {
			t.Errorf("%q, want %q", got, test.want)
		}
	}
}

// TestInstructionsInOtherFiles reads a list in JSON, several files, and lines of plain text, which
// are cut into windows.
func TestInstructionsInOtherFiles(t *testing.T) {
	ck := withTemplate(t, "")
	list := corpus.Source{Name: "x.json", Data: []byte("\ufeff[\n {\"prompt\": \"a\",\n  \"completion\": \"bc\"}, {\"prompt\": \"d\", \"completion\": \"e\"}]\n")}
	text := corpus.Source{Name: "y.jsonl", Data: []byte(`{"text": "abcdefgh"}`)}
	e, err := instructionExamples(corpus.Source{Name: "x.json,y.jsonl", Parts: []corpus.Source{list, text}}, ck, 5, 0)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for i := range e.tokens {
		got = append(got, bracketed(t, ck, e.tokens[i], e.counted[i]))
	}
	if want := []string{"a[bc]", "d[e]", "[abcde]", "[fgh]"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
	for data, want := range map[string]string{`[{"prompt": 1}]`: "x.json, element 1: ", `[{`: "x.json:1: not a JSON list"} {
		if _, err := instructionExamples(corpus.Source{Name: "x.json", Data: []byte(data)}, ck, 5, 0); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", data, err, want)
		}
	}
}

// TestInstructionsCut checks the numbers of truncated and skipped examples.
func TestInstructionsCut(t *testing.T) {
	ck := withTemplate(t, "")
	data := []byte(`{"prompt": "ab", "completion": "cdefgh"}` + "\n" + `{"prompt": "a very long prompt", "completion": "x"}` + "\n" + `{"prompt": "a", "completion": "b"}`)
	e, err := instructionExamples(corpus.Source{Name: "x", Data: data}, ck, 6, 0)
	if err != nil {
		t.Fatal(err)
	}
	if len(e.tokens) != 2 || e.truncated() != 1 || e.skipped != 1 || e.predictions() != 4+1 || bracketed(t, ck, e.tokens[0], e.counted[0]) != "ab[cdef]" {
		t.Errorf("%+v", e)
	}
}

func TestInstructionsRefused(t *testing.T) {
	for name, test := range map[string]struct{ template, data, want string }{
		"empty":              {"", "\n\n", "no lines"},
		"no JSON":            {"", "{\"prompt\": 1", "x:1: not a line of JSON"},
		"another form":       {"", "{}\n", "no known fields"},
		"no answer":          {chatML, `{"messages": [{"role": "user", "content": "a"}]}`, "nothing to learn"},
		"nothing left":       {"", `{"prompt": "a very long prompt", "completion": "x"}`, "1 examples leave nothing"},
		"template":           {"{% for %}", `{"prompt": "a", "completion": "b"}`, "chat template"},
		"refused by it":      {"{{ raise_exception('roles must alternate') }}", `{"prompt": "a", "completion": "b"}`, "roles must alternate"},
		"turns, no template": {"", `{"messages": [{"role": "system", "content": "a"}, {"role": "user", "content": "a"}, {"role": "assistant", "content": "a"}]}`, "no chat template"},
	} {
		_, err := instructionExamples(corpus.Source{Name: "x", Data: []byte(test.data)}, withTemplate(t, test.template), 16, 0)
		if err == nil || !errors.Is(err, fault.ErrJob) || !strings.Contains(err.Error(), test.want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: error %v, want one with %q", name, err, test.want)
		}
	}
}

// TestOrder checks that every example is used once before any is repeated, and that the order does
// not depend on where a training resumes.
func TestOrder(t *testing.T) {
	const count, size = 10, 4
	var all []int
	for n := range 25 {
		all = append(all, microbatchExamples(7, count, size, n)...)
	}
	for epoch := range slices.Chunk(all, count) {
		sorted := slices.Sorted(slices.Values(epoch))
		for i, x := range sorted {
			if x != i {
				t.Fatalf("an epoch of %v", epoch)
			}
		}
	}
	if slices.Equal(all[:count], all[count:2*count]) {
		t.Error("epochs are in one order")
	}
	if got := microbatchExamples(7, 3, 8, 0); len(got) != 8 {
		t.Errorf("%v of few examples", got)
	}
	if a, b := microbatchExamples(7, count, size, 3), microbatchExamples(8, count, size, 3); slices.Equal(a, b) {
		t.Error("the seed does not matter")
	}
}

// predictions returns the number of tokens that count as predictions.
func (e examples) predictions() (n int) {
	for i, tokens := range e.tokens {
		if e.counted == nil {
			n += len(tokens) - 1
			continue
		}
		for _, c := range e.counted[i][1:] {
			if c {
				n++
			}
		}
	}
	return n
}

// A training is measured on a quarter as many examples as it trains on, and on 16 at least.
func TestMeasured(t *testing.T) {
	for _, c := range []struct{ heldOut, steps, want int }{{10, 2, 10}, {100, 2, 16}, {100, 10, 40}, {100, 1000, 100}} {
		x := training{heldOut: examples{tokens: make([][]int32, c.heldOut)}, job: jobs.Training{Batch: 8, Accumulation: 2, Steps: c.steps}}
		if got := x.measured(); len(got) != c.want || got[len(got)-1] >= c.heldOut {
			t.Errorf("%d steps with %d held-out examples: %v", c.steps, c.heldOut, got)
		}
	}
}
