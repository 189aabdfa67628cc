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
)

// TestZero gives every number of every command the value 0. Unless 0 is a value like others, it is
// refused: nobody who asks for 0 gets the default.
func TestZero(t *testing.T) {
	values := []string{"seed", "port", "ui-port", "max-windows", "warmup", "weight-decay", "eval max-seqs", "report max-seqs", "server workers", "take-over", "older-than"}
	needs := map[string][]string{"export": {"--model", "builtin", "--out", "x"}, "model sort": {"builtin", "--out", "x"}, "jobs extend": {"x"}, "check": {"x"}, "publish": {"builtin", "--out", filepath.Join(t.TempDir(), "x")}, "model info": {"builtin", "--context", "512"}}
	checked := 0
	var walk func(cmd *cobra.Command)
	walk = func(cmd *cobra.Command) {
		path := strings.TrimPrefix(cmd.CommandPath(), "paretopress ")
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			number := slices.Contains([]string{"int", "int64", "uint64", "float64", "duration"}, f.Value.Type())
			if !number || slices.Contains(values, f.Name) || slices.Contains(values, path+" "+f.Name) {
				return
			}
			checked++
			args := slices.Concat(strings.Fields(path), needs[path], []string{"--" + f.Name, "0"})
			if r := call(t, dataEnv(t), args...); r.code != 2 || !strings.Contains(r.err, "--"+f.Name) {
				t.Errorf("%v: code %d, %s%s", args, r.code, r.out, r.err)
			}
		})
		for _, sub := range cmd.Commands() {
			walk(sub)
		}
	}
	walk((newSession(Options{Stdout: io.Discard, Stderr: io.Discard, Getenv: func(string) string { return "" }})).root())
	if checked < 50 {
		t.Errorf("only %d numbers were found", checked)
	}
}

// TestZeroInFile does the same with keys of a job's file. A flag that replaces one wins.
func TestZeroInFile(t *testing.T) {
	for _, c := range []struct {
		file, want string
		args       []string
	}{
		{"budget: 0", "--budget: 0", []string{"run"}},
		{"time: 0s", "--time: 0", []string{"run"}},
		{"learning-rate: 0.0", "--learning-rate: 0", []string{"finetune"}},
		{"steps: 0", "--steps: 0", []string{"nas"}},
		{"steps: 0\nlearning-rate:", "", []string{"finetune", "--dry-run", "--steps", "2"}},
		{"params: 100000", "", []string{"finetune", "--dry-run", "--density", "0.1"}},
		{"seed: 0\nmax-windows: 0\nbudget: 0", "", []string{"run", "--dry-run", "--budget", "100000"}},
	} {
		file := filepath.Join(t.TempDir(), "job.yaml")
		if err := os.WriteFile(file, []byte(c.file), 0o644); err != nil {
			t.Fatal(err)
		}
		r := call(t, dataEnv(t), append(c.args, "-f", file)...)
		if c.want == "" && r.code != 0 || c.want != "" && (r.code != 2 || !strings.Contains(r.err, c.want)) {
			t.Errorf("%q: code %d, %s, want %q", c.file, r.code, r.err, c.want)
		}
	}
}
