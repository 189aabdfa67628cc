package taskmodel

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/builtin"
	"github.com/paretopress/paretopress/internal/chat"
	"github.com/paretopress/paretopress/internal/examples"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
)

const (
	request    = "KIND the NAME now"
	jsonAnswer = `{"intent": "LABEL", "name": "NAME"}`
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// task fills in 100 examples. The first has the KIND "play", the LABEL "to_play" and the NAME
// "Xa Ya". The last letter of NAME also determines the label.
func task(prompt, answer string) *examples.Set {
	var all []examples.Example
	for i := range 100 {
		kind, name := []string{"play", "stop"}[i%2], fmt.Sprintf("X%c Y%c", 'a'+i/10, 'a'+i%10)
		r := strings.NewReplacer("KIND", kind, "LABEL", "to_"+kind, "NAME", name, "NUMBER", fmt.Sprint(i))
		all = append(all, examples.Example{
			Messages: []chat.Message{{Role: "user", Content: r.Replace(prompt)}}, Answer: r.Replace(answer),
		})
	}
	return &examples.Set{Training: all[:80], Validation: all[80:90], Test: all[90:]}
}

func open(t *testing.T, path string) *model.Checkpoint {
	t.Helper()
	ck, err := model.Open(path)
	check(t, err)
	t.Cleanup(func() { check(t, ck.Close()) })
	return ck
}

func write(t *testing.T, source string, set *examples.Set) (path string, d *Data) {
	t.Helper()
	b, err := Design(open(t, source), set, 0)
	check(t, err)
	path = filepath.Join(t.TempDir(), "base.gguf")
	check(t, b.Write(t.Context(), path))
	d, err = Open(path, set)
	check(t, err)
	return path, d
}

func TestPieces(t *testing.T) {
	for answer, want := range map[string]string{
		"It is LABEL.":       "It is to_play.",
		jsonAnswer:           `{"intent": "to_play", "name": "|Xa Ya|"}`,
		"name=NAME; a=LABEL": "name=|Xa Ya|; a|=to_play",
		"NAME":               "Xa Ya",
		"LABEL: NAME":        "to_play:| Xa Ya",

		"SELECT LABEL FROM t WHERE name = 'NAME'": "SELECT to_play FROM t WHERE name = '|Xa Ya|'",
		`<tool_call>{"name": "LABEL", "arguments": {"name": "NAME"}}</tool_call>`: `<tool_call>{"name": "to_play", ` +
			`"arguments": {"name": "|Xa Ya|"}}</tool_call>`,
	} {
		set := task(request, answer)
		all, f, err := prepare(set, chatTemplate(set), "")
		check(t, err)
		var texts []string
		for _, p := range f.pieces(all[0]) {
			texts = append(texts, p.text)
		}
		if got := strings.Join(texts, "|"); got != want {
			t.Errorf("got the pieces %s, want %s", got, want)
		}
	}
}

// TestSequences checks that a prompt has the tokens that a runtime gets from the file, and that the
// other tokens spell the answer.
func TestSequences(t *testing.T) {
	set := task(request, jsonAnswer)
	for i, odd := range []string{"日本 é\x04 ▁", "a" + separator, `{"name": " \" "}`, `{"name": "ü", "x": [1]}`, "?"} {
		set.Validation[i].Answer = odd
	}
	ggufSource, _ := write(t, modeltest.Multilingual(t, false), task(request, "LABEL"))
	for _, source := range []string{"builtin", ggufSource, modeltest.Multilingual(t, true)} {
		path, d := write(t, source, set)
		v, err := open(t, path).Vocabulary()
		check(t, err)
		template, err := chat.New(v.ChatTemplate, map[string]string{"bos_token": v.Tokens[v.BOS].Text})
		check(t, err)
		for i, e := range set.Validation {
			tokens, prompt := d.Validation(i)
			text, err := template.Render(slices.Insert(e.Messages, 0, chat.Message{Role: "system", Content: "ignored"}), true)
			check(t, err)
			if want := d.encoder.tokenizer.Encode([]byte(text)); !slices.Equal(tokens[:prompt], want) {
				t.Errorf("%s: got the prompt %v, want %v", source, tokens[:prompt], want)
			}
			if got, want := d.encoder.decode(tokens[prompt:]...), e.Answer+v.Tokens[v.EOS].Text; got != want {
				t.Errorf("%s: got the answer %q, want %q", source, got, want)
			}
		}
	}
}

func TestCopiesKeepTheirTokens(t *testing.T) {
	_, d := write(t, "builtin", task("weaver NAME", `{"who": "weaver NAME"}`))
	tokens, prompt := d.Validation(0)
	original, copied := tokens[1:prompt-1], tokens[prompt+1:len(tokens)-2]
	if d.encoder.decode(copied[0]) != "weaver" || !slices.Equal(copied[1:], original[1:]) {
		t.Errorf("got the copy %v, want %v with a twin as its first token", copied, original)
	}
}

func TestHeldOutExamplesChooseNothing(t *testing.T) {
	set, other := task(request, jsonAnswer), task("the smith of NAME", "a weaver")
	other.Training = set.Training
	var files [2][]byte
	for i, s := range []*examples.Set{set, other} {
		path, _ := write(t, "builtin", s)
		var err error
		files[i], err = os.ReadFile(path)
		check(t, err)
	}
	if !bytes.Equal(files[0], files[1]) {
		t.Error("other held-out examples give another base model")
	}
}

func TestRowsDiffer(t *testing.T) {
	path, d := write(t, "builtin", task(request, "the=NAME; the:NAME"))
	embedding, err := open(t, path).Tensor("model.embed_tokens.weight")
	check(t, err)
	seen := map[string]string{}
	for id, token := range d.encoder.tokens {
		row := string(embedding.Row(id))
		if seen[row] != "" {
			t.Errorf("the tokens %q and %q have the same row", seen[row], token.Text)
		}
		seen[row] = token.Text
	}
}

func TestAugmentation(t *testing.T) {
	for _, c := range []struct {
		answer  string
		changes bool
	}{
		{jsonAnswer, true},
		{"a=LABEL; name=NAME", true},
		{"LABEL", true},
		{`{"name": "NAME", "id": NUMBER}`, false},
		{`<tool_call>{"name": "NAME", "arguments": {}}</tool_call>`, false},
	} {
		set := task("NAME", c.answer)
		_, d := write(t, "builtin", set)
		rng, changed := rand.New(rand.NewPCG(1, 2)), false
		for i, e := range set.Training {
			tokens, prompt := d.Training(i, rng)
			name, got := d.encoder.decode(tokens[1 : prompt-1]...)[1:], d.encoder.decode(tokens[prompt:len(tokens)-1]...)
			changed = changed || name != e.Prompt()
			if want := strings.Replace(e.Answer, e.Prompt(), name, 1); got != want {
				t.Errorf("got the answer %s to %q, want %s", got, name, want)
			}
			if _, rest, ok := strings.Cut(name, "Y"); ok && int(rest[0]-'a')%2 != i%2 {
				t.Errorf("%q comes from an example with another label than %s", name, got)
			}
		}
		if changed != c.changes {
			t.Errorf("%s: prompts changed: %v, want %v", c.answer, changed, c.changes)
		}
	}
}

func TestSizeLimitsVocabulary(t *testing.T) {
	set, text := task(request, jsonAnswer), string(builtin.Text(1, 80_000))
	for i, e := range set.Training {
		e.Messages[0].Content += text[i*1000:][:1000]
	}
	for size, limited := range map[int64]bool{0: false, 100_000: true} {
		b, err := Design(open(t, "builtin"), set, size)
		check(t, err)
		if (b.Vocab <= smallVocabulary) != limited {
			t.Errorf("size %d gives %d tokens; want at most %d: %v", size, b.Vocab, smallVocabulary, limited)
		}
	}
}

func TestDesignBeforeTheTeacherAnswers(t *testing.T) {
	b, err := Design(open(t, "builtin"), task("the smith", ""), 0)
	check(t, err)
	if b.Tokens != 5 {
		t.Errorf("got a mean length of %v, want 2 words and 3 special tokens", b.Tokens)
	}
}

func TestExampleTooLong(t *testing.T) {
	set := task(request, "LABEL")
	set.Test[0].Messages[0].Content = strings.Repeat("the ", 2000)
	const want = "context of 1024 tokens is too short for 1 of 100 examples"
	if _, err := Design(open(t, "builtin"), set, 0); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got the error %v, want %q", err, want)
	}
}

func TestFamiliesKeepTheirSettings(t *testing.T) {
	for name, family := range modeltest.ConvertedFamilies() {
		t.Run(name, func(t *testing.T) {
			source := family.Folder(t)
			path, _ := write(t, source, task("KIND", "LABEL"))
			got, want := open(t, path).Config(), open(t, source).Config()
			if got.Layers != want.Layers || got.Hidden != want.Hidden || got.TieEmbeddings != want.TieEmbeddings {
				t.Errorf("got %+v, want the shapes of %+v", got, want)
			}
		})
	}
}
