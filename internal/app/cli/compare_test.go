package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/modeltest"
)

var comparedShape = modeltest.Model{Layers: 1, Hidden: 32, Heads: 4, KVHeads: 2, HeadDim: 8, FFN: 32}

func TestCompareFiles(t *testing.T) {
	t.Parallel()
	env, original := dataEnv(t), modeltest.FolderOf(t, comparedShape)
	a, b := filepath.Join(t.TempDir(), "m.gguf"), filepath.Join(t.TempDir(), "m.gguf")
	for _, path := range []string{a, b} {
		object(t, env, "export", "--model", original, "--text", proseFile(t), "--seq-len", "64", "--out", path)
	}
	for _, test := range []struct{ command, flag, name string }{{"eval", "--plot", "x.svg"}, {"report", "--out", "x.html"}} {
		out := filepath.Join(t.TempDir(), test.name)
		o := object(t, env, test.command, a, b, "--teacher", original, "--task", "builtin", test.flag, out)
		hasKeys(t, o["files"].([]any)[1].(map[string]any), "bytes", "kl", "same_top", "tasks")
		written, err := os.ReadFile(out)
		require.NoError(t, err)
		require.Contains(t, string(written), b+"</text>", "files with one base name should be labeled by their paths")
	}
}

func TestCompareRefusesBeforeWork(t *testing.T) {
	t.Parallel()
	a, b := modeltest.FolderOf(t, comparedShape), modeltest.FolderOf(t, comparedShape)
	mine := filepath.Join(t.TempDir(), "mine.svg")
	require.NoError(t, os.WriteFile(mine, []byte("my drawing"), 0o644))
	for want, more := range map[string][]string{
		"none.gguf":                   {"none.gguf"},
		"given twice":                 {a + "/"},
		"not versions of one model":   {"builtin"},
		"leave out --evaluator llama": {"--evaluator", "llama"},
		"none.jsonl":                  {"--task", "builtin", "--task", "none.jsonl"},
		"a context of only 64":        {"--seq-len", "65"},
		"choose another name":         {"--plot", mine},
		"takes stored models":         {"--config", "levels"},
	} {
		r := call(t, dataEnv(t), append([]string{"eval", a, b, "--teacher", a}, more...)...)
		require.NotZero(t, r.code, want)
		require.Contains(t, r.err, want)
		require.NotContains(t, r.err, "windows")
	}
}

func TestComparePrunedVocabulary(t *testing.T) {
	t.Parallel()
	env, original, pruned := dataEnv(t), modeltest.Multilingual(t, false), filepath.Join(t.TempDir(), "en.gguf")
	text := []string{"--text", proseFile(t), "--seq-len", "32", "--max-seqs", "2"}
	object(t, env, append([]string{"export", original, "--languages", "en", "--out", pruned}, text...)...)
	o := object(t, env, append([]string{"eval", pruned, original, "--teacher", original, "--task", "builtin"}, text...)...)
	hasKeys(t, o["files"].([]any)[0].(map[string]any), "kl", "vocabulary", "tasks")
	require.NotContains(t, o["pairs"].([]any)[0], "kl", "KL divergences over different tokens cannot be paired")
}
