package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestRemovedBank takes the bank of a run that ended at its first file, which then exports the same
// file and can still be evaluated.
func TestRemovedBank(t *testing.T) {
	t.Parallel()
	env, path := dataEnv(t), filepath.Join(t.TempDir(), "x.gguf")
	run := object(t, env, with(tinyQuick(t), "30kB")...)["run"].(string)
	file := func() string {
		t.Helper()
		object(t, env, "export", run, "--out", path, "--force")
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(data)
	}
	remove := func() {
		t.Helper()
		if r := call(t, env, "bank", "rm", "--unused"); !strings.Contains(r.out, "1 banks removed") || !strings.Contains(r.err, run) {
			t.Fatalf("bank rm: %s%s", r.err, r.out)
		}
	}
	before := file()
	remove()
	if file() != before {
		t.Error("another file is exported")
	}
	remove()
	object(t, env, "eval", run)
}
