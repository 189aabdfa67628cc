package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/modeltest"
)

// TestBankImport takes an imported bank through the commands, by the name that bank ls prints.
func TestBankImport(t *testing.T) {
	t.Parallel()
	env, dir, tiny := dataEnv(t), t.TempDir(), modeltest.Folder(t)
	write := func(name, text string) string {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
		return filepath.Join(dir, name)
	}
	on := func(args ...string) []string {
		return append(args, "--model", tiny, "--text", write("text.txt", string(modeltest.Prose(640))), "--seq-len", "16")
	}
	ours, theirs := write("ours.txt", "blk.0.attn_q: q4_0"), filepath.Join(dir, "tiny-Q4_0.gguf")
	object(t, env, on("export", "--config", ours, "--out", theirs)...)
	require.EqualValues(t, 1, object(t, env, "bank", "import", theirs, "--model", tiny)["levels"])
	object(t, env, "bank", "import", theirs, "--model", tiny, "--name", "tiny")
	require.Regexp(t, `tiny-Q4_0 .*imported`, call(t, env, "bank", "ls").out)
	require.Contains(t, call(t, env, "bank", "ls", "tiny-").out, "import-tiny-Q4_0.Q4_0-q4_0")

	config := write("theirs.txt", "blk.0.attn_q: import-tiny.Q4_0-q4_0")
	want := object(t, env, on("eval", "--config", ours)...)["kl"]
	require.Equal(t, want, object(t, env, on("eval", "--config", config, "--bank", "tiny")...)["kl"])
	object(t, env, on("export", "--config", config, "--bank", "tiny", "--out", filepath.Join(dir, "again.gguf"))...)

	job := object(t, env, on("run", "--dry-run", "--import", "tiny")...)["job"].(map[string]any)
	require.Regexp(t, `^tiny@[0-9a-f]{12}$`, job["import"].([]any)[0])
	require.Equal(t, "none", job["fold"])
	for want, args := range map[string][]string{
		"has no import other": {"--import", "other"},
		"needs --import":      {"--import-only"},
		"given twice":         {"--import", "tiny,tiny"},
		"with --fold auto":    {"--import", "tiny", "--rotate"},
		"--heal would":        {"--import", "tiny", "--heal", "best"},
		"written for mlx":     {"--import", "tiny", "--deployable", "mlx"},
		"only be searched in": {"--import", "tiny", "--space", "sparsity"},
		"--types and --bits":  {"--import", "tiny", "--import-only", "--types", "q8_0"},
		"cannot be refined":   {"--import", "tiny", "--import-only", "--bpw", "15", "--refine", "64"},
	} {
		r := call(t, env, on(append([]string{"run", "--dry-run"}, args...)...)...)
		require.Equal(t, 2, r.code, r.err)
		require.Contains(t, r.err, want)
	}

	require.Zero(t, object(t, env, "bank", "rm", "--unused")["banks"])
	require.EqualValues(t, 1, object(t, env, "bank", "rm", "tiny")["banks"])
}
