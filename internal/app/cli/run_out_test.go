package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/modeltest"
)

// An --out that ends in .gguf names the run's file, and never replaces one of the user's.
func TestOutNamesTheFile(t *testing.T) {
	t.Parallel()
	env, dir := dataEnv(t), t.TempDir()
	out, mine := filepath.Join(dir, "new", "x.gguf"), filepath.Join(dir, "mine.gguf")
	run := append(tinyQuick(t), "30kB", "--out")
	o := object(t, env, append(run, out)...)
	require.Equal(t, out, o["file"])
	own, err := filepath.Glob(filepath.Join(o["folder"].(string), "*.gguf"))
	require.NoError(t, err)
	read := func(path string) string {
		data, err := os.ReadFile(path)
		require.NoError(t, err)
		return string(data)
	}
	require.Equal(t, read(own[0]), read(out))
	require.Contains(t, read(out+".md"), "x.gguf")
	require.NotContains(t, read(out+".md"), filepath.Base(own[0]))

	require.NoError(t, os.Remove(out))
	r := call(t, env, "run", "--resume", "--quick", "--out", out)
	require.Zero(t, r.code, r.err)
	require.Contains(t, r.out, "llama-server -m "+out+"\n")
	require.Contains(t, read(filepath.Join(dir, "new", "x.Modelfile")), `FROM "./x.gguf"`)
	require.Equal(t, read(own[0]), read(out))

	require.NoError(t, os.WriteFile(mine, []byte("GGUF of mine"), 0o644))
	for want, args := range map[string][]string{
		"may be yours":                append(slices.Clone(run), mine),
		"the run's input model":       {"run", "--model", out, "--size", "28kB", "--text", builtinText(t, 2000), "--seq-len", "32", "--out", out},
		"this job does not write one": {"run", "--space", "drop", "--target", "drop=0.25", "--out", out},
		"--resume: no run in":         {"run", "--resume", "--out", filepath.Join(dir, "other.gguf")},
	} {
		r := call(t, env, args...)
		require.Equal(t, exitUsage, r.code, r.err)
		require.Contains(t, r.err, want)
	}
	require.Equal(t, "GGUF of mine", read(mine))

	for _, command := range [][]string{{"front", out}, {"report", out, "--quick"}} {
		r := call(t, env, command...)
		require.Zero(t, r.code, "%v: %s", command, r.err)
	}
	r = call(t, env, "check", out, "--max-tokens", "1", "--evaluator", "engine", "--json")
	require.NotEqual(t, exitUsage, r.code, r.err)
	require.Contains(t, r.out, `"verdict"`)
	require.NoError(t, os.Truncate(out, 20_000))
	r = call(t, env, "check", out, "--max-tokens", "1", "--evaluator", "engine")
	require.Equal(t, 1, r.code, "the named file is checked, not the run's copy")
	require.Contains(t, r.err, "paretopress: "+out)
	elsewhere := filepath.Join(dir, "elsewhere")
	require.Equal(t, elsewhere, filepath.Dir(object(t, env, append(slices.Clone(run), elsewhere)...)["file"].(string)), "a quick run is copied")
	r = call(t, env, append(tinyQuick(t), "28kB", "--out", out, "--json")...)
	require.Contains(t, r.err, "replaces "+out+"; the current file remains available in "+o["folder"].(string))
	require.Contains(t, r.out, fmt.Sprintf(`"file_bytes": %d`, len(read(out))))
}

// The quality of a file that LoRA has healed is that with its adapter, so its commands load it.
func TestStartWithAdapter(t *testing.T) {
	t.Parallel()
	out := filepath.Join(t.TempDir(), "x.gguf")
	r := call(t, dataEnv(t), "run", "--model", modeltest.Folder(t), "--text", builtinText(t, 4000), "--seq-len", "32", "--types", "q4_0", "--size", "28kB",
		"--heal", "best", "--heal-method", "lora", "--heal-steps", "8", "--out", out)
	require.Zero(t, r.code, r.err)
	adapter := filepath.Join(filepath.Dir(out), "x-lora.gguf")
	require.Contains(t, r.out, "llama-server -m "+out+" --lora "+adapter+"\n")
	require.FileExists(t, adapter)
	require.NotContains(t, r.out, "lms import")
}

// An error that no retry mends names its matrix, and nothing advises to resume the job.
func TestFailureForGood(t *testing.T) {
	t.Parallel()
	const module = "model.layers.1.self_attn.o_proj"
	env := dataEnv(t)
	run := func(weight float32, flags ...string) []string {
		model := modeltest.FolderOf(t, modeltest.Model{Layers: 2, Hidden: 32, Heads: 4, KVHeads: 2, HeadDim: 8, FFN: 64}, func(weights map[string][]float32) {
			weights[module+".weight"][70] = weight
		})
		return append([]string{"run", "--model", model, "--text", builtinText(t, 2000), "--seq-len", "32", "--quick"}, flags...)
	}
	noScale, noPrice := run(1e8, "--space", "quant", "--group", "32", "--target", "bpw=5"), run(1e30, "--size", "30kB")
	for _, args := range [][]string{noScale, noPrice, noPrice} { // the same command may try again
		r := call(t, env, args...)
		require.Equal(t, exitFailed, r.code, r.err)
		require.Contains(t, r.err, module)
		require.NotContains(t, r.err, "resume")
	}
	r := call(t, env, "jobs")
	require.Contains(t, r.out, module)
	require.NotContains(t, r.out+r.err, "resume")
}
