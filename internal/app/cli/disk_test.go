package cli

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/app/catalog"
)

// tinyFile is a run that writes a file in a second or two.
var tinyFile = []string{"run", "--size", "2MB", "--types", "q8_0,mxfp4,tq2_0", "--max-windows", "8", "--seq-len", "64", "--quant-method", "rtn"}

// TestRemovedRunAgain checks that jobs rm leaves the model and its card alone, and that then the
// same job takes their place, but no other.
func TestRemovedRunAgain(t *testing.T) {
	t.Parallel()
	env := dataEnv(t)
	out := filepath.Join(t.TempDir(), "out")
	command := with(tinyRun(t), "30kB", "--out", out)
	done := object(t, env, command...)
	id, file := done["run"].(string), done["file"].(string)
	remove := func() {
		t.Helper()
		if r := call(t, env, "jobs", "rm", id); r.code != 0 {
			t.Fatalf("jobs rm: %s", r.err)
		}
		left, err := filepath.Glob(filepath.Join(out, "*"))
		if want := []string{file, file + ".md"}; err != nil || !slices.Equal(left, want) {
			t.Errorf("left: %v, want %v, %v", left, want, err)
		}
	}
	remove()
	if r := call(t, env, append(command, "--seed", "3")...); r.code != exitUsage || !strings.Contains(r.err, file) {
		t.Errorf("another job: exit code %d: %s", r.code, r.err)
	}
	if err := os.WriteFile(file, []byte("old"), 0o644); err != nil {
		t.Fatal(err)
	}
	if again := object(t, env, append(command, "--quick")...); again["file"] != file {
		t.Errorf("again: %v", again)
	}
	if info, err := os.Stat(file); err != nil || info.Size() < 15e3 {
		t.Errorf("the file was not replaced: %v, %v", info, err)
	}
	remove()
	if err := os.Remove(file + ".md"); err != nil {
		t.Fatal(err)
	}
	if r := call(t, env, command...); r.code != exitUsage || !strings.Contains(r.err, file) {
		t.Errorf("a file without a card: exit code %d: %s", r.code, r.err)
	}
}

// TestDiskIsFreed lists and removes what a run leaves: never the bank of an unfinished run, nor the
// model and the user's notes in the folder of a finished one.
func TestDiskIsFreed(t *testing.T) {
	env := dataEnv(t)
	quick := object(t, env, with(tinyFile, "--quick")...)
	if answers, _ := quick["answers"].([]any); len(answers) != 1 || answers[0].(map[string]any)["file"] != quick["file"] {
		t.Errorf("the answers of a quick run: %v", quick["answers"])
	}
	id, folder, file := quick["run"].(string), quick["folder"].(string), quick["file"].(string)
	if r := call(t, env, "jobs"); !strings.Contains(r.out, catalog.StateQuick) || strings.Contains(r.err, "resume") {
		t.Errorf("jobs after --quick: %s%s", r.err, r.out)
	}
	if catalog.BegunQuick(folder) {
		t.Error("a quick run that is done would not go on")
	}
	if err := os.Remove(filepath.Join(folder, "front.json")); err != nil { // as if it had been killed
		t.Fatal(err)
	}
	if r := call(t, env, "jobs", "resume", id); r.code != 0 || !strings.Contains(r.out, "tries to improve it") {
		t.Errorf("a quick run that was killed: exit code %d: %s%s", r.code, r.err, r.out)
	}
	if r := call(t, env, "bank", "ls"); r.code != 0 || strings.Contains(r.out, "1 unfinished") {
		t.Errorf("bank ls after --quick: %s%s", r.err, r.out)
	}
	for _, command := range []string{"stop", "cancel"} {
		if r := call(t, env, "jobs", command, id); r.code != exitFailed || !strings.Contains(r.err, "is done") {
			t.Errorf("jobs %s of a job that is done: %d %s%s", command, r.code, r.err, r.out)
		}
	}
	if err := catalog.MarkStopped(folder, catalog.StateKilled); err != nil { // as if it had gone on
		t.Fatal(err)
	}
	r := call(t, env, "bank", "ls")
	if r.code != 0 || !strings.Contains(r.out, "builtin") || !strings.Contains(r.out, "1 unfinished") {
		t.Fatalf("bank ls: %s%s", r.err, r.out)
	}
	banks, err := filepath.Glob(filepath.Join(env["PARETOPRESS_DATA"], "banks", "*", "manifest.json"))
	if err != nil || len(banks) != 1 {
		t.Fatalf("banks %v, %v", banks, err)
	}
	name := filepath.Base(filepath.Dir(banks[0]))
	if r := call(t, env, "bank", "rm", name); r.code != 2 || !strings.Contains(r.err, id) {
		t.Errorf("a bank that is needed: %d %s", r.code, r.err)
	}
	t.Chdir(filepath.Dir(env["PARETOPRESS_DATA"])) // a relative path names the same banks
	relative := filepath.Base(env["PARETOPRESS_DATA"])
	if r := call(t, env, "bank", "rm", "--unused", "--data", relative); r.code != 0 || strings.Contains(r.out, "1 banks removed") {
		t.Errorf("bank rm --unused --data %s: %d %s%s", relative, r.code, r.err, r.out)
	}
	note, deep := filepath.Join(folder, "notes.txt"), filepath.Join(folder, "tokens", "mine.txt")
	for _, path := range []string{note, deep} {
		if err := os.WriteFile(path, []byte("mine"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if r := call(t, env, "jobs", "rm", id); r.code != 0 || !strings.Contains(r.out, "remain in "+folder) {
		t.Errorf("jobs rm: %s%s", r.err, r.out)
	}
	for _, path := range []string{file, note, deep} {
		if _, err := os.Stat(path); err != nil {
			t.Error(err)
		}
	}
	if left, err := os.ReadDir(folder); err != nil || len(left) != 4 { // with the card and tokens; tq2_0 gets no Modelfile
		t.Errorf("left: %v, %v", left, err)
	}
	if r := call(t, env, "jobs", "list"); strings.Contains(r.out, id) {
		t.Errorf("jobs list has it still: %s", r.out)
	}
	if r := call(t, env, "bank", "rm", "--unused"); r.code != 0 || !strings.Contains(r.out, "1 banks removed") {
		t.Errorf("bank rm: %s%s", r.err, r.out)
	}
}
