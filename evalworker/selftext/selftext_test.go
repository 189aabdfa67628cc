package selftext

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/tokenizer"
)

// TestWrite checks that the builtin model writes the same text again after it was stopped, and that
// nothing else is left.
func TestWrite(t *testing.T) {
	pool := evaluator.NewPool(evaluator.Options{Slots: 1, Threads: 2, Cache: 1 << 26})
	defer pool.Close()
	s, err := pool.Acquire(context.Background(), evaluator.Key{Ref: "builtin"})
	if err != nil {
		t.Fatal(err)
	}
	defer pool.Release(s)
	o := Options{Texts: Together + 3, Tokens: 24, Seed: 5}
	write := func(ctx context.Context, path string, progress func(int)) error {
		return Write(ctx, s, path, o, progress)
	}

	whole := filepath.Join(t.TempDir(), "whole.txt")
	if err := write(context.Background(), whole, func(int) {}); err != nil {
		t.Fatal(err)
	}
	want, err := os.ReadFile(whole)
	if err != nil {
		t.Fatal(err)
	}
	if n := len(bytes.Fields(want)); n < o.Texts*o.Tokens/4 {
		t.Errorf("only %d words: %q", n, want)
	}

	ctx, cancel := context.WithCancel(context.Background())
	path := filepath.Join(t.TempDir(), "text.txt")
	err = write(ctx, path, func(done int) {
		if done > Together*o.Tokens { // the first texts are stored
			cancel()
		}
	})
	if !errors.Is(err, context.Canceled) {
		t.Fatalf("error %v of a writer that was stopped", err)
	}
	least := o.Texts * o.Tokens
	if err := write(context.Background(), path, func(done int) { least = min(least, done) }); err != nil {
		t.Fatal(err)
	}
	if least <= Together*o.Tokens {
		t.Errorf("went on from token %d, %d were stored", least, Together*o.Tokens)
	}
	if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, want) {
		t.Errorf("error %v, or another text than without a stop", err)
	}
	if _, err := os.Stat(path + ".parts"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the parts are still there: %v", err)
	}
}

// TestText leaves out zeros, which models of random weights write and the reader of texts refuses.
func TestText(t *testing.T) {
	ck, err := model.Open(modeltest.Folder(t)) // its tokens are the bytes
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ck.Close() }()
	v, err := ck.Vocabulary()
	if err != nil {
		t.Fatal(err)
	}
	tok, err := ck.Tokenizer()
	if err != nil {
		t.Fatal(err)
	}
	s, err := newScript(v, tok)
	if err != nil {
		t.Fatal(err)
	}
	if got := s.text(tok.Encode([]byte("a\x00bc\n"))); got != "abc\n" {
		t.Errorf("%q", got)
	}
}

// TestConversation checks what is taken from chat templates.
func TestConversation(t *testing.T) {
	const chatML = "{% for m in messages %}<|{{ m.role }}|>{{ m.content }}<|end|>{% endfor %}{% if add_generation_prompt %}<|assistant|>{% endif %}"
	for name, c := range map[string]struct {
		template string
		want     []string
	}{
		"none":     {"", nil},
		"turns":    {chatML, []string{"<|user|>", "<|end|><|assistant|>", "<|end|><|user|>"}},
		"broken":   {"{% for %}", nil},
		"no turns": {"{% for m in messages %}{{ m.content }}{% endfor %}", nil},
	} {
		if got, _ := conversation(&tokenizer.Vocabulary{ChatTemplate: c.template, BOS: -1, EOS: -1}); !slices.Equal(got, c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestRepeats(t *testing.T) {
	tokens := func(s string) []int32 { return []int32(s) }
	for text, want := range map[string]bool{
		strings.Repeat("a", loopTokens):                   true,
		strings.Repeat("a", loopTokens-1):                 false,
		"once " + strings.Repeat("and again ", 5):         true,
		strings.Repeat("abcdefghijklmnopqrstuvwxyz", 2):   false, // only twice
		strings.Repeat("and again ", 5) + "and then ends": false,
	} {
		if repeats(tokens(text)) != want {
			t.Errorf("repeats(%q) = %v", text, !want)
		}
	}
}

// TestWriteLike checks that every second text begins with a passage of the given text.
func TestWriteLike(t *testing.T) {
	pool := evaluator.NewPool(evaluator.Options{Slots: 1, Threads: 1})
	defer pool.Close()
	s, err := pool.Acquire(t.Context(), evaluator.Key{Ref: modeltest.Folder(t)}) // its tokens are the bytes
	if err != nil {
		t.Fatal(err)
	}
	defer pool.Release(s)
	tok, err := s.Checkpoint.Tokenizer()
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "text.txt")
	o := Options{Texts: 6, Tokens: 40, Seed: 1, Like: &[][]int32{tok.Encode(bytes.Repeat([]byte("7"), 60))}}
	if err := Write(t.Context(), s, path, o, func(int) {}); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(path)
	if n := bytes.Count(text, bytes.Repeat([]byte("7"), passageTokens)); err != nil || n != 3 {
		t.Errorf("%d passages, error %v", n, err)
	}
}

// TestThink checks that answers begin with the thoughts that a template opens for the next answer
// only.
func TestThink(t *testing.T) {
	ck, err := model.Open(modeltest.Folder(t))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ck.Close() }()
	tok, err := ck.Tokenizer()
	if err != nil {
		t.Fatal(err)
	}
	const template = "{% for m in messages %}<|{{ m.role }}|>{{ m.content }}<|end|>{% endfor %}{% if add_generation_prompt %}<|assistant|><think>{% endif %}"
	s := &script{tokenizer: tok, vocabulary: &tokenizer.Vocabulary{ChatTemplate: template, BOS: -1, EOS: -1}, turns: make([][]int32, 2)}
	if s.think(); !slices.Equal(s.turns[0], tok.Encode([]byte("<|end|><|assistant|><think>"))) {
		t.Errorf("an answer begins with %v", s.turns[0])
	}
}
