package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/modeltest"
)

// TestUnknownFamily checks commands that take a GGUF file whose arithmetic is unknown, and that others
// say so in a line.
func TestUnknownFamily(t *testing.T) {
	env, dir := dataEnv(t), t.TempDir()
	env["PARETOPRESS_LLAMA"] = t.TempDir() // An installed llama.cpp would evaluate the model.
	model, text, levels, out := filepath.Join(dir, "m.gguf"), filepath.Join(dir, "text.txt"), filepath.Join(dir, "levels"), filepath.Join(dir, "out.gguf")
	for name, data := range map[string][]byte{model: modeltest.Mixture().Bytes(), text: modeltest.Prose(4000), levels: []byte(".*=q4_K\n")} {
		if err := os.WriteFile(name, data, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	r := call(t, env, "model", "info", model)
	for _, want := range []string{"qwen3moe", "blk.*.ffn_down_exps.weight      2  2 of 256 x 256  BF16  524.3 kB", "export --config"} {
		if !strings.Contains(r.out, want) {
			t.Errorf("model info without %q: %s%s", want, r.out, r.err)
		}
	}
	if r := call(t, env, "export", "--model", model, "--config", levels, "--out", out); r.code != 0 || !strings.Contains(r.out, "size    753.7 kB") {
		t.Errorf("export: %s%s", r.out, r.err)
	}
	for _, m := range object(t, env, "model", "info", out)["matrices"].([]any) {
		if m := m.(map[string]any); m["type"] != "Q4_K" {
			t.Errorf("after the export %v", m)
		}
	}
	for _, args := range [][]string{{"run", "--size", "1MB"}, {"run", "--size", "1MB", "--dry-run"}, {"finetune"}} {
		r := call(t, env, append(args, "--model", model, "--text", text)...)
		if r.code != 1 || errorLines(r.err) != 1 || !strings.Contains(r.err, "qwen3moe.") || !strings.Contains(r.err, "export --config") {
			t.Errorf("%v: exit code %d, %s", args, r.code, r.err)
		}
	}
}

// errorLines counts the lines of stderr, apart from the warning that a file does not fit its family.
func errorLines(stderr string) int {
	return strings.Count(stderr, "\n") - strings.Count(stderr, "does not fit the family")
}
