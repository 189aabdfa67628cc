package answers

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/chat"
	"github.com/paretopress/paretopress/internal/command"
	"github.com/paretopress/paretopress/internal/examples"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/llama/llamatest"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
)

func TestMain(m *testing.M) {
	llamatest.Serve()
	if len(os.Args) == 3 && os.Args[1] == "grade" {
		gradeByLength(os.Args[2])
		return
	}
	os.Exit(m.Run())
}

// gradeByLength is a fitness command that compares the lengths of answers.
func gradeByLength(path string) {
	data, _ := os.ReadFile(path) // After an error the scores are missing.
	for line := range strings.Lines(string(data)) {
		var e map[string]string
		if json.Unmarshal([]byte(line), &e) == nil && e["prompt"] != "" {
			fmt.Println(min(1, float64(len(e["answer"]))/float64(len(e["expected"]))))
		}
	}
}

// alphabet returns a checkpoint that continues the last byte of its prompt in ASCII order and stops
// after z. After a question mark it first closes its reasoning, and then writes z.
func alphabet(t *testing.T) string {
	t.Helper()
	const stop, endOfReasoning, hidden = 256, 257, 64
	m := modeltest.Model{Arch: "llama", Vocab: 258, Layers: 1, Hidden: hidden, Heads: 2, KVHeads: 2, HeadDim: 32, FFN: 32,
		NormEps: 1e-5, Theta: 1e4, Positions: 48, Config: map[string]any{"eos_token_id": stop, "max_position_embeddings": 48}}
	m.Fill()
	clear(m.Weights["model.layers.0.self_attn.o_proj.weight"])
	clear(m.Weights["model.layers.0.mlp.down_proj.weight"])
	embedding, head := m.Weights["model.embed_tokens.weight"], m.Weights["lm_head.weight"]
	clear(embedding)
	clear(head)
	next := map[int]int{'z': stop, '?': endOfReasoning, endOfReasoning: 'z'}
	for letter := int('A'); letter < 'z'; letter++ {
		next[letter] = letter + 1
	}
	channel := 0
	for from, to := range next {
		embedding[from*hidden+channel], head[to*hidden+channel] = 1, 1
		channel++
	}
	dir := t.TempDir()
	m.Write(t, dir)
	added := `"added_tokens":[{"id":256,"content":"<|stop|>","special":true},{"id":257,"content":"</think>"}]`
	for name, data := range map[string]string{
		"tokenizer.json":        strings.Replace(string(modeltest.ByteTokenizer()), `"added_tokens":[]`, added, 1),
		"tokenizer_config.json": `{"eos_token": "<|stop|>", "chat_template": "{% for m in messages %}>{{ m.content }}{% endfor %}"}`,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(data), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func ask(prompt string) []chat.Message { return []chat.Message{{Role: "user", Content: prompt}} }

func example(prompt, answer string) examples.Example {
	return examples.Example{Messages: ask(prompt), Answer: answer}
}

func open(t *testing.T, path string) *model.Checkpoint {
	t.Helper()
	ck, err := model.OpenAny(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ck.Close() })
	return ck
}

func inLlama(t *testing.T) evaluator.Options {
	return evaluator.Options{Threads: 1, Llama: &evaluator.Libraries{Folder: llamatest.Libraries(t), Getenv: os.Getenv}}
}

func TestScore(t *testing.T) {
	set := &examples.Set{
		Validation: []examples.Example{example("after w", "xyz"), example("y", "z")},
		Test:       []examples.Example{example("now x", "no"), example("v", "wxyz"), example("a", "bcdefghijklmno"), example("x", "yz")},
	}
	mistakes := []Mistake{
		{Exchange: Exchange{"now x", "no", "yz"}},
		{Exchange: Exchange{"a", "bcdefghijklmno", "bcdefghijklmno"}, Unfinished: true},
	}
	for _, runtime := range []string{Engine, "llama.cpp"} {
		t.Run(runtime, func(t *testing.T) {
			var o Options
			if runtime != Engine {
				o.Evaluator = inLlama(t)
			}
			got, err := Score(t.Context(), alphabet(t), set, 5, o)
			if err != nil {
				t.Fatal(err)
			}
			if got.Validation.Value != 1 || got.Test.Value != 0.5 || got.Unfinished != 1 || !slices.Equal(got.Mistakes, mistakes) {
				t.Errorf("got %+v, want accuracies of 1 and 0.5 and the mistakes %+v", got, mistakes)
			}
			if !strings.HasPrefix(got.Runtime, runtime) || got.Latency == nil {
				t.Errorf("got runtime %q and latency %v, want a latency in %s", got.Runtime, got.Latency, runtime)
			}
		})
	}
}

func TestScoreByCommand(t *testing.T) {
	set := &examples.Set{Validation: []examples.Example{example("y", "1234")}, Test: []examples.Example{example("x", "1234")}}
	o := Options{Command: command.Join([]string{os.Args[0], "grade", placeholder})}
	got, err := Score(t.Context(), alphabet(t), set, 5, o)
	if err != nil || got.Validation.Value != 0.25 || got.Test.Value != 0.5 {
		t.Errorf("got %+v and error %v, want scores of 0.25 and 0.5", got, err)
	}
}

func TestTryCommandRefuses(t *testing.T) {
	set := &examples.Set{Training: []examples.Example{example("a", "b")}}
	for line, want := range map[string]string{
		"grade.py":                    "add {answers}",
		"grade.py '{answers}":         "not closed",
		"./no-such-program {answers}": "no-such-program",
	} {
		err := TryCommand(t.Context(), line, set)
		if !errors.Is(err, fault.ErrJob) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", line, err, want)
		}
	}
}

func TestParseScores(t *testing.T) {
	for out, want := range map[string]string{
		"loading\r\n0.5\r\n\r\n1\r\n": "[0.5 1] <nil>",
		"True\nfalse":                 "[1 0] <nil>",
		"0.7\n":                       "1 scores for 2 answers",
		"1\n85\n":                     "85 for answer 2",
		"nan\n1\n":                    "nan for answer 1",
	} {
		if got := fmt.Sprint(parseScores([]byte(out), 2)); !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", out, got, want)
		}
	}
}

func TestWilsonInterval(t *testing.T) {
	for _, c := range []struct {
		right, wrong int
		low, high    float64
	}{{81, 182, 0.2553, 0.3662}, {0, 20, 0, 0.1611}, {20, 0, 0.8389, 1}} {
		got := accuracyOf(append(make([]float64, c.wrong), slices.Repeat([]float64{1}, c.right)...))
		if math.Abs(got.Low-c.low) > 1e-4 || math.Abs(got.High-c.high) > 1e-4 {
			t.Errorf("got %+v, want %+v", got, c)
		}
	}
}

func TestLabel(t *testing.T) {
	prompts := [][]chat.Message{ask("after w"), ask("?"), ask("A"), ask("z"), ask(strings.Repeat("y", 60))}
	got, err := Label(t.Context(), open(t, alphabet(t)), prompts, Options{})
	want := []string{"xyz", "z", "", "", ""}
	if err != nil || !slices.Equal(got.Answers, want) || got.Dropped != 3 {
		t.Errorf("got %+v and error %v, want %q", got, err, want)
	}
}

func TestCheckTeacherRefuses(t *testing.T) {
	prompts := [][]chat.Message{ask(strings.Repeat("y", 60))}
	for path, want := range map[string]string{modeltest.Folder(t): "no chat template", alphabet(t): "context of 48 tokens"} {
		err := CheckTeacher(open(t, path), prompts, Options{})
		if !errors.Is(err, fault.ErrJob) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

// A prompt that begins like the last one reuses the KV cache, except in a recurrent model.
func TestSharedPrefixKeepsTheAnswer(t *testing.T) {
	folder, _ := modeltest.Chat(t)
	for _, path := range []string{folder, llamatest.Random(t, "mamba")} {
		g, err := load(t.Context(), open(t, path), inLlama(t))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(g.runtime.Close)
		var got [][]int32
		for _, end := range []string{"one", "two", "one"} {
			r := request{[]int32(string(modeltest.Prose(80)) + end), 4, func([]int32) bool { return false }}
			replies, err := g.generate(t.Context(), []request{r}, nil)
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, replies[0].tokens)
		}
		if len(got[0]) == 0 || !slices.Equal(got[0], got[2]) {
			t.Errorf("%s: got %v after a similar prompt, want %v", path, got[2], got[0])
		}
	}
}
