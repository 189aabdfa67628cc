package cli

import (
	"errors"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/paretopress/paretopress/internal/app/resolve"
)

// TestModelMemory checks the memory of the builtin model, which has 6 layers with 2 heads of 32
// numbers for keys and values.
func TestModelMemory(t *testing.T) {
	at := func(context, keys, values string) map[string]any {
		o := object(t, dataEnv(t), "model", "info", "builtin", "--context", context, "--cache-keys", keys, "--cache-values", values)
		return o["memory"].(map[string]any)
	}
	m := at("256", "f16", "f16")
	if got := m["cache_bytes"].(float64); got != 2*2*6*64*256 {
		t.Errorf("a cache of %v bytes", got)
	}
	if sum := m["weights_bytes"].(float64) + m["cache_bytes"].(float64) + m["compute_bytes"].(float64); m["total_bytes"].(float64) != sum {
		t.Errorf("%v together, want %v", m["total_bytes"], sum)
	}
	if got, want := at("256", "q8_0", "q5_1")["cache_bytes"].(float64), 6*64*256*(8.5+6)/8; got != want {
		t.Errorf("in blocks a cache of %v bytes, want %v", got, want)
	}
	r := call(t, dataEnv(t), "model", "info", "builtin", "--context", "256", "--cache-keys", "q8_0")
	if want := "llama-server -m FILE -c 256 -fa on -ctk q8_0 -ctv f16\n"; !strings.HasSuffix(r.out, want) {
		t.Errorf("%q does not end with %q", r.out, want)
	}
}

// TestModelMemoryRefused checks what is said of contexts and types that cannot be.
func TestModelMemoryRefused(t *testing.T) {
	for want, args := range map[string][]string{
		`--context: "8GB" is not a context`:                       {"--context", "8GB"},
		"--context: 1048576 tokens are more than the":             {"--context", "1024k"},
		`--cache-keys: llama.cpp has no KV cache of type "q6_K"`:  {"--context", "256", "--cache-keys", "q6_K"},
		`--cache-values: llama.cpp has no KV cache of type "fp8"`: {"--context", "256", "--cache-values", "fp8"},
		"--context: a context length is required":                 {"--cache-keys", "q8_0"},
		"--measure: llama.cpp can only load GGUF files":           {"--context", "256", "--measure"},
	} {
		r := call(t, dataEnv(t), append([]string{"model", "info", "builtin"}, args...)...)
		if r.code == 0 || !strings.Contains(r.err, want) || strings.Count(strings.TrimSpace(r.err), "\n") > 0 {
			t.Errorf("%v: exit code %d, %q, want %q", args, r.code, r.err, want)
		}
	}
}

// TestEvalCache checks that smaller caches cost more, with a file of levels too, and that one which
// does not round costs nothing.
func TestEvalCache(t *testing.T) {
	config := filepath.Join(t.TempDir(), "levels")
	if err := os.WriteFile(config, []byte("model.layers.0.mlp.up_proj: rtn-3b-g64\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	kl := func(args ...string) float64 {
		return object(t, dataEnv(t), append([]string{"eval", "--max-seqs", "1", "--seq-len", "128"}, args...)...)["kl"].(float64)
	}
	none, eight, four := kl("--cache-keys", "f32", "--cache-values", "f32"), kl("--cache-keys", "q8_0"), kl("--cache-keys", "q4_0", "--cache-values", "q4_0")
	if none != 0 || eight <= 0 || four < 10*eight {
		t.Errorf("KL %v, in 8 bits %v, in 4 bits %v", none, eight, four)
	}
	if fp8, floats, sorted := kl("--cache-keys", "fp8"), kl("--cache-keys", "bfp4"), kl("--cache-values", "sorted-bfp4"); fp8 <= eight || floats < fp8 || sorted <= 0 {
		t.Errorf("KL %v with keys in FP8, %v in block floating point, and %v with sorted values", fp8, floats, sorted)
	}
	if levels, both := kl("--config", config), kl("--config", config, "--cache-keys", "q4_0", "--cache-values", "q4_0"); both < levels+four/2 {
		t.Errorf("KL %v with levels and cache, %v with the levels alone, %v with the cache", both, levels, four)
	}
}

// TestMemoryWithoutUnit checks what is said of a memory that is empty or has no unit.
func TestMemoryWithoutUnit(t *testing.T) {
	for memory, want := range map[string]string{"": "--memory: the value is empty", "300": "300MB", "0": "--memory"} {
		if r := call(t, dataEnv(t), "run", "--dry-run", "--memory", memory); r.code != 2 || !strings.Contains(r.err, want) {
			t.Errorf("--memory %q: code %d, %s, want %q", memory, r.code, r.err, want)
		}
	}
}

// TestMaxMemory checks that Go keeps to the memory that a command is given, unless GOMEMLIMIT says
// otherwise, and that a quarter of it is for caches.
func TestMaxMemory(t *testing.T) {
	before := debug.SetMemoryLimit(-1)
	t.Cleanup(func() { debug.SetMemoryLimit(before) })
	env := func(name string) string {
		if name == "GOMEMLIMIT" {
			return "1GiB"
		}
		return ""
	}
	for _, c := range []struct {
		args   []string
		getenv func(string) string
		limit  int64
		cache  int64
	}{
		{nil, os.Getenv, before, 0},
		{[]string{"--max-memory", "400MB"}, env, before, 100e6},
		{[]string{"--max-memory", "400MB"}, func(string) string { return "" }, 400e6, 100e6},
		{[]string{"--max-memory", "600MB", "--cache-memory", "0"}, func(string) string { return "" }, 600e6, -1},
	} {
		var m resolve.CacheMemory
		flags := pflag.NewFlagSet("", pflag.ContinueOnError)
		memoryFlags(flags, &m)
		if err := errors.Join(flags.Parse(c.args), limitMemory(&m, c.getenv)); err != nil {
			t.Fatal(err)
		}
		if got := debug.SetMemoryLimit(-1); got != c.limit || m.Size() != c.cache {
			t.Errorf("%v: a limit of %d bytes and %d for caches, want %d and %d", c.args, got, m.Size(), c.limit, c.cache)
		}
	}
}

// TestMaxMemoryRefused checks what is said of memories that cannot be.
func TestMaxMemoryRefused(t *testing.T) {
	for want, args := range map[string][]string{
		"paretopress needs at least 256.00 MB":                          {"--max-memory", "10MB"},
		"this machine has":                                              {"--max-memory", "900TB"},
		"--cache-memory: 400.00 MB is more than the 300.00 MB of --max": {"--max-memory", "300MB", "--cache-memory", "400MB"},
	} {
		r := call(t, dataEnv(t), append([]string{"eval"}, args...)...)
		if r.code != 2 || !strings.Contains(r.err, want) || strings.Count(strings.TrimSpace(r.err), "\n") > 0 {
			t.Errorf("%v: exit code %d, %q, want %q", args, r.code, r.err, want)
		}
	}
}

// The limit must reach the workers and the check at the end, which has a resolver of its own.
func TestThreads(t *testing.T) {
	s := newSession(Options{Getenv: func(string) string { return "" }})
	if err := s.runCommand().ParseFlags([]string{"--threads", "37", "--max-memory", "0.5GB"}); err != nil {
		t.Fatal(err)
	}
	if work, check := s.resolver.Options().Threads, s.resolver.Quiet().ThreadCount(); work != 37 || check != 37 {
		t.Errorf("%d threads for the work and %d for the check, want 37", work, check)
	}
	if got, want := s.resolver.LimitFlags(), " --max-memory 500MB"; got != want {
		t.Errorf("commands are suggested with %q, want %q", got, want)
	}
	for _, bad := range []string{"0", "-1", "many"} {
		if r := call(t, dataEnv(t), "run", "--threads", bad); r.code != exitUsage {
			t.Errorf("--threads %s: exit code %d, %s", bad, r.code, r.err)
		}
	}
}
