package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/modeltest"
)

// TestChecked follows a user from the end of a run to its check, and to other files beside it.
func TestChecked(t *testing.T) {
	t.Parallel()
	env, dir := dataEnv(t), t.TempDir()
	write := func(path, content string) string {
		t.Helper()
		if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
		return path
	}
	shape := modeltest.Model{Layers: 2, Hidden: 32, Heads: 4, KVHeads: 2, HeadDim: 8, FFN: 64, Config: map[string]any{"max_position_embeddings": 128}}
	original, mute := modeltest.FolderOf(t, shape), modeltest.FolderOf(t, shape)
	write(filepath.Join(original, "chat_template.jinja"), `{% for m in messages %}{{ m.role }}: {{ m.content }}{% endfor %}`)
	text, run := write(filepath.Join(dir, "text"), string(modeltest.Prose(1024))), filepath.Join(dir, "run")
	has := func(r result, code int, parts ...string) {
		t.Helper()
		for _, part := range parts {
			if r.code != code || !strings.Contains(r.out+r.err, part) {
				t.Errorf("exit code %d, want %d and %q in\n%s%s", r.code, code, part, r.out, r.err)
			}
		}
	}

	args := []string{"run", original, "--text", text, "--seq-len", "64", "--bpw", "7", "--types", "q8_0,q4_0", "--budget", "256", "--out", run}
	const announced = "these times exclude the final check"
	for flag, want := range map[string]bool{"--no-check=false": true, "--no-check": false, "--quick": false} {
		r := call(t, env, append(args, "--dry-run", flag)...)
		if r.code != exitOK || strings.Contains(r.out, announced) != want {
			t.Errorf("a dry run with %s printed:\n%s%s", flag, r.out, r.err)
		}
	}
	r := call(t, env, args...)
	has(r, exitOK, announced, "\nquality ", "the original (KL ", "; it answers ", "\nstart   llama-server -m "+run, "ollama create", "lms import")
	if lines := strings.Count(r.out, "\n"); lines != 8 {
		t.Errorf("the run ends with %d lines:\n%s", lines, r.out)
	}
	has(call(t, env, append(args, "--verbose")...), exitOK, "POINT", "BASELINE")
	if page, _ := os.ReadFile(filepath.Join(run, "report.html")); !strings.Contains(string(page), `"verdict":"answers `) {
		t.Error("the report lacks the check")
	}

	prompts := write(filepath.Join(dir, "prompts"), "What is light?\n"+strings.Repeat("long ", 30))
	o := object(t, env, "check", run, "--prompts", prompts, "--max-tokens", "8", "--task", "builtin", "--evaluator", "engine")
	file := o["files"].([]any)[0].(map[string]any)
	hasKeys(t, file, "path", "passed", "verdict", "problems", "answers", "departures", "short_context", "task")
	if o["passed"] != true || file["prompts"] != 1.0 || !strings.Contains(file["notes"].([]any)[0].(string), `"line 2" is left out`) {
		t.Errorf("%v", o)
	}

	theirs := filepath.Join(dir, "theirs.gguf") // in 16 bits, and without the template
	object(t, env, "export", "--model", mute, "--text", text, "--seq-len", "64", "--out", theirs)
	has(call(t, env, "check", theirs, "--teacher", original, "--prompts", prompts), exitFailed,
		"theirs.gguf has a broken chat template", `prompt line 1: "What is light?"`, "as good as the original here")
	has(call(t, env, "report", run, theirs, "--quick"), exitOK, "SAME TOP TOKEN", "smaller) compared with theirs.gguf")
	if page, _ := os.ReadFile(filepath.Join(run, "report.html")); !strings.Contains(string(page), `"name":"theirs.gguf"`) {
		t.Error("the report lacks the other file")
	}

	whole, err := os.ReadFile(theirs)
	if err != nil {
		t.Fatal(err)
	}
	cut := write(filepath.Join(dir, "cut.gguf"), string(whole[:len(whole)/2]))
	has(call(t, env, "check", run, cut, "--prompts", prompts, "--max-tokens", "8", "--max-kl", "1e-9", "--json"), exitFailed,
		`"kind": "broken"`, "is too far from the original", "to tell worse answers from chance")
	if r := call(t, env, "report", run, theirs, cut, "--quick"); r.code != exitFailed || strings.Contains(r.err, "windows") {
		t.Errorf("a cut file is not refused at once: exit code %d, %s", r.code, r.err)
	}

	for want, args := range map[string][]string{
		"--teacher: name the original":  {"check", theirs},
		"not versions of one model":     {"check", theirs, "--teacher", "builtin"},
		"--prompts: ":                   {"check", run, "--prompts", filepath.Join(dir, "none")},
		"with --prompts":                {"check", run, prompts},
		"none.gguf":                     {"check", "none.gguf", "--teacher", original},
		"neither a run directory":       {"check", "none"},
		"their original with --teacher": {"report", theirs},
	} {
		has(call(t, env, args...), exitUsage, want)
	}
}
