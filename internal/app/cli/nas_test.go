package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
)

// TestNAS makes all steps on a tiny model, with a small budget, and gives the command again. By its
// speed command no subnetwork is faster than another, as it can seem on a busy machine.
func TestNAS(t *testing.T) {
	modeltest.Slow(t)
	t.Parallel()
	if _, err := os.Stat("/bin/sh"); err != nil {
		t.Skip("a shell is needed: ", err)
	}
	speed := filepath.Join(t.TempDir(), "speed")
	require.NoError(t, os.WriteFile(speed, []byte("echo 1000 100\n"), 0o644))
	env := dataEnv(t)
	tiny := modeltest.FolderOf(t, modeltest.Model{Layers: 3, Hidden: 64, Heads: 4, KVHeads: 2, HeadDim: 16, FFN: 128})
	text, out := builtinText(t, 4000), filepath.Join(t.TempDir(), "subnets")
	task := filepath.Join(t.TempDir(), "task.jsonl")
	require.NoError(t, os.WriteFile(task, []byte(`{"ctx": "It is", "endings": ["so", "not"], "label": 0}`+"\n"), 0o644))
	args := []string{"nas", "--task", task, "--model", tiny, "--out", out, "--text", text, "--seq-len", "64", "--max-windows", "16", "--steps", "1", "--budget", "2000", "--widths", "64", "--groups", "1", "--objectives", "decode,kl", "--speed-command", "/bin/sh " + speed}
	o := object(t, env, args...)
	hasKeys(t, o, "run", "tokens", "seconds", "task")
	hasKeys(t, o["task"].(map[string]any), "original", "subnet", "rounded")
	if o["folder"] != out || o["front"] != filepath.Join(out, "quantized", "front.json") || o["subnetworks"] != filepath.Join(out, "search", "front.json") {
		t.Errorf("result %v", o)
	}
	r := call(t, env, args...)
	for _, want := range []string{"subnet  ", "rounded ", "task    accuracy ", filepath.Join(out, "search", "report.html"), "export " + out + "/quantized best"} {
		if r.code != 0 || !strings.Contains(r.err, "already finished") || !strings.Contains(r.out, want) {
			t.Errorf("again: code %d, no %q in %s%s", r.code, want, r.err, r.out)
		}
	}
	if originals := regexp.MustCompile(`the original's \S+`).FindAllString(r.out, -1); len(originals) != 2 || originals[0] != originals[1] {
		t.Errorf("both models must be compared with one original: %s", r.out)
	}
	table := call(t, env, "front", filepath.Join(out, "search")).out
	for _, want := range []string{"-healed", "DECODE", " t/s ", "trained model, in 16 bits"} {
		require.Contains(t, table, want)
	}
	table = call(t, env, "front", filepath.Join(out, "quantized")).out
	require.Contains(t, table, "% of the subnetwork in 16 bits")
	require.NotRegexp(t, `original,? in 16 bits|original model`, table)
	page, err := os.ReadFile(filepath.Join(out, "quantized", "report.html"))
	require.NoError(t, err)
	require.Contains(t, string(page), `"dense_name":"subnetwork"`)
	last, whole := call(t, env, "front", filepath.Join(out, "quantized"), "--json"), call(t, env, "front", out, "--json")
	if whole.code != 0 || !strings.Contains(whole.err, ", step quantized") || whole.out != last.out {
		t.Errorf("the front of the whole search: code %d, %s%s", whole.code, whole.err, whole.out)
	}
	o = object(t, env, "eval", "--model", filepath.Join(out, "tuned"), "--teacher", filepath.Join(out, "sorted"), "--text", text, "--seq-len", "64", "--max-seqs", "8")
	if kl := o["kl"].(float64); kl <= 0 || kl > 0.1 {
		t.Errorf("the trained model has a divergence of %v from the original", kl)
	}
	model, subnet := object(t, env, "model", "info", filepath.Join(out, "sorted")), object(t, env, "model", "info", filepath.Join(out, "subnet.gguf"))
	if share := subnet["parameters"].(float64) / model["parameters"].(float64); share < 0.5 || share > 0.7 {
		t.Errorf("the subnetwork that was quantized has %v of the parameters", share)
	}
	if r := call(t, env, "jobs", "list"); r.code != 0 || !strings.Contains(r.out, filepath.Base(tiny)+"-nas-") || !strings.Contains(r.out, "done") {
		t.Errorf("jobs list: %s%s", r.err, r.out)
	}

	// A step is repeated when its result is gone.
	if err := os.RemoveAll(filepath.Join(out, "quantized")); err != nil {
		t.Fatal(err)
	}
	if r := call(t, env, args...); r.code != 2 || !strings.Contains(r.err, "--resume") {
		t.Errorf("unfinished: code %d, %s", r.code, r.err)
	}
	r = call(t, env, "nas", "--resume", "--out", out)
	if r.code != 0 || strings.Contains(r.err, "6/7") || !strings.Contains(r.err, "7/7 quantized") {
		t.Errorf("resumed: code %d, %s", r.code, r.err)
	}
	require.Empty(t, leftByRemoval(t, env, out))
}

// A search whose first run has not begun has nothing to show.
func TestNASWithoutResults(t *testing.T) {
	t.Parallel()
	job := jobs.Subnets{Name: "new", Size: "1MB"}
	job.SetDefaults()
	folder := t.TempDir()
	if err := job.Write(folder); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{"front", folder}, {"report", folder}, {"eval", folder, "best"}, {"export", folder, "best", "--out", "x.gguf"}} {
		if r := call(t, dataEnv(t), args...); r.code != 2 || !strings.Contains(r.err, "has results yet") {
			t.Errorf("%v: code %d, %s", args, r.code, r.err)
		}
	}
}

func TestNASRefuses(t *testing.T) {
	t.Parallel()
	env := dataEnv(t)
	for want, bad := range map[string][]string{
		"want distinct positi": {"--widths", "0"},
		`"large"`:              {"--size", "large"},
		"smallest subnetwork":  {"--size", "1MB"},
		"error needs --task":   {"--objectives", "bytes,error"},
		"absent.jsonl":         {"--task", "absent.jsonl"},
		`"guess"`:              {"--method", "guess"},
		"--smallest":           {"--smallest", "2"},
		"neither a search dir": {"--resume", "--out", t.TempDir()},
	} {
		if r := call(t, env, append([]string{"nas"}, bad...)...); r.code != 2 || !strings.Contains(r.err, want) {
			t.Errorf("%v: code %d, %s", bad, r.code, r.err)
		}
	}
}

// TestNASDryRun checks that a dry run says what each step takes, and makes no folder.
func TestNASDryRun(t *testing.T) {
	t.Parallel()
	env := dataEnv(t)
	args := []string{"nas", "--dry-run", "--seq-len", "64", "--max-windows", "16", "--steps", "3", "--budget", "1000"}
	o := object(t, env, args...)
	hasKeys(t, o, "run", "folder", "job", "steps")
	steps := o["steps"].([]any)
	if first, tune := steps[1].(map[string]any), steps[2].(map[string]any); len(steps) != 7 || first["search_tokens"] != 1000.0 || tune["trained_tokens"] != 3.0*4096 || !(tune["takes"].(float64) > 0) {
		t.Errorf("%v", steps)
	}
	r := call(t, env, args...)
	for _, want := range []string{"# search builtin-nas-", "\nsteps: 3\n", "# first       search over", "1000 tokens to evaluate candidates", "# takes "} {
		if r.code != 0 || !strings.Contains(r.out, want) {
			t.Errorf("%q is not in %s%s", want, r.out, r.err)
		}
	}
	if _, err := os.Stat(filepath.Join(env["PARETOPRESS_DATA"], "runs")); err == nil {
		t.Error("a dry run left something behind")
	}
}

func TestNASExamplesRefusals(t *testing.T) {
	env := dataEnv(t)
	for args, want := range map[string]string{
		"--time 1h":                                "--time: this setting needs --examples",
		"--examples=":                              "--examples: the value is empty",
		"--examples missing.csv":                   "missing.csv",
		"--examples builtin --steps 3":             "--steps: this setting does not apply",
		"--examples builtin --search linas":        "importance",
		"--examples builtin --time 1h --work 3":    "give only one",
		"--examples builtin --fitness-command ./s": "{answers}",
		"--examples builtin --teacher builtin":     "nothing to do",
		"--examples builtin --out small.gguf":      "give a directory",
		"--examples builtin --time 1s":             "--time: 1s is too short",
	} {
		r := call(t, env, strings.Fields("nas --dry-run "+args)...)
		require.Equal(t, 2, r.code, args)
		require.Contains(t, r.err, want, args)
		require.Equal(t, 1, strings.Count(r.err, "\n"), r.err)
	}
}

func TestNASHelpIsShort(t *testing.T) {
	help := call(t, dataEnv(t), "nas", "--help").out
	flags := regexp.MustCompile(`--[a-z][a-z-]*`).FindAllString(help, -1)
	slices.Sort(flags)
	require.LessOrEqual(t, len(slices.Compact(flags)), 15, help)
}
