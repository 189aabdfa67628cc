package cli

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/jobs"
)

// TestSubject checks what eval and export take as arguments: a run with a point of it or without, or a
// model.
func TestSubject(t *testing.T) {
	t.Chdir(t.TempDir())
	s := newSession(Options{Getenv: func(string) string { return "" }})
	s.catalog.Data = t.TempDir()
	if err := (jobs.Run{}).Write("a-run"); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		args, want []string
		model, err string
	}{
		{args: nil, model: jobs.Builtin},
		{args: []string{"a-run"}, want: []string{"a-run", "best"}, model: jobs.Builtin},
		{args: []string{"a-run", "1"}, want: []string{"a-run", "1"}, model: jobs.Builtin},
		{args: []string{"hf:o/n"}, model: "hf:o/n"},
		{args: []string{"o/n"}, model: "o/n"},
		{args: []string{s.catalog.Data}, model: s.catalog.Data},
		{args: []string{"a-ran"}, model: jobs.Builtin, err: "there is no run a-ran (paretopress jobs list shows all runs; if you moved it, give its directory), and there is no file"},
		{args: []string{filepath.Join(s.catalog.Data, "x.gguf")}, model: jobs.Builtin, err: "no file or directory"},
	} {
		model := jobs.Builtin
		got, err := s.subject(s.evalCommand(), test.args, &model)
		if !slices.Equal(got, test.want) || model != test.model {
			t.Errorf("%q: %q and --model %s, want %q and %s", test.args, got, model, test.want, test.model)
		}
		if (err == nil) != (test.err == "") || err != nil && !strings.Contains(err.Error(), test.err) {
			t.Errorf("%q: %v, want %q", test.args, err, test.err)
		}
	}
}
