package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker/score"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/space"
)

// TestSeveralSizes checks that several sizes ask for what --write does.
func TestSeveralSizes(t *testing.T) {
	env := dataEnv(t)
	sizes := object(t, env, "run", "--dry-run", "--size", "1.5MB,2MB")
	written := object(t, env, "run", "--dry-run", "--deployable", "gguf", "--write", "1.5MB,2MB")
	if fmt.Sprint(sizes["job"]) != fmt.Sprint(written["job"]) {
		t.Errorf("--size gives %v, --write %v", sizes["job"], written["job"])
	}
	if r := call(t, env, "run", "--dry-run", "--size", "1.5MB,2MB", "--target", "bpw=3"); r.code != 2 {
		t.Errorf("with a target: %d %s", r.code, r.err)
	}
}

// TestEveryNight gives one command again and again, as a script does: it begins the job, finds it
// done, and does another one when the text has changed.
func TestEveryNight(t *testing.T) {
	t.Parallel()
	env, text := dataEnv(t), filepath.Join(t.TempDir(), "notes.txt")
	write := func(n int) {
		t.Helper()
		if err := os.WriteFile(text, score.BuiltinText()[:n], 0o644); err != nil {
			t.Fatal(err)
		}
	}
	write(20000)
	args := []string{"run", "--resume", "--model", modeltest.Folder(t), "--text", text, "--size", "30kB", "--types", "q8_0,q4_0", "--quant-method", "rtn", "--max-windows", "16", "--seq-len", "64", "--budget", "1000"}
	first, again := object(t, env, args...), object(t, env, args...)
	if first["run"] != again["run"] || first["tokens"] != again["tokens"] || again["seconds"] != nil {
		t.Errorf("the second night did %v, the first %v", again, first)
	}
	write(30000)
	changed := object(t, env, append([]string{"run"}, args[2:]...)...)
	if changed["run"] == first["run"] || changed["seconds"].(float64) == 0 {
		t.Errorf("with another text %v, before %v", changed, first)
	}
	if again := object(t, env, append([]string{"run"}, args[2:]...)...); again["run"] != changed["run"] {
		t.Errorf("the same again did %v", again)
	}
	if r := call(t, env, append([]string{"run", "--out", changed["folder"].(string)}, args[2:]...)...); r.code != 0 {
		t.Errorf("in its folder: %d %s", r.code, r.err)
	}
	if r := call(t, env, append([]string{"run", "--out", first["folder"].(string)}, args[2:]...)...); r.code != 2 || !strings.Contains(r.err, "has changed") {
		t.Errorf("in the folder of the other text: %d %s", r.code, r.err)
	}
	if r := call(t, env, "jobs", "show", changed["run"].(string)); r.code != 0 || !strings.Contains(r.out, "done") {
		t.Errorf("jobs show: %d %s%s", r.code, r.out, r.err)
	}
}

// TestErrorsOfSizes checks that errors name the flag that was given, not the target that it stands
// for.
func TestErrorsOfSizes(t *testing.T) {
	env := dataEnv(t)
	for line, want := range map[string]string{
		"--size 2XB": `--size: "2XB" is not a size`, "--size 1MB,2XB": `--size: "2XB" is not a size`, "--size 100B": "--size 100B: target out of reach", "--size 1kB,2MB": "--size 1kB: target out of reach",
		"--bpw 99": "--bpw: 99 is not between", "--bpw 0.5": "--bpw 0.5: target out of reach", "--size 2MB --method nsga2": "--size: method nsga2", "--target size=2XB": `--target: target "size=2XB"`,
	} {
		if r := call(t, env, append([]string{"run", "--dry-run"}, strings.Fields(line)...)...); r.code != exitUsage || !strings.Contains(r.err, want) {
			t.Errorf("%s: %d %s", line, r.code, r.err)
		}
	}
}

// TestNamesOfFiles checks that a run never takes a file of the user's for its own.
func TestNamesOfFiles(t *testing.T) {
	env, out := dataEnv(t), t.TempDir()
	mine := filepath.Join(out, "builtin-2MB.gguf")
	if err := os.WriteFile(mine, []byte("mine"), 0o644); err != nil {
		t.Fatal(err)
	}
	if r := call(t, env, "run", "--size", "2MB", "--out", out); r.code != 2 || !strings.Contains(r.err, mine) {
		t.Errorf("%d %s", r.code, r.err)
	}
	if r := call(t, env, "rnu", "--model", "m"); r.code != 2 || !strings.Contains(r.err, "did you mean run") {
		t.Errorf("%d %s", r.code, r.err)
	}
	if r := call(t, env, "run", "--size", "1,5MB"); r.code != 2 || !strings.Contains(r.err, "point") {
		t.Errorf("%d %s", r.code, r.err)
	}
}

// TestFailedRunNamesItsFile checks that a run which fails after its first file says where that is.
func TestFailedRunNamesItsFile(t *testing.T) {
	env, out := dataEnv(t), t.TempDir()
	durable.InjectFault = func(step, path string) error {
		if step == "write" && filepath.Base(filepath.Dir(path)) == "log" {
			return fault.Job("no space left")
		}
		return nil
	}
	defer func() { durable.InjectFault = nil }()
	r := call(t, env, "run", "--size", "2MB", "--types", "q8_0,mxfp4,tq2_0", "--quant-method", "rtn", "--max-windows", "16", "--seq-len", "64", "--out", out,
		"--threads", "1", "--json")
	id, err := jobs.ReadID(out)
	require.NoError(t, err)
	require.Contains(t, r.out, fmt.Sprintf(`"run": %q`, id))
	require.Contains(t, call(t, env, "run", "--resume", "--out", out).err, "threads 1, because")
	file := filepath.Join(out, "builtin-2MB.gguf")
	if _, err := os.Stat(file); err != nil || r.code != 1 || !strings.Contains(r.err, "no space left") || !strings.Contains(r.err, "the best file of 2MB so far is "+file) {
		t.Errorf("%v, %d %s", err, r.code, r.err)
	}
	if r := call(t, env, "jobs"); !strings.Contains(r.out, catalog.StateFailed) {
		t.Errorf("jobs says\n%s", r.out)
	}
}

// TestLargestMix says so where a size has room for more than the largest mix.
func TestLargestMix(t *testing.T) {
	dir := modeltest.Folder(t)
	ck, err := model.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ck.Close() }()
	for size, want := range map[string]string{"30kB": "", "1GB": "fits", fmt.Sprint(ck.FileBytes() - 1000): "the largest configuration that --types allows takes"} {
		job := jobs.Run{Model: dir, Text: "x", Space: jobs.SpaceQuant, Deployable: jobs.DeployableGGUF, Target: "size=" + size}
		job.SetDefaults()
		searched, _, err := space.Of(ck, job)
		require.NoError(t, err)
		on := resolve.CheckSizes(job, ck, searched)
		if text := strings.Join(on.Remarks, "\n"); err != nil || (want == "") != (text == "") || !strings.Contains(text, want) || (on.Pointless != nil) != (want == "fits") {
			t.Errorf("%s: %q, %v, %v", size, text, on.Pointless, err)
		}
	}
}

// TestNothingToCompress checks that a model which fits as it is gets no run, nor a download, unless
// that is forced, and that a dry run says so first.
func TestNothingToCompress(t *testing.T) {
	h, _, env := hubEnv(t)
	h.Requests()
	for _, model := range []string{"hf:o/small", "builtin"} {
		args := []string{"run", "--model", model, "--text", builtinText(t, 20_000), "--size"}
		r := call(t, env, with(args, "900GB")...)
		if lines := strings.Split(r.err, "\n"); r.code != exitUsage || len(lines) != 3 || !strings.Contains(lines[0], "fits into 900GB uncompressed") || !strings.Contains(lines[1], "--force") {
			t.Errorf("%s: exit code %d: %s", model, r.code, r.err)
		}
		if o := object(t, env, with(args, "900GB", "--dry-run")...); o["unfit"] == nil || len(o["notes"].([]any)) != 1 {
			t.Errorf("%s: the dry run says %v", model, o)
		}
	}
	for _, more := range [][]string{{"900GB", "--force"}, {"2MB,900GB"}, {"5MB"}} { // 5MB: less than the model has
		if o := object(t, env, with([]string{"run", "--dry-run", "--model", "hf:o/small", "--size"}, more...)...); o["unfit"] != nil {
			t.Errorf("%v: %v", more, o["unfit"])
		}
	}
	if gotWeights(h) {
		t.Error("the weights were downloaded")
	}
	if r := call(t, env, "run", "--memory", "8GB"); r.code != exitUsage || !strings.Contains(r.err, "of memory with an f16 KV cache") {
		t.Errorf("--memory: exit code %d: %s", r.code, r.err)
	}
}

// TestSizeOfPreset checks that the name of a preset stands for the size of its file, which the
// builtin model's own presets have too.
func TestSizeOfPreset(t *testing.T) {
	r := call(t, dataEnv(t), "run", "--dry-run", "--size", "q4_k_m")
	if r.code != exitOK || !strings.Contains(r.err, "2.22MB, the size of this model with the Q4_K_M preset") || !strings.Contains(r.out, "size=2.21MB") {
		t.Errorf("%d: %s%s", r.code, r.out, r.err)
	}
	if r := call(t, dataEnv(t), "run", "--size", "4.5", "GB"); r.code != 2 || !strings.Contains(r.err, "4.5GB") {
		t.Errorf("%d: %s", r.code, r.err)
	}
}
