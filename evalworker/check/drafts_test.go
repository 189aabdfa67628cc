package check

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/drafts"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// TestHeads: a head whose drafts are refused is a fault, and a runtime that cannot draft is none.
func TestHeads(t *testing.T) {
	open := func(g *modeltest.GGUF) *model.Checkpoint {
		path := filepath.Join(t.TempDir(), "model.gguf")
		if err := os.WriteFile(path, g.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
		ck, err := model.OpenAny(path)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = ck.Close() })
		return ck
	}
	original, file, headless := open(modeltest.Drafting()), open(modeltest.Drafting()), open(modeltest.Mixture())
	const cannot = -1
	for name, c := range map[string]struct {
		file     *model.Checkpoint
		was, is  int // accepted of 400
		fault    bool
		note     string
		untested bool
	}{
		"alive":              {file: file, was: 280, is: 250},
		"damaged":            {file: file, was: 280, is: 150, fault: true},
		"drafts nothing":     {file: file, was: 280, is: cannot, fault: true},
		"hardly ever right":  {file: file, was: 8, is: 4, untested: true},
		"left out":           {file: headless, was: 280, note: "lacks the original's MTP head"},
		"an earlier runtime": {file: file, was: cannot, is: cannot, untested: true},
	} {
		m := &Original{prompts: []Prompt{{Messages: make([]corpus.Message, 1)}}, tokens: [][]int32{{1}}}
		m.options.Drafter = func(_ context.Context, path string, _ [][]int32, _ int) (drafts.Acceptance, error) {
			accepted := c.is
			if path == original.GGUFPath() {
				accepted = c.was
			}
			if accepted == cannot {
				return drafts.Acceptance{}, drafts.ErrUnavailable
			}
			return drafts.Acceptance{Drafted: 400, Accepted: accepted}, nil
		}
		quiet := func(payload.Progress) {}
		if err := m.measureHead(t.Context(), original, quiet); err != nil {
			t.Fatal(err)
		}
		r := Result{NotTested: m.untested}
		if err := m.compareHead(t.Context(), c.file, m.tokens, &r, quiet); err != nil {
			t.Fatal(err)
		}
		r.judge(DefaultMaxKL)
		if notes := strings.Join(append(m.notes, r.Notes...), ""); r.Passed == c.fault || !strings.Contains(notes, c.note) || r.Tested(TestDrafts) == c.untested ||
			(r.Drafts == nil) != (c.file == headless || c.was == cannot) {
			t.Errorf("%s: %+v, notes %q", name, r, notes)
		}
	}
}
