package taskfront

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/answers"
	"github.com/paretopress/paretopress/internal/chat"
	"github.com/paretopress/paretopress/internal/examples"
)

// labeled returns a set in which the most frequent answer is right for a quarter of the examples.
func labeled(byModel bool) *examples.Set {
	var all []examples.Example
	for i := range 4 {
		prompt := []chat.Message{{Role: "user", Content: fmt.Sprint("private ", i)}}
		all = append(all, examples.Example{Messages: prompt, Answer: fmt.Sprint(i), ModelLabelled: byModel})
	}
	return &examples.Set{Training: all, Test: all}
}

func file(megabytes int64, validation, test float64) File {
	around := func(v float64) answers.Accuracy {
		return answers.Accuracy{Value: v, Low: v - 0.02, High: v + 0.02, Examples: 1000}
	}
	mistake := answers.Mistake{Exchange: answers.Exchange{Prompt: "private <script>", Expected: "1", Answer: "2"}}
	return File{Name: fmt.Sprint(megabytes, ".gguf"), Bytes: megabytes * 1e6, Scores: answers.Scores{
		Runtime: answers.Engine, Validation: around(validation), Test: around(test), Mistakes: []answers.Mistake{mistake},
	}}
}

func TestSelectionIgnoresTheTestExamples(t *testing.T) {
	files := []File{file(20, 0.92, 0.8), file(3, 0.85, 0.97), file(10, 0.89, 0.98), file(5, 0.9, 0.8)}
	for size, want := range map[int64]string{0: "5.gguf", 2e6: "", 3e6: "3.gguf", 10e6: "5.gguf", 30e6: "20.gguf"} {
		if got := New(Task{Size: size}, labeled(false), files, false).Selected; got != want {
			t.Errorf("size %d: got %q, want %q", size, got, want)
		}
	}
}

func TestVerdict(t *testing.T) {
	for _, c := range []struct {
		files   []File
		partial bool
		want    string
	}{
		{[]File{file(5, 0.9, 0.9), file(20, 0.93, 0.93)}, false, ""},
		{[]File{file(5, 0.26, 0.26)}, true, ""},
		{[]File{file(5, 0.26, 0.26)}, false, "most frequent answer"},
		{[]File{file(5, 0.5, 0.5)}, false, "only 50.0 %"},
		{[]File{file(5, 0.8, 0.8), file(20, 0.9, 0.9)}, false, "reaches 90.0 %"},
		{[]File{file(20, 0.9, 0.9)}, false, "No file fits"},
	} {
		r := New(Task{Size: 10e6}, labeled(false), c.files, c.partial)
		got := strings.Join(r.Summary("out"), "\n")
		if !strings.Contains(got, c.want) || strings.Contains(got, "good enough") != (c.want != "") {
			t.Errorf("got this summary, want the problem %q:\n%s", c.want, got)
		}
	}
}

func TestWriteAndRead(t *testing.T) {
	for _, files := range [][]File{nil, {file(5, 0.9, 0.9)}, {file(20, 0.02, 0.02)}} {
		dir, want := t.TempDir(), New(Task{Size: 10e6}, labeled(false), files, false)
		if err := want.Write(dir); err != nil {
			t.Fatal(err)
		}
		if got, err := Read(dir); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v and error %v, want %+v", got, err, want)
		}
	}
}

func TestReport(t *testing.T) {
	var page strings.Builder
	if err := New(Task{}, labeled(true), []File{file(5, 0.9, 0.9)}, false).WriteHTML(&page); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"private &lt;script&gt;", "llama-server -m 5.gguf", "agreement with model-labelled answers"} {
		if !strings.Contains(page.String(), want) {
			t.Errorf("the report lacks %q", want)
		}
	}
}

func TestCard(t *testing.T) {
	task := Task{Model: "/private/small.gguf", Teacher: `C:\private\large.gguf`, Origin: export.Origin{License: "mit"}}
	r := New(task, labeled(true), []File{file(5, 0.9, 0.9)}, false)
	card := string(r.Card(r.Files[0]))
	for _, want := range []string{"private", "`small.gguf`", "`large.gguf`", "license: mit", "one task and nothing else"} {
		if got := strings.Count(card, want); got != 1 {
			t.Errorf("got %q %d times, want it once:\n%s", want, got, card)
		}
	}
}

func TestSampleSendsSharedTools(t *testing.T) {
	set := labeled(false)
	set.Tools = `[{"type":"function"}]`
	set.Training[0].Answer = examples.CallStart + "{}" + examples.CallEnd
	card := string(New(Task{}, set, nil, true).Card(file(1, 0.9, 0.9)))
	for _, want := range []string{"function", "tool_calls", "chat history"} {
		if !strings.Contains(card, want) {
			t.Errorf("the card lacks %q:\n%s", want, card)
		}
	}
}

func TestGemma4TaskModelWarnsOfOllama(t *testing.T) {
	for arch, want := range map[string]bool{"gemma4": true, "llama": false} {
		notes := New(Task{Architecture: arch}, labeled(false), nil, false).Sample.Notes
		if got := strings.Contains(strings.Join(notes, " "), "Ollama"); got != want {
			t.Errorf("%s: the notes are %q; want a warning: %t", arch, notes, want)
		}
	}
}
