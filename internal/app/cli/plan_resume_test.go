package cli

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/evalworker/score"
)

// writeText writes the first n bytes of a text.
func writeText(t *testing.T, path string, n int) {
	t.Helper()
	if err := os.WriteFile(path, score.BuiltinText()[:n], 0o644); err != nil {
		t.Fatal(err)
	}
}

// with returns a command line with more arguments.
func with(args []string, more ...string) []string { return slices.Concat(args, more) }

// TestWholeJobInItsFolder gives one command with --resume and --out again and again: it begins the
// job, goes on with it and finds it done, and names what is not as it was.
func TestWholeJobInItsFolder(t *testing.T) {
	t.Parallel()
	env, dir := dataEnv(t), t.TempDir()
	text, out, file := filepath.Join(dir, "notes.txt"), filepath.Join(dir, "out"), filepath.Join(dir, "job.yaml")
	writeText(t, text, 20000)
	args := with(smallRun, "--resume", "--out", out, "--text", text)
	first := object(t, env, args...)
	if first["folder"] != out {
		t.Fatalf("it is in %v", first["folder"])
	}
	settings := "space: drop\nmethod: random\nseq-len: 32\nmax-windows: 8\nbudget: 1000\nresume: true\nout: " + out + "\ntext: " + text + "\n"
	if err := os.WriteFile(file, []byte(settings), 0o644); err != nil {
		t.Fatal(err)
	}
	for _, again := range [][]string{args, {"run", "-f", file}, {"run", "--model", "builtin", "--resume", "--out", out}} {
		if o := object(t, env, again...); o["run"] != first["run"] || o["tokens"] != first["tokens"] {
			t.Errorf("%v did %v, the first %v", again, o, first)
		}
	}
	if err := os.Remove(filepath.Join(out, "front.json")); err != nil { // as if it had been killed
		t.Fatal(err)
	}
	if o := object(t, env, args...); o["run"] != first["run"] {
		t.Errorf("it did not go on: %v", o)
	}
	for _, other := range [][]string{with(args, "--seed", "3"), {"run", "-f", file, "--seed", "3"}} {
		if r := call(t, env, other...); r.code != exitUsage || !strings.Contains(r.err, "--seed 0, not 3") || strings.Contains(r.err, "--method") {
			t.Errorf("%v: %d %s", other, r.code, r.err)
		}
	}
	if r := call(t, env, "run", "--resume", "--out", out, "--size", "2MB"); r.code != exitUsage || !strings.Contains(r.err, "--size none, not 2MB") {
		t.Errorf("with a size: %d %s", r.code, r.err)
	}
}

// TestTextOfTheNextNight checks that --resume begins another run if the text has changed since,
// whether the one before has ended or not, and goes on with no other text in its folder.
func TestTextOfTheNextNight(t *testing.T) {
	t.Parallel()
	env, text := dataEnv(t), filepath.Join(t.TempDir(), "notes.txt")
	args := with(smallRun, "--resume", "--text", text)
	writeText(t, text, 20000)
	first := object(t, env, args...)
	writeText(t, text, 30000)
	planned, second := object(t, env, with(args, "--dry-run")...), object(t, env, args...)
	if second["run"] == first["run"] || planned["run"] != second["run"] {
		t.Errorf("the first night did %v, the second %v, which was to be %v", first["run"], second["run"], planned["run"])
	}
	if again := object(t, env, args...); again["run"] != second["run"] {
		t.Errorf("the same again did %v, not %v", again["run"], second["run"])
	}
	larger := slices.Clone(args)
	larger[slices.Index(args, "1000")] = "1500"
	if more := object(t, env, larger...); more["run"] != second["run"] {
		t.Errorf("with a larger budget it did %v, not %v", more["run"], second["run"])
	}
	unfinished := first["folder"].(string)
	if err := os.Remove(filepath.Join(unfinished, "front.json")); err != nil { // as if it had been killed
		t.Fatal(err)
	}
	if again := object(t, env, args...); again["run"] != second["run"] {
		t.Errorf("after a night that was cut short it did %v, not %v", again["run"], second["run"])
	}
	for _, more := range [][]string{nil, {"--dry-run"}, {"--text", text}} {
		if r := call(t, env, with([]string{"run", "--resume", "--out", unfinished}, more...)...); r.code != exitChanged || !strings.Contains(r.err, "notes.txt has changed since") {
			t.Errorf("%v in its folder: %d %s", more, r.code, r.err)
		}
	}
}

// TestQuestionsOfTheNextNight does the same with the questions of a job.
func TestQuestionsOfTheNextNight(t *testing.T) {
	t.Parallel()
	env, task := dataEnv(t), filepath.Join(t.TempDir(), "questions.jsonl")
	question := `{"ctx": "one", "endings": ["two", "three"], "label": 0}` + "\n"
	runs := map[any]bool{}
	for night := range 3 {
		if err := os.WriteFile(task, []byte(strings.Repeat(question, 1+min(night, 1))), 0o644); err != nil {
			t.Fatal(err)
		}
		runs[object(t, env, with(smallRun, "--resume", "--task", task)...)["run"]] = true
	}
	if len(runs) != 2 {
		t.Errorf("three nights with two tasks did %v", runs)
	}
}
