package cli

import (
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/hub/hubtest"
)

// gotWeights reports whether weights were downloaded since the last call.
func gotWeights(s *hubtest.Server) bool {
	return slices.ContainsFunc(s.Requests(), func(r hubtest.Request) bool { return r.Content && r.Method == "GET" })
}

// TestDryRunAhead checks that a dry run says what a model will take without its weights, and names
// the same job as one that has them.
func TestDryRunAhead(t *testing.T) {
	s, commit, env := hubEnv(t)
	args := []string{"run", "--dry-run", "--model", "hf:o/small", "--size", "2MB", "--text", builtinText(t, 100_000)}
	o := object(t, env, args...)
	if gotWeights(s) {
		t.Error("a dry run downloads weights")
	}
	cost := o["cost"].(map[string]any)
	if o["job"].(map[string]any)["model"] != "hf:o/small@"+commit || o["download_bytes"].(float64) < 1e6 || o["memory_bytes"].(float64) < 1e6 ||
		cost["bank_bytes"].(float64) < 1e6 || cost["seconds"].(map[string]any)["levels"].(float64) <= 0 ||
		cost["seconds"].(map[string]any)["held_out"] != nil || cost["levels"] != nil {
		t.Errorf("says %v", o)
	}
	if r := call(t, env, args...); r.code != 0 || !strings.Contains(r.out, "\n# ahead   7.") || !strings.Contains(r.out, " to download; then expect the initial file after about ") {
		t.Errorf("code %d, %s%s", r.code, r.out, r.err)
	}
	if r := call(t, env, "run", "--dry-run", "--model", "hf:o/small", "--size", "Q4_K_M"); r.code != 0 || !strings.Contains(r.err, "the size of this model with the Q4_K_M preset") || gotWeights(s) {
		t.Errorf("code %d, %s%s", r.code, r.out, r.err)
	}
	for _, flag := range []string{"--size", "--memory"} {
		if r := call(t, env, "run", "--model", "hf:o/small", flag, "300kB"); r.code != exitUsage || !strings.Contains(r.err, flag+" 300kB is out of reach") || gotWeights(s) {
			t.Errorf("code %d, %s%s", r.code, r.out, r.err)
		}
	}
	object(t, env, "model", "info", "hf:o/small")
	if measured := object(t, env, args...); measured["run"] != o["run"] || measured["download_bytes"] != nil {
		t.Errorf("with the weights here it is %v, before %v", measured["run"], o["run"])
	}
}

func TestDryRunOfQuickRun(t *testing.T) {
	o := object(t, dataEnv(t), "run", "--dry-run", "--quick", "--size", "2MB", "--seq-len", "32")
	seconds := o["cost"].(map[string]any)["seconds"].(map[string]any)
	require.Positive(t, seconds["levels"])
	require.Subset(t, seconds, map[string]any{"search": 0.0, "refine": 0.0, "held_out": 0.0})
	require.Positive(t, o["memory_bytes"])
	require.GreaterOrEqual(t, o["peak_memory_bytes"], o["memory_bytes"])
}

// TestRunUnfit checks that a run which cannot fit stops before the download.
func TestRunUnfit(t *testing.T) {
	before := debug.SetMemoryLimit(-1)
	t.Cleanup(func() { debug.SetMemoryLimit(before) })
	s, _, env := hubEnv(t)
	r := call(t, env, "run", "--model", "hf:o/small", "--size", "2MB", "--max-memory", "300MB")
	if lines := strings.Split(strings.TrimSpace(r.err), "\n"); r.code != exitFailed || len(lines) != 2 || !strings.HasPrefix(lines[0], "ahead   7.") || !strings.Contains(lines[1], "is limited to 300.00 MB (--max-memory)") {
		t.Errorf("code %d, %s", r.code, r.err)
	}
	if gotWeights(s) {
		t.Error("the weights were downloaded")
	}
}
