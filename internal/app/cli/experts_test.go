package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/llama/llamatest"
	"github.com/paretopress/paretopress/internal/modeltest"
)

// TestExportExperts writes a mixture with fewer experts, which eval then compares with the
// original, and refuses flags that do not fit in a line each.
func TestExportExperts(t *testing.T) {
	oneThread(t)
	libraries, dir, env := llamatest.Libraries(t), t.TempDir(), dataEnv(t)
	mixture, text := filepath.Join(dir, "m.gguf"), filepath.Join(dir, "text")
	for path, data := range map[string][]byte{mixture: modeltest.Mixture().Bytes(), text: modeltest.Prose(2000)} {
		if err := os.WriteFile(path, data, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	o := object(t, env, "export", mixture, "--experts", "1", "--text", text, "--out", dir+"/", "--llama", libraries)
	small := filepath.Join(dir, "m-1-experts.gguf")
	if o["path"] != small {
		t.Errorf("%v", o)
	}
	if o := object(t, env, "model", "info", small); o["experts"] != 1.0 || o["experts_used"] != 1.0 {
		t.Errorf("%v", o)
	}
	if r := call(t, env, "model", "info", mixture); !strings.Contains(r.out, "experts       2 per layer, 1 active per token\n") {
		t.Errorf("%s%s", r.out, r.err)
	}
	if o := object(t, env, "eval", small, "--teacher", mixture, "--text", text, "--max-seqs", "2"); !(o["kl"].(float64) > 1e-3) {
		t.Errorf("%v", o)
	}
	for want, args := range map[string][]string{
		`--experts: "many" is not a whole number`: {mixture, "--experts", "many"},
		"want at least 1":                         {mixture, "--experts", "0"},
		"3 experts, but":                          {mixture, "--experts", "3", "--text", text},
		"has no experts":                          {"builtin", "--experts", "1", "--text", text},
		"give calibration data":                   {mixture, "--experts", "1"},
		"needs --experts":                         {mixture, "--importance-from", text},
		"leave one out":                           {mixture, "--experts", "1", "--text", text, "--importance-from", text},
		"leave out --bank, --config":              {mixture, "--experts", "1", "--text", text, "--bank", dir, "--config", text},
		"--format gguf or hf, not mlx":            {mixture, "--experts", "1", "--text", text, "--format", "mlx"},
		"the model has no experts":                {modeltest.Folder(t), "--experts", "1", "--text", text},
	} {
		r := call(t, env, append([]string{"export", "--out", filepath.Join(dir, "new.gguf")}, args...)...)
		if r.code == 0 || !strings.Contains(r.err, want) || errorLines(r.err) != 1 {
			t.Errorf("%v: code %d, %s", args, r.code, r.err)
		}
	}
}
