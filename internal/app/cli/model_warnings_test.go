package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/modeltest"
)

// TestAdapterBeside checks that commands say once that they leave an adapter out.
func TestAdapterBeside(t *testing.T) {
	dir, text := modeltest.Folder(t), builtinText(t, 4000)
	if err := os.WriteFile(filepath.Join(dir, "adapter_config.json"), []byte("{}"), 0o644); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{
		{"model", "info", dir},
		{"eval", "--model", dir, "--teacher", dir, "--text", text, "--max-seqs", "1"},
	} {
		if r := call(t, dataEnv(t), args...); r.code != 0 || strings.Count(r.err, "warning "+dir+": the PEFT adapter") != 1 {
			t.Errorf("%s: exit code %d, %q", args[0], r.code, r.err)
		}
	}
}
