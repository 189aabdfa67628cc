package cli

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/jobs"
)

// TestHomeInPaths gives paths that begin with ~ as values of flags, where no shell expands them,
// and as keys of a job file.
func TestHomeInPaths(t *testing.T) {
	home := t.TempDir()
	env := map[string]string{"HOME": home, "PARETOPRESS_DATA": "~/data"}
	text, file := filepath.Join(home, "a.txt"), filepath.Join(home, "job.yaml")
	for name, content := range map[string]string{text: "some words", file: "text: ~/a.txt\nbank: ~/banks\nmax-windows: 4\nseq-len: 32\n"} {
		if err := os.WriteFile(name, []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if o := object(t, env, "model", "tokens", "builtin", "--text=~/a.txt"); len(o["ids"].([]any)) == 0 {
		t.Errorf("%v", o)
	}
	s := newSession(Options{Getenv: func(k string) string { return env[k] }})
	flags := s.root().Commands()[slices.IndexFunc(s.root().Commands(), func(c *cobra.Command) bool { return c.Name() == "run" })].Flags()
	s.catalog.Data = filepath.Join(home, "data")
	if err := flags.Parse([]string{"--held-out-text=~/a.txt,~/a.txt"}); err != nil {
		t.Fatal(err)
	}
	r, err := requestOf[jobs.Run](s, flags, startFlags{file: file})
	if err != nil {
		t.Fatal(err)
	}
	job, err := s.resolver.BuildJob(t.Context(), resolve.RunRequest{Request: r})
	if err != nil || job.Text != text || job.HeldOutText != text+","+text || job.Bank != filepath.Join(home, "banks") {
		t.Errorf("%+v, %v", job, err)
	}
	if r := call(t, env, "jobs", "list"); !strings.Contains(r.err, filepath.Join(home, "data", "runs")) {
		t.Errorf("%+v", r)
	}
	if r := call(t, map[string]string{"PARETOPRESS_DATA": home}, "model", "tokens", "builtin", "--text=~/a.txt"); r.code != 2 || !strings.Contains(r.err, "HOME") {
		t.Errorf("without a home: %+v", r)
	}
}

// TestPathFlags checks that ~ is known in every flag that takes a path, by the words of its usage.
func TestPathFlags(t *testing.T) {
	others := []string{"target", "size", "speed-command", "fitness-command", "name", "deployable", "format", "runtime", "write", "split", "card", "cache-keys", "cache-type", "sizes", "upload", "pattern", "context", "check", "no-check", "license-link", "fold", "refine", "space", "evaluator", "store-cache", "address"} // about files, but no paths
	var visit func(c *cobra.Command)
	visit = func(c *cobra.Command) {
		c.Flags().VisitAll(func(f *pflag.Flag) {
			about := strings.Contains(f.Usage, "file") || strings.Contains(f.Usage, "directory")
			if f.Value.Type() == "string" && about && !slices.Contains(resolve.PathKeys, f.Name) && !slices.Contains(others, f.Name) {
				t.Errorf("%s --%s: %s: is it a path?", c.CommandPath(), f.Name, f.Usage)
			}
		})
		for _, sub := range c.Commands() {
			visit(sub)
		}
	}
	s := newSession(Options{Stdout: io.Discard, Stderr: io.Discard, Getenv: func(string) string { return "" }})
	visit(s.root())
}

// TestNoDataFolder checks that nothing comes into the current folder when the environment names no
// home, and that what needs no data folder works.
func TestNoDataFolder(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, env := range []map[string]string{nil, {"HOME": "."}, {"XDG_DATA_HOME": "share"}} {
		for _, args := range [][]string{{"run"}, {"run", "--out", "x"}, {"nas"}, {"finetune"}, {"jobs", "list"}, {"front", "x"}, {"server", "--port", "0", "--ui-port", "0"}, {"worker"}, {"bank", "build"}} {
			if r := call(t, env, args...); r.code != 2 || !strings.Contains(r.err, "--data") || !strings.Contains(r.err, "PARETOPRESS_DATA") {
				t.Errorf("%v, %v: %+v", env, args, r)
			}
		}
		if r := call(t, env, "model", "info", "builtin"); r.code != 0 {
			t.Errorf("%v: %+v", env, r)
		}
	}
	if left, err := os.ReadDir("."); err != nil || len(left) > 0 {
		t.Errorf("%v is in the current folder, %v", left, err)
	}
}
