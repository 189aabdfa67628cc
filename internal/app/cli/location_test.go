package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
)

// smallRun is the quickest run there is.
var smallRun = []string{"run", "--space", "drop", "--method", "random", "--seq-len", "32", "--max-windows", "8", "--budget", "1000"}

// TestJobInTwoPlaces gives the same job with and without --out, in both orders.
func TestJobInTwoPlaces(t *testing.T) {
	modeltest.Slow(t)
	t.Parallel()
	env, dir := dataEnv(t), t.TempDir()
	in := func(out string) []string { return append(smallRun[:len(smallRun):len(smallRun)], "--out", out) }
	folderOf := func(args ...string) string {
		t.Helper()
		folder := object(t, env, args...)["folder"].(string)
		if _, err := os.Stat(filepath.Join(folder, "front.json")); err != nil {
			t.Error(err)
		}
		return folder
	}
	own, sizes := folderOf(smallRun...), filepath.Join(dir, "sizes")
	if filepath.Dir(own) != filepath.Join(env["PARETOPRESS_DATA"], "runs") {
		t.Errorf("the run is in %s", own)
	}
	// What an earlier version left behind when it refused this.
	job, err := jobs.ReadRun(own)
	if err == nil {
		err = job.Write(sizes)
	}
	if err == nil {
		err = jobs.WriteID(sizes, filepath.Base(own))
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, out := range []string{sizes, filepath.Join(dir, "new") + "/", t.TempDir()} {
		for range 2 {
			if got := folderOf(in(out)...); got != filepath.Clean(out) {
				t.Errorf("--out %s: it is in %s", out, got)
			}
		}
	}
	if got := folderOf(smallRun...); got != own {
		t.Errorf("again: it is in %s, was in %s", got, own)
	}
	// The copy goes on by itself.
	o := object(t, env, "run", "--resume", "--out", sizes, "--budget", "1500")
	if o["folder"] != sizes || o["run"] == filepath.Base(own) {
		t.Errorf("%v", o)
	}
	if found, err := (&catalog.Catalog{Data: env["PARETOPRESS_DATA"]}).FindRun(o["run"].(string)); found != sizes {
		t.Errorf("%v is found in %q, %v", o["run"], found, err)
	}

	env = dataEnv(t)
	first := filepath.Join(dir, "first")
	for _, args := range [][]string{in(first), smallRun, append(smallRun[:len(smallRun):len(smallRun)], "--resume")} {
		if got := folderOf(args...); got != first {
			t.Errorf("%v: it is in %s", args, got)
		}
	}
	if err := os.RemoveAll(first); err != nil {
		t.Fatal(err)
	}
	if got := folderOf(smallRun...); filepath.Dir(got) != filepath.Join(env["PARETOPRESS_DATA"], "runs") {
		t.Errorf("after its folder was removed it is in %s", got)
	}
}

// TestUnfinishedElsewhere checks that a job that was begun is not begun a second time, and that the
// folder that was asked for is not made.
func TestUnfinishedElsewhere(t *testing.T) {
	t.Parallel()
	env, out := dataEnv(t), filepath.Join(t.TempDir(), "out")
	o := object(t, env, append(smallRun[:len(smallRun):len(smallRun)], "--dry-run")...)
	folder := o["folder"].(string)
	file := filepath.Join(t.TempDir(), "job.yaml")
	if r := call(t, env, append(smallRun[:len(smallRun):len(smallRun)], "--dry-run")...); os.WriteFile(file, []byte(r.out), 0o644) != nil {
		t.Fatal(r)
	}
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	job, err := jobs.Decode[jobs.Run](data)
	if err == nil {
		err = job.Write(folder)
	}
	if err == nil {
		err = jobs.WriteID(folder, filepath.Base(folder))
	}
	if err != nil {
		t.Fatal(err)
	}
	r := call(t, env, append(smallRun[:len(smallRun):len(smallRun)], "--out", out)...)
	if r.code != 2 || !strings.Contains(r.err, "--resume --out "+folder) {
		t.Errorf("%+v", r)
	}
	if _, err := os.Stat(out); err == nil {
		t.Error("a folder is left behind")
	}
}

// TestOutOfTheUser checks that no job is begun among files that it would write over, nor in the
// folder of its model, and that others are no obstacle.
func TestOutOfTheUser(t *testing.T) {
	t.Parallel()
	env, dir, text := dataEnv(t), t.TempDir(), builtinText(t, 3000)
	source := filepath.Join(dir, "models", "m")
	if r := call(t, env, "export", "--model", modeltest.Folder(t), "--text", text, "--format", "hf", "--out", source+"/", "--seq-len", "32", "--max-seqs", "1"); r.code != 0 {
		t.Fatal(r)
	}
	write := func(name string) string {
		path := filepath.Join(dir, filepath.FromSlash(name))
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte("mine"), 0o644); err != nil {
			t.Fatal(err)
		}
		return path
	}
	small := []string{"--seq-len", "32", "--max-windows", "8", "--dry-run", "--model", source, "--text", text}
	for command, name := range map[string]string{"run": "report.html", "finetune": "checkpoint", "nas": "search/notes"} {
		args := append([]string{command}, small...)
		write(command + "/" + name)
		write(command + "-free/notes")
		for out, ok := range map[string]bool{command: false, command + "-free": true, command + "-free/notes": false, "models/m": false, "models": false, "models/m/new": true} {
			r := call(t, env, append(args, "--out", filepath.Join(dir, out))...)
			if ok && r.code != 0 || !ok && (r.code != 2 || !strings.Contains(r.err, "--out")) {
				t.Errorf("%s --out %s: %+v", command, out, r)
			}
		}
	}
	// The text of the builtin model is written to the folder.
	write("texts/text.txt")
	if r := call(t, env, "nas", "--dry-run", "--out", filepath.Join(dir, "texts")); r.code != 2 || !strings.Contains(r.err, "text.txt") {
		t.Errorf("%+v", r)
	}
}

// TestMovedFolder names a job by the folder that it was moved to, where its id leads from then on.
func TestMovedFolder(t *testing.T) {
	t.Parallel()
	env, dir := dataEnv(t), t.TempDir()
	was, now := filepath.Join(dir, "was"), filepath.Join(dir, "now")
	quick := object(t, env, with(tinyQuick(t), "30kB", "--out", was)...)
	if err := os.Rename(was, now); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{now, quick["run"].(string)} {
		if r := call(t, env, "jobs", "show", name); r.code != 0 || !strings.Contains(r.out, "folder  "+now) {
			t.Errorf("jobs show %s: exit code %d: %s%s", name, r.code, r.out, r.err)
		}
	}
}
