package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestExportImportance writes an importance file of the builtin model, and refuses what asks for a
// model beside it or names none.
func TestExportImportance(t *testing.T) {
	dir, env := t.TempDir(), dataEnv(t)
	small := []string{"--seq-len", "32", "--max-seqs", "2"}
	o := object(t, env, append([]string{"export", "builtin", "--imatrix", dir + "/"}, small...)...)
	hasKeys(t, o, "path", "bytes", "tensors", "tokens")
	path := filepath.Join(dir, "builtin-imatrix.gguf")
	if data, err := os.ReadFile(path); err != nil || o["path"] != path || !strings.HasPrefix(string(data), "GGUF") || o["tokens"] != 64.0 {
		t.Errorf("%v: %.4q, %v", o, data, err)
	}
	for want, args := range map[string][]string{
		"leave out --out, --config": {"builtin", "--imatrix", "x", "--out", "y", "--config", "z"},
		"no model given":            {"--imatrix", "x"},
		"give a --text":             {"--model", dir, "--imatrix", "x"},
		"--max-seqs: 0":             {"builtin", "--imatrix", "x", "--max-seqs", "0"},
		"none: no such file":        {"--model", "builtin", "--imatrix", "x", "--text", filepath.Join(dir, "none")},
	} {
		r := call(t, env, append([]string{"export"}, args...)...)
		if r.code != 2 || !strings.Contains(r.err, want) || strings.Count(r.err, "\n") != 1 {
			t.Errorf("%v: code %d, %s", args, r.code, r.err)
		}
	}
	if r := call(t, env, append([]string{"export", "builtin", "--imatrix", path}, small...)...); r.code != 1 || !strings.Contains(r.err, "--force") {
		t.Errorf("an existing file: code %d, %s", r.code, r.err)
	}
}

// TestRunByImportance plans a run by an importance file, and refuses files that are none.
func TestRunByImportance(t *testing.T) {
	dir, env := t.TempDir(), dataEnv(t)
	file, text := filepath.Join(dir, "i.gguf"), filepath.Join(dir, "text.txt")
	if r := call(t, env, "export", "builtin", "--imatrix", file, "--seq-len", "32", "--max-seqs", "2"); r.code != 0 {
		t.Fatal(r.err)
	}
	if err := os.WriteFile(text, []byte("no importance file"), 0o644); err != nil {
		t.Fatal(err)
	}
	small := []string{"run", "--size", "3MB", "--seq-len", "32", "--max-windows", "32", "--types", "q8_0,q4_0", "--dry-run", "--imatrix"}
	r := call(t, env, append(small, file)...)
	if r.code != 0 || !strings.Contains(r.out, "imatrix: "+file) || !strings.Contains(r.out, "quant-method: imatrix") {
		t.Errorf("code %d: %s%s", r.code, r.out, r.err)
	}
	for want, name := range map[string]string{"no such file": filepath.Join(dir, "none"), "neither GGUF nor": text} {
		if r := call(t, env, append(small, name)...); r.code == 0 || !strings.Contains(r.err, want) || strings.Count(r.err, "\n") != 1 {
			t.Errorf("%s: code %d, %s", name, r.code, r.err)
		}
	}
}
