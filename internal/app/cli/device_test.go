package cli

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker/evaluator/llama"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/internal/device"
	"github.com/paretopress/paretopress/internal/filecheck"
	"github.com/paretopress/paretopress/internal/llama/llamatest"
	"github.com/paretopress/paretopress/internal/modeltest"
)

// TestSpeed runs a job for a device on which the best types are slow.
func TestSpeed(t *testing.T) {
	modeltest.Slow(t)
	t.Parallel()
	env, dir := dataEnv(t), t.TempDir()
	phone, text := filepath.Join(dir, "phone.json"), filepath.Join(dir, "text")
	for path, data := range map[string]string{text: string(modeltest.Prose(1024)), phone: `{"version": 1, "device": "a phone", "block_ns": {"decode": 1e5, "prefill": 1},
		"types_ps": {"f16": {"decode": 9e5, "prefill": 1}, "q8_0": {"decode": 4e5, "prefill": 1}, "q5_0": {"decode": 8e5, "prefill": 1}, "q4_0": {"decode": 1e5, "prefill": 1}}}`} {
		if err := os.WriteFile(path, []byte(data), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	job := []string{"run", modeltest.Folder(t), "--text", text, "--bpw", "7", "--types", "q8_0,q5_0,q4_0", "--budget", "2048", "--device", phone}
	// The model has 26,624 weights and 2 blocks: 349 tokens a second in q4_0, 92 in q8_0.
	run := func(more ...string) (speed, kl float64) {
		t.Helper()
		f, err := front.Read(object(t, env, append(job, more...)...)["folder"].(string))
		if err != nil {
			t.Fatal(err)
		}
		m, err := f.Lookup(f.Files[0].ID)
		if err != nil {
			t.Fatal(err)
		}
		return 1e9 / float64(m.Decode), m.HeldOut.KL.Value
	}
	slow, near := run()
	fast, far := run("--speed", "150", "--out", filepath.Join(dir, "run"))
	if slow >= 150 || fast < 150 || fast > 200 || far <= near {
		t.Errorf("%.0f tokens/s at KL %v, with --speed 150 %.0f at %v", slow, near, fast, far)
	}
	if r := call(t, env, append(job, "--speed", "150", "--out", filepath.Join(dir, "run"), "--resume")...); r.code != exitOK ||
		!strings.Contains(r.out, " t/s estimated (the original 41.4") || !strings.Contains(r.out, "cost    without --speed") {
		t.Errorf("the same job again: exit code %d, %s%s", r.code, r.out, r.err)
	}
	for want, args := range map[string][]string{
		"the fastest configuration generates 349.3 tokens per second on this device, regardless of quality; it has 4.50 bits per weight, mostly in q4_0": append(job, "--speed", "400"),
		"--speed needs GGUF output":         {"run", "--space", "sparsity", "--speed", "5"},
		"--speed needs --method":            {"run", "--method", "nsga2", "--speed", "5"},
		"is neither a file nor one of here": {"run", "--device", "phone"},
		"any is not a real device":          {"run", "--device", "any", "--speed", "5"},
		"want a number of cores":            {"run", "--device", "avx2:x"},
		"bench --types --json prints":       {"run", "--device", text},
	} {
		if r := call(t, env, args...); r.code != exitUsage || !strings.Contains(r.err, want) {
			t.Errorf("%v: exit code %d, %s", args, r.code, r.err)
		}
	}
	if r := call(t, env, "run", "--speed", "5", "--llama", dir); r.code != exitFailed || !strings.Contains(r.err, "--device FILE") {
		t.Errorf("without llama.cpp: exit code %d, %s", r.code, r.err)
	}
}

// TestSpeedOfCache: with --memory a cache that is slow on the device is not taken, and a file that
// is larger than the card is started with the line that splits it.
func TestSpeedOfCache(t *testing.T) {
	modeltest.Slow(t)
	t.Parallel()
	env, text := dataEnv(t), filepath.Join(t.TempDir(), "text")
	require.NoError(t, os.WriteFile(text, modeltest.Prose(1024), 0o644))
	run := func(device string, more ...string) result {
		return call(t, env, append([]string{"run", "--text", text, "--max-windows", "8", "--seq-len", "64", "--types", "q8_0,q4_0", "--quant-method", "rtn", "--quick", "--device", device}, more...)...)
	}
	const types = "block=0/0,f16=9/1,q4_0=1/1,q8_0=2/1"
	memory := []string{"--memory", "4.7MB", "--context", "512", "--speed", "1000"}
	r := run(types+",cache:f16=1,cache:q8_0=1,cache:q4_0=1", memory...)
	require.Contains(t, r.out, "-ctk q8_0", r.err)
	r = run(types+",cache:f16=1,cache:q8_0=9e5,cache:q4_0=9e5", memory...)
	require.Contains(t, r.out, "when half of the context is full", r.err)
	require.NotContains(t, r.out, "-ctk")
	r = run(types+",cache:f16=9e5", memory...)
	require.Contains(t, r.err, "a shorter --context is faster")
	require.Regexp(t, `run \S+: --speed .* a shorter --context is faster\n$`, run(types+",cache:f16=9e5", memory...).err) // without advice to resume
	require.Contains(t, call(t, env, "jobs").out, "a shorter --context is faster")
	r = run(types, "--size", "10MB", "--speed", "2e5") // the original fits, and is too slow
	require.Contains(t, r.out, "\nmore ", r.err)
	r = run(types+",card=1075000000,cpu:block=0/0,cpu:f16=90/1", "--size", "3MB")
	require.Regexp(t, `llama-server -m \S+ -ngl \d\n`, r.out, r.err)
}

// TestBeforeDefaultDevice: the command that began a run before ties went to the faster mix finds
// it.
func TestBeforeDefaultDevice(t *testing.T) {
	t.Parallel()
	env, out := dataEnv(t), t.TempDir()
	job := func(more ...string) map[string]any {
		return object(t, env, append([]string{"run", "--size", "2MB", "--dry-run", "--out", out}, more...)...)["job"].(map[string]any)
	}
	now := job()
	require.Equal(t, "any", now["device"])
	for _, key := range []string{"device", "fold", "refine"} {
		delete(now, key)
	}
	old, err := json.Marshal(now)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(out, "job.yaml"), old, 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(out, "id"), []byte("old\n"), 0o644))
	require.NotContains(t, job(), "device")
}

// TestMeasuredSpeed: the speed that llama.cpp shows at the end of a run stays in its result, its
// report and its card.
func TestMeasuredSpeed(t *testing.T) {
	oneThread(t)
	env, out := dataEnv(t), filepath.Join(t.TempDir(), "run")
	job := []string{"run", modeltest.Folder(t), "--text", builtinText(t, 4000), "--max-windows", "8", "--seq-len", "64", "--types", "q8_0,q4_0", "--quant-method", "rtn", "--bpw", "6", "--budget", "64", "--out", out}
	r := call(t, env, append(job, "--llama", llamatest.Libraries(t))...)
	said := regexp.MustCompile(`\nspeed   (\S+) t/s measured on (.* with 1 thread)`).FindStringSubmatch(r.out)
	require.NotNil(t, said, r.out+r.err)
	answer := object(t, env, job...)["answers"].([]any)[0].(map[string]any) // done before, and without llama.cpp
	measured := answer["measured"].(map[string]any)
	require.Equal(t, said[2], measured["device"])
	card, err := os.ReadFile(answer["file"].(string) + ".md")
	require.NoError(t, err)
	require.Contains(t, string(card), "Measured speed: "+said[1]+" tokens per second in llama.cpp on ")
	page, err := os.ReadFile(filepath.Join(out, "report.html"))
	require.NoError(t, err)
	require.Contains(t, string(page), fmt.Sprint(`"timing":{"tokens_per_s":`, measured["tokens_per_s"]))
}

// TestTimesOfThisMachine: a run for this machine is found by its command after the times have
// changed, and its file is timed whichever command ends it.
func TestTimesOfThisMachine(t *testing.T) {
	oneThread(t)
	env, out, libraries := dataEnv(t), filepath.Join(t.TempDir(), "run"), llamatest.Libraries(t)
	watch, err := llama.NewStopwatch(t.Context(), llama.Options{Folder: libraries}, 1)
	require.NoError(t, err)
	here := watch.Table(filecheck.UsualModel)
	watch.Close()
	here.Types = map[string]device.Rate{"f16": {Decode: 9, Prefill: 1}, "q8_0": {Decode: 2, Prefill: 1}, "q4_0": {Decode: 1, Prefill: 1}}
	job := []string{"run", modeltest.Folder(t), "--text", builtinText(t, 4000), "--max-windows", "8", "--seq-len", "64", "--types", "q8_0,q4_0", "--quant-method", "rtn", "--bpw", "6",
		"--quick", "--speed", "1", "--out", out, "--llama", libraries}
	r := call(t, env, append(job, "--device", here.Line())...)
	require.Contains(t, r.out, " t/s measured on ", r.err)
	r = call(t, env, job...)
	require.Equal(t, exitOK, r.code, r.err)
	require.NoDirExists(t, filepath.Join(env["PARETOPRESS_DATA"], "devices"))
	here.Device = "a phone"
	job[slices.Index(job, out)] += "-phone"
	r = call(t, env, append(job, "--device", here.Line())...)
	require.Regexp(t, `speed   \S+ t/s estimated`, r.out, r.err)
}
