package cli

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/app/publish"
	"github.com/paretopress/paretopress/internal/modeltest"
)

func proseFile(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "prose.txt")
	require.NoError(t, os.WriteFile(path, modeltest.Prose(64*32), 0o644))
	return path
}

// TestRunForMLX follows a folder from its run to the commands that judge it.
func TestRunForMLX(t *testing.T) {
	// The rows of down_proj are no whole groups.
	source := modeltest.FolderOf(t, modeltest.Model{Layers: 2, Hidden: 64, Heads: 4, KVHeads: 2, HeadDim: 16, FFN: 48})
	env, text, out := dataEnv(t), proseFile(t), filepath.Join(t.TempDir(), "run")
	must := func(code int, args ...string) string {
		t.Helper()
		r := call(t, env, args...)
		require.Equal(t, code, r.code, "%v: %s", args, r.err)
		return r.out + r.err
	}
	said := must(0, "run", source, "--size", "4bit", "--text", text, "--budget", "2000", "--out", out)
	folders, err := filepath.Glob(filepath.Join(out, "*-mlx"))
	require.NoError(t, err)
	require.Len(t, folders, 1)
	require.Contains(t, said, "mlx_lm.server --model "+folders[0])
	require.Contains(t, said, "2 matrices")
	require.Contains(t, said, "stay in 16 bits")
	require.Contains(t, must(0, "front", out), "MLX PRESET")

	window := []string{"--text", text, "--seq-len", "64"}
	point := object(t, env, append([]string{"export", out, "best", "--out", filepath.Join(t.TempDir(), "again"), "--json"}, window...)...)
	require.Equal(t, "mlx", point["format"])
	kl := object(t, env, append([]string{"eval", folders[0], "--teacher", source, "--json"}, window...)...)["kl"]
	require.Positive(t, kl)
	require.Contains(t, must(0, "report", out, point["path"].(string)), "again")

	job := []string{"run", "--deployable", "mlx", "--text", text, "--dry-run"}
	require.Contains(t, must(0, append(job, folders[0], "--size", "36kB")...), "already quantized")
	require.Contains(t, must(2, append(job, source, "--size", "12kB")...), "out of reach")
	require.Contains(t, must(2, append(job, source, "--size", "7bit")...), "MLX has no preset 7bit")
	require.Contains(t, must(2, append(job, source, "--size", "4bit", "--types", "q4_0")...), "MLX has no type")
	require.Contains(t, must(0, "run", source, "--deployable", "mlx", "--memory", "200kB", "--context", "64", "--text", text, "--quick"), "is valid for up to 64 tokens")
}

func TestRunMixtureForMLX(t *testing.T) {
	modeltest.Slow(t)
	source := modeltest.ConvertedFamilies()["qwen3_5_moe"].Folder(t)
	r := call(t, dataEnv(t), "run", source, "--deployable", "mlx", "--bpw", "5", "--types", "8b-g32,3b-g32", "--text", proseFile(t), "--seq-len", "64", "--calibration-tokens", "512", "--budget", "1000")
	require.Zero(t, r.code, r.err)
	require.Contains(t, r.out, "mlx_lm.generate")
}

func TestPublishForMLX(t *testing.T) {
	server, _, env := publishHub(t)
	out := filepath.Join(t.TempDir(), "MLX")
	command := []string{"publish", "hf:o/tiny", "--deployable", "mlx", "--out", out, "--text", proseFile(t), "--sizes", "24kB,32kB", "--json"}
	do := func(code int, more ...string) (r publish.MLXResult) {
		t.Helper()
		res := call(t, env, append(command, more...)...)
		require.Equal(t, code, res.code, res.err)
		if res.out != "" {
			require.NoError(t, json.Unmarshal([]byte(res.out), &r))
		}
		return r
	}
	r := do(0)
	require.Equal(t, []string{"24kB", "32kB"}, r.Made)
	require.Greater(t, r.Folders[0].KL.Value, r.Folders[1].KL.Value)
	require.Empty(t, do(4).Made)
	do(2, "--seed", "3")
	do(2, "--upload", "me/name")

	do(2, "--license", "apache-2.0")
	require.Contains(t, call(t, env, "publish", "--stale", out).err, "holds MLX models")

	// Nothing is uploaded of a folder that was changed, and one that lacks a file is made again.
	config := filepath.Join(r.Folders[1].Path, "config.json")
	require.NoError(t, os.WriteFile(config, []byte("{}"), 0o644))
	do(1, "--upload", "me")
	require.Empty(t, server.Files("me/tiny-MLX-24kB"))
	require.NoError(t, os.Remove(config))
	require.Equal(t, []string{"32kB"}, do(0, "--upload", "me").Made)
	files := server.Files("me/tiny-MLX-24kB")
	require.Equal(t, "MIT", files["LICENSE"])
	require.Contains(t, files["config.json"], `"quantization"`)
	require.NotEmpty(t, files["model.safetensors"])
	for _, want := range []string{"library_name: mlx", "- mlx", "base_model: o/tiny", "KL divergence from the original"} {
		require.Contains(t, files["README.md"], want)
	}
	require.NotContains(t, files["README.md"], out)
	do(4, "--upload", "me")

	require.NoError(t, os.WriteFile(command[7], modeltest.Prose(64*40), 0o644))
	require.Len(t, do(0).Made, 2, "after the text has changed")
}
