package check

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/task"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/internal/pairing"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// The tokens of the test models are bytes, and this one that ends a turn.
const (
	stop     = 256
	template = `{% for m in messages %}{{ m.role }}: {{ m.content }}<|stop|>{% endfor %}{% if add_generation_prompt %}assistant: {% endif %}`
)

// checkpoint returns a model with a chat template, or without one. Its weights are never used.
func checkpoint(t *testing.T, template string) *model.Checkpoint {
	t.Helper()
	return checkpointOf(t, template, 530)
}

// checkpointOf returns a model with a template or a list of named ones, and so many rows in its
// embedding.
func checkpointOf(t *testing.T, template any, rows int) *model.Checkpoint {
	t.Helper()
	dir, m := t.TempDir(), modeltest.Families()["llama"]
	m.Positions, m.Vocab = 2048, rows
	m.Fill()
	m.Write(t, dir)
	added := `"added_tokens":[{"id":256,"content":"<|stop|>","special":true}]`
	config, _ := json.Marshal(map[string]any{"chat_template": template})
	for name, data := range map[string]string{
		"tokenizer.json":        strings.Replace(string(modeltest.ByteTokenizer()), `"added_tokens":[]`, added, 1),
		"tokenizer_config.json": string(config),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(data), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	ck, err := model.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ck.Close() })
	return ck
}

// puppet is a model that writes what it is told, a byte a token.
type puppet struct {
	answer func(prompt string) string // it ends there, unless it is longer than any limit
	deaf   bool                       // its runtime knows no end token
	kl     float64                    // from the original, times the context over 512
	picks  byte                       // the letter that it prefers at the end of a choice
}

// tokens returns the first n tokens of an answer. After its end it talks on.
func (p puppet) tokens(prompt []int32, n int) (ids []int32) {
	var text []byte
	for _, id := range prompt {
		text = append(text, byte(id))
	}
	for _, b := range []byte(p.answer(string(text))) {
		ids = append(ids, int32(b))
	}
	ids = append(ids, stop)
	for _, b := range []byte(endless(n)) {
		ids = append(ids, int32(b))
	}
	return ids[:n]
}

// endless returns n letters that never repeat themselves.
func endless(n int) string {
	b := make([]byte, n)
	for i, x := 0, uint32(1); i < n; i++ {
		x = x*1664525 + 1013904223
		b[i] = 'a' + byte(x>>24)%26
	}
	return string(b)
}

// theatre is a runtime of puppets.
type theatre struct {
	cast map[*model.Checkpoint]puppet
	puppet
}

func (*theatre) String() string { return "puppets" }
func (*theatre) Close()         {}

func (r *theatre) Load(_ context.Context, ck *model.Checkpoint) ([]int32, error) {
	if r.puppet = r.cast[ck]; r.deaf {
		return nil, nil
	}
	return []int32{stop}, nil
}

func (r *theatre) Answer(_ context.Context, prompts [][]int32, room int, more func(int, int32) bool) error {
	for i, p := range prompts {
		if !slices.ContainsFunc(r.tokens(p, room-len(p)), func(id int32) bool { return !more(i, id) }) {
			return errors.New("the answer goes on without room")
		}
	}
	return nil
}

func (r *theatre) Top(_ context.Context, p evaluator.Passage) ([]int32, error) {
	return r.tokens(p.Tokens[:p.From], len(p.Tokens)-p.From), nil
}

func (r *theatre) NLL(_ context.Context, p evaluator.Passage) (float64, error) {
	if byte(p.Tokens[len(p.Tokens)-1]) == r.picks {
		return 1, nil
	}
	return 2, nil
}

func (r *theatre) Teach(_ context.Context, p evaluator.Passage, noise bool) ([]float64, error) {
	if !noise {
		return nil, nil
	}
	return slices.Repeat([]float64{1e-3}, len(p.Tokens)-p.From), nil
}

func (r *theatre) KL(_ context.Context, p evaluator.Passage) ([]float64, error) {
	return slices.Repeat([]float64{r.kl * float64(len(p.Tokens)) / 512}, len(p.Tokens)-p.From), nil
}

// sound answers briefly, and calls a tool where it is offered one.
func sound(prompt string) string {
	switch {
	case strings.Contains(prompt, "get_weather"):
		return `<tool_call>{"name": "get_weather", "arguments": {"city": "Lisbon"}}</tool_call>`
	case strings.Contains(prompt, "set_timer"):
		return `<tool_call>{"name": "set_timer", "arguments": {"label": "tea", "minutes": 4}}</tool_call>`
	}
	return "A short answer."
}

// except answers as sound does unless the prompt has one of some words.
func except(answer string, words ...string) func(string) string {
	return func(prompt string) string {
		if slices.ContainsFunc(words, func(word string) bool { return strings.Contains(prompt, word) }) {
			return answer
		}
		return sound(prompt)
	}
}

// compared checks a file, with the prompts that come with the program unless the options have some.
func compared(t *testing.T, original, file *model.Checkpoint, was, is puppet, o Options) Result {
	t.Helper()
	if o.Prompts == nil {
		var err error
		if o.Prompts, err = ReadPrompts(""); err != nil {
			t.Fatal(err)
		}
	}
	o.Text = filepath.Join(t.TempDir(), "text")
	if err := os.WriteFile(o.Text, modeltest.Prose(9000), 0o644); err != nil {
		t.Fatal(err)
	}
	m, err := Prepare(original, o)
	if err != nil {
		t.Fatal(err)
	}
	quiet := func(payload.Progress) {}
	if err := m.Run(t.Context(), &theatre{cast: map[*model.Checkpoint]puppet{original: was, file: is}}, original, quiet); err != nil {
		t.Fatal(err)
	}
	r, err := m.Compare(t.Context(), file, quiet)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// TestProblems: each way in which a file can go wrong is named with its prompt, and only faults and
// what chance does not explain fail it.
func TestProblems(t *testing.T) {
	original, same := checkpoint(t, template), checkpoint(t, template)
	loop := strings.Repeat("and so on, ", 100)
	for name, c := range map[string]struct {
		file     *model.Checkpoint
		was, is  puppet
		passed   bool
		verdict  string
		problems []string // kind and name of the prompt
		says     string   // of the first
	}{
		"the same": {file: same, passed: true, verdict: "answers as the original does"},
		"one loop": {file: same, is: puppet{answer: except(loop, "poem")}, passed: true, verdict: "1 of 20", problems: []string{"loop poem"}, says: "and so on, and so on"},
		"a loop in both": {file: same, was: puppet{answer: except(loop, "poem")}, is: puppet{answer: except(loop, "poem")},
			passed: true, verdict: "answers as the original does"},
		"four loops": {file: same, is: puppet{answer: except(loop, "poem", "SQL", "egg", "sky")}, verdict: "worse than the original: 4 of 20",
			problems: []string{"loop explanation", "loop steps", "loop poem", "loop sql"}},
		"four loops for two": {file: same, was: puppet{answer: except(loop, "fruits", "train")}, is: puppet{answer: except(loop, "poem", "SQL", "egg", "sky")},
			passed: true, verdict: "2 only in the original", problems: []string{"loop explanation", "loop steps", "loop poem", "loop sql"}},
		"no end":       {file: same, is: puppet{answer: except(endless(600), "Australia")}, passed: true, problems: []string{"no-end fact"}, says: "after 512 tokens"},
		"broken call":  {file: same, is: puppet{answer: except(`{"name": "f", "arguments": {}`, "Lisbon")}, passed: true, problems: []string{"tool-call weather tool"}},
		"no calls":     {file: same, is: puppet{answer: except("No.", "Lisbon", "timer")}, verdict: "it completes 0 of 2 tool calls, and the original 2", problems: []string{"tool-call weather tool", "tool-call timer tool"}},
		"far":          {file: same, is: puppet{answer: except("No.", "poem"), kl: 0.2}, passed: true, verdict: "is noticeably different from the original, and picks a different token"},
		"wrecked":      {file: same, is: puppet{kl: 2.4}, verdict: "is too far from the original: its KL divergence is 2.4"},
		"rambles":      {file: same, is: puppet{answer: func(p string) string { return sound(p) + endless(50) }}, verdict: "times as much as the original"},
		"no end token": {file: same, is: puppet{deaf: true}, verdict: "a missing end token", problems: []string{"end-token greeting"}, says: "<|stop|> (token 256)"},
		"no end token in both": {file: same, was: puppet{deaf: true}, is: puppet{deaf: true},
			verdict: "a missing end token", problems: []string{"end-token greeting"}},
		"no template": {file: checkpoint(t, ""), verdict: "a broken chat template", problems: []string{"template greeting"}, says: "has no chat template"},
		"bad Jinja":   {file: checkpoint(t, "{% for m in messages %}"), verdict: "a broken chat template", problems: []string{"template greeting"}},
		"other template": {file: checkpoint(t, strings.Replace(template, "assistant: ", "bot: ", 1)),
			verdict: "a broken chat template", problems: []string{"template greeting"}, says: `bot: " where the original has`},
		"template without system prompts": {file: checkpoint(t, strings.Replace(template, "in messages", "in messages if m.role != 'system'", 1)),
			verdict: "a broken chat template", problems: []string{"template system prompt"}},
	} {
		for _, p := range []*puppet{&c.was, &c.is} {
			if p.answer == nil {
				p.answer = sound
			}
		}
		r := compared(t, original, c.file, c.was, c.is, Options{})
		var problems []string
		for _, p := range r.Problems {
			problems = append(problems, p.Kind+" "+p.Name)
		}
		if r.Passed != c.passed || !strings.Contains(r.Verdict, c.verdict) || !slices.Equal(problems, c.problems) || c.says != "" && !strings.Contains(r.Problems[0].Text, c.says) {
			t.Errorf("%s: passed %t, %q, problems %+v", name, r.Passed, r.Verdict, r.Problems)
		}
	}
}

// TestCounts checks every number of a result.
func TestCounts(t *testing.T) {
	questions, err := task.Parse("task", []byte(`[{"question":"1?","choices":["a","b"],"answer":0},{"question":"2?","choices":["a","b"],"answer":0},
		{"question":"3?","choices":["a","b"],"answer":1},{"question":"4?","choices":["c","d"],"answer":0}]`))
	if err != nil {
		t.Fatal(err)
	}
	r := compared(t, checkpoint(t, template), checkpoint(t, template), puppet{answer: sound, picks: 'a'},
		puppet{answer: except("A small answer.", "poem", "egg"), kl: 0.02, picks: 'b'}, Options{Context: 4096, Task: questions})
	if want := (Tally{End: 20, ValidCalls: 2, Tokens: 18*16 + 170}); r.Prompts != 20 || r.ToolPrompts != 2 || r.Original != want || r.File != want {
		t.Errorf("%d prompts, %d with tools: %+v and %+v, want %+v", r.Prompts, r.ToolPrompts, r.Original, r.File, want)
	}
	if r.Same != 18 || r.Departures != 8 || r.Length.Value != 1 { // "hort" and "mall"
		t.Errorf("%d the same, %d departures, length %v", r.Same, r.Departures, r.Length)
	}
	if f := r.Task; f.Original != 3 || f.Lost != 2 || f.Gained != 1 {
		t.Errorf("task %+v", f)
	}
	var text string
	for _, line := range r.Lines() {
		text += line[0] + " " + line[1] + "\n"
	}
	for _, want := range []string{ // the model has 2048 positions
		"kl 0.0200 at 512 tokens of context: very close to the original (the runtime's own noise: 0.001)",
		" 0.0800 ± 0.0000 at 2048 tokens of context; the same tokens have 0.0200 at 512",
		"path differs from the original's answers at 8 of 458 tokens (1.7 %); 18 of 20",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in\n%s", want, text)
		}
	}
}

// TestLostQuestions: a file fails that loses more questions than chance explains.
func TestLostQuestions(t *testing.T) {
	for n, passed := range map[int]bool{2: true, 5: false} {
		lost, neither := `{"question":"?","choices":["a","b"],"answer":0}`+"\n", `{"question":"?","choices":["c","d"],"answer":0}`+"\n"
		questions, err := task.Parse("task", []byte(strings.Repeat(lost, n)+strings.Repeat(neither, 20)))
		if err != nil {
			t.Fatal(err)
		}
		r := compared(t, checkpoint(t, template), checkpoint(t, template), puppet{answer: sound, picks: 'a'}, puppet{answer: sound, picks: 'b'}, Options{Task: questions})
		if r.Passed != passed {
			t.Errorf("%d lost questions: %s", n, r.Verdict)
		}
	}
}

// TestWithoutTemplate: a model that only continues texts need not end or call tools.
func TestWithoutTemplate(t *testing.T) {
	talker := puppet{answer: func(string) string { return endless(200) }}
	r := compared(t, checkpoint(t, ""), checkpoint(t, ""), talker, talker, Options{})
	if !r.Passed || r.Chat || r.ToolPrompts != 0 || r.File.Tokens != 20*plainTokens || r.Length != nil || r.Long != nil || len(r.Notes) != 1 {
		t.Errorf("%+v", r)
	}
}

// TestReasoning: a file fails that stops within its reasoning or leaves it out, whether the
// template or the model begins it.
func TestReasoning(t *testing.T) {
	for begun, ck := range map[string]*model.Checkpoint{"<think>": checkpoint(t, template), "": checkpoint(t, strings.Replace(template, "assistant: ", "assistant: <think>\n", 1))} {
		was := puppet{answer: func(p string) string { return begun + "Hm.</think>" + sound(p) }}
		for name, answer := range map[string]func(string) string{
			"not closed": func(p string) string { return begun + "Hm." + sound(p) },
			"no answer":  func(string) string { return begun + "Hm.</think>\n" },
			"left out":   sound,
		} {
			r := comparedAs(t, ck, was, puppet{answer: answer})
			if r.Passed || len(r.Problems) != 20 || r.Problems[0].Kind != KindReasoning || r.Original.ReasoningEnds != 20 || r.Original.ValidCalls != 2 {
				t.Errorf("%q, %s: %s, %+v", begun, name, r.Verdict, r.Original)
			}
		}
	}
}

// comparedAs checks two puppets that have the same templates and tokens.
func comparedAs(t *testing.T, ck *model.Checkpoint, was, is puppet) Result {
	t.Helper()
	v, err := ck.Vocabulary()
	if err != nil {
		t.Fatal(err)
	}
	return compared(t, ck, checkpoint(t, v.ChatTemplate), was, is, Options{MaxTokens: 200})
}

// TestNotTested: a test that the original fails too is named as not tested in the lines, the
// verdict, the summary and the JSON, and no line counts it.
func TestNotTested(t *testing.T) {
	ck := checkpoint(t, template)
	always := func(answer string) puppet { return puppet{answer: func(string) string { return answer }} }
	for want, c := range map[string]struct {
		ck   *model.Checkpoint
		both puppet
	}{
		"tools":                        {ck, always("No.")},
		"end, length, tools":           {ck, always(endless(900))},
		"end, loops, length, tools":    {ck, always(strings.Repeat("la ", 300))},
		"think, tools":                 {ck, always("<think>Hm.")},
		"tools, template, end, length": {checkpoint(t, "{% for"), always(endless(900))},
	} {
		r := comparedAs(t, c.ck, c.both, c.both)
		data, err := json.Marshal(r)
		if err != nil || !r.Passed || r.Verdict != "answers as the original does (not tested: "+want+")" || !strings.HasPrefix(r.Summary(), r.Verdict) {
			t.Errorf("%s: %q, %v", want, r.Summary(), err)
		}
		for test := range strings.SplitSeq(want, ", ") {
			said := slices.ContainsFunc(r.Lines(), func(line [2]string) bool { return line[0] == test && strings.HasPrefix(line[1], "not tested: ") })
			if !said || !strings.Contains(string(data), `{"test":"`+test+`","why":"`) {
				t.Errorf("%s is not named in %q, or in the JSON", test, r.Lines())
			}
		}
		if strings.Contains(r.Summary(), "It loops in") != r.Tested(TestLoops) {
			t.Errorf("%s: %s", want, r.Summary())
		}
	}
	// Where the original makes no call, the file's answer is still judged.
	r := comparedAs(t, ck, puppet{answer: except("No.", "Lisbon")}, puppet{answer: except(strings.Repeat("la ", 300), "Lisbon")})
	if len(r.Problems) != 1 || r.Problems[0].Kind != KindLoop || !slices.Contains(r.Lines(), [2]string{TestTools, "1 of 2 calls are complete (original: 1; 1 not tested)"}) {
		t.Errorf("%+v, %q", r.Problems, r.Lines())
	}
}

// TestPadding: a file passes with other padding, and fails if it has lost a token that prompts
// need.
func TestPadding(t *testing.T) {
	padded, bare := checkpoint(t, template), checkpointOf(t, template, 257)
	for _, pair := range [][2]*model.Checkpoint{{padded, bare}, {bare, padded}} {
		if r := compared(t, pair[0], pair[1], puppet{answer: sound}, puppet{answer: sound}, Options{}); !r.Passed || !strings.Contains(r.Notes[0], "only by padding") {
			t.Errorf("%s, %q", r.Verdict, r.Notes)
		}
	}
	withoutStop := openPath(t, modeltest.FolderOf(t, *modeltest.Families()["llama"]))
	r := compared(t, padded, withoutStop, puppet{answer: sound}, puppet{answer: sound}, Options{})
	if r.Passed || !r.Tokenizer.Has(pairing.KindMissing) {
		t.Errorf("a file that has lost a token: %s, %q", r.Verdict, r.Tokenizer.Lines())
	}
}

// TestPassages: only windows that runs hold out are scored, and both contexts score the same tokens.
func TestPassages(t *testing.T) {
	ck, name := checkpoint(t, ""), filepath.Join(t.TempDir(), "text")
	if err := os.WriteFile(name, []byte(endless(30*512)), 0o644); err != nil {
		t.Fatal(err)
	}
	p, err := passagesOf(ck, name, 1024)
	if err != nil {
		t.Fatal(err)
	}
	text, _ := corpus.Read(name, "")
	windows, err := text.Cut(ck, 512, 0)
	if err != nil || len(p.short) != 4 || len(p.long) != 1 {
		t.Fatalf("%d short and %d long passages, %v", len(p.short), len(p.long), err)
	}
	for i, x := range p.short {
		if x.From != 1 || !slices.ContainsFunc(windows.HeldOut().Tokens, func(w []int32) bool { return slices.Equal(w, x.Tokens) }) {
			t.Errorf("passage %d is no held-out window", i)
		}
	}
	if long := p.long[0]; len(long.Tokens) != 1024 || !slices.Equal(long.Tokens[long.From:], p.short[3].Tokens[1:]) {
		t.Error("the long passage scores other tokens")
	}
	if err := os.WriteFile(name, []byte(endless(2047)), 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := passagesOf(ck, name, 0); !errors.Is(err, fault.ErrJob) {
		t.Errorf("a short text: %v", err)
	}
}

func TestSkipLongNoiseChangesNothingElse(t *testing.T) {
	original, file := checkpoint(t, template), checkpoint(t, template)
	was, is := puppet{answer: sound}, puppet{answer: sound, kl: 0.02}
	want := compared(t, original, file, was, is, Options{Context: 1024})
	require.Positive(t, want.Long.Noise)
	want.Long.Noise = 0
	require.Equal(t, want, compared(t, original, file, was, is, Options{Context: 1024, SkipLongNoise: true}))
}

func TestRepeats(t *testing.T) {
	ids := func(text string) (ids []int32) { return []int32(text) }
	counting := ""
	for i := range 12 {
		counting += string(rune('a'+i)) + ". Then boil the egg\n"
	}
	for text, want := range map[string][2]bool{ // loops, drones
		endless(300):                                  {},
		endless(30) + strings.Repeat("-", 47):         {},
		endless(30) + strings.Repeat("-", 48):         {true},
		strings.Repeat(endless(20), 3):                {},
		strings.Repeat(endless(20), 4):                {true},
		strings.Repeat(endless(20), 4) + endless(200): {},
		counting: {false, true},
	} {
		if got := [2]bool{loops(ids(text)), drones(ids(text))}; got != want {
			t.Errorf("%q: %v, want %v", text, got, want)
		}
	}
}
