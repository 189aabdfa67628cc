package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestWithoutTemplate: whoever gives conversations to a model without a chat template reads once
// that they are joined without roles.
func TestWithoutTemplate(t *testing.T) {
	env := dataEnv(t)
	text := filepath.Join(t.TempDir(), "questions.csv")
	if err := os.WriteFile(text, []byte("prompt,completion\n"+strings.Repeat("the tall ,house\n", 200)), 0o644); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{
		{"model", "tokens", "builtin"}, {"eval", "--max-seqs", "4"}, {"finetune", "--dry-run", "--seq-len", "64", "--steps", "2"}, {"run", "--dry-run", "--seq-len", "64", "--max-windows", "8"},
	} {
		r := call(t, env, append(args, "--text", text)...)
		if r.code != 0 || strings.Count(r.out+r.err, "the model has no chat template: conversations are joined without roles") != 1 {
			t.Errorf("%q: code %d, %s%s", args, r.code, r.out, r.err)
		}
	}
}
