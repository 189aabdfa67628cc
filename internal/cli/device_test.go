package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/internal/modeltest"
)

// TestSpeed runs a job for a device on which the best types are slow.
func TestSpeed(t *testing.T) {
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
	if r := call(t, env, append(job, "--speed", "150", "--out", filepath.Join(dir, "run"), "--resume")...); r.code != exitOK || !strings.Contains(r.out, " t/s by the forecast\n") {
		t.Errorf("the same job again: exit code %d, %s%s", r.code, r.out, r.err)
	}
	for want, args := range map[string][]string{
		"the fastest mix makes 349.3 tokens a second on this device; it has 4.50 bits a weight, most of them q4_0": append(job, "--speed", "400"),
		"--speed is for GGUF files":   {"run", "--space", "sparsity", "--speed", "5"},
		"--speed needs --method":      {"run", "--method", "nsga2", "--speed", "5"},
		"bench --types --json prints": {"run", "--device", text},
	} {
		if r := call(t, env, args...); r.code != exitUsage || !strings.Contains(r.err, want) {
			t.Errorf("%v: exit code %d, %s", args, r.code, r.err)
		}
	}
	if r := call(t, env, "run", "--speed", "5", "--llama", dir); r.code != exitFailed || !strings.Contains(r.err, "--device FILE") {
		t.Errorf("without llama.cpp: exit code %d, %s", r.code, r.err)
	}
}
