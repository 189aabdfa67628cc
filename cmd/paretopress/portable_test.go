package main

import (
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/modeltest"
)

// TestMainJob takes a model through a run with a crash, exports, a collection and the removal of it
// all. `make windows` and `make exfat` run it on those systems. Every directory has the hidden
// files that a Mac leaves on a portable drive.
func TestMainJob(t *testing.T) {
	modeltest.Slow(t)
	t.Parallel()
	root := filepath.Join(t.TempDir(), "Zoë's 模型 [1] #2")
	data, out := filepath.Join(root, "data"), filepath.Join(root, strings.Repeat("long", 50), "run")
	model := modeltest.FolderOf(t, modeltest.Model{Layers: 2, Hidden: 64, Heads: 4, KVHeads: 2, HeadDim: 16, FFN: 128})
	job := []string{"--model", model, "--text", proseFile(t), "--seq-len", "32", "--calibration-tokens", "256",
		"--types", "q8_0,q4_0"}
	do := func(args ...string) []byte {
		t.Helper()
		addMacFiles(t, filepath.Dir(filepath.Dir(root))) // It holds all of the test's directories.
		p := start(t, data, append(args, "--json")...)
		p.succeeds(t)
		return p.out.Bytes()
	}

	run := append([]string{"run", "--size", "90kB", "--refine", "512", "--device", "none", "--out", out}, job...)
	startDoomed(t, `rename .*\.gguf$`, data, run...).dies(t)
	do("run", "--resume", "--out", out)
	files, err := fs.Glob(os.DirFS(out), "[^.]*.gguf")
	require.NoError(t, err)
	require.Len(t, files, 1)
	require.FileExists(t, filepath.Join(out, "refine.json"))

	exported := filepath.Join(root, "exported.gguf")
	do("export", out, "best", "--out", exported)
	do("export", out, "best", "--out", exported, "--force")
	nll := func(path string) float64 {
		var score struct{ NLL float64 }
		require.NoError(t, json.Unmarshal(do("eval", path, "--text", job[3], "--seq-len", "32"), &score))
		require.Positive(t, score.NLL)
		return score.NLL
	}
	require.Equal(t, nll(filepath.Join(out, files[0])), nll(exported))

	mlx := filepath.Join(root, "mlx")
	require.NoError(t, os.Mkdir(mlx, 0o755))
	do("export", model, "--format", "mlx", "--out", mlx)
	do("export", model, "--format", "mlx", "--out", mlx, "--force")
	require.FileExists(t, filepath.Join(mlx, "model.safetensors"))

	collection := filepath.Join(root, "collection")
	do(append([]string{"publish", "--sizes", "90kB", "--max-seqs", "2", "--out", collection}, job...)...)
	require.FileExists(t, filepath.Join(collection, "README.md"))

	do("jobs", "rm", "--all", out)
	left, _ := os.ReadDir(out)
	require.NoDirExists(t, out, "it still holds %v", left)
	do("bank", "rm", "--unused")
}

// addMacFiles puts a .DS_Store into every directory below root, and a "._x" beside every file x.
func addMacFiles(t *testing.T, root string) {
	t.Helper()
	require.NoError(t, filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil || strings.HasPrefix(d.Name(), ".") {
			return nil // FUSE's hidden files come and go.
		}
		twin := filepath.Join(filepath.Dir(path), "._"+d.Name())
		if d.IsDir() {
			twin = filepath.Join(path, ".DS_Store")
		}
		return os.WriteFile(twin, []byte("\x00\x05\x16\x07\x00\x02\x00\x00Mac OS X"), 0o644)
	}))
}
