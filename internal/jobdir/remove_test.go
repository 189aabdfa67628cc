package jobdir

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func keepNone(string) bool { return false }

func TestRemove(t *testing.T) {
	folder := t.TempDir()
	own := []string{"nas.yaml", "id", "sorted/model.safetensors", "first/left.json", "first/log/000003.json", "tune/delta.safetensors",
		"search/heal/0123456789ab/compared-12.json", "search/heal/0123456789ab/peft/adapter_config.json", "text.txt.parts/0001.txt"}
	others := []string{"first/log/notes.txt", "job.yaml", "search/heal/plan.md", "store/prices.csv", "text.txt"}
	for _, name := range append(own, others...) {
		path := filepath.Join(folder, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		require.NoError(t, os.WriteFile(path, nil, 0o644))
	}
	require.NoError(t, Subnets.Remove(folder, keepNone, Text))
	var left []string
	require.NoError(t, fs.WalkDir(os.DirFS(folder), ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			left = append(left, name)
		}
		return err
	}))
	require.Equal(t, others, left)
	require.NoDirExists(t, filepath.Join(folder, "tune"))
}

func TestRemoveFollowsNoLink(t *testing.T) {
	folder, elsewhere := t.TempDir(), t.TempDir()
	kept := filepath.Join(elsewhere, "0123456789ab", Checkpoint)
	require.NoError(t, os.MkdirAll(filepath.Dir(kept), 0o755))
	require.NoError(t, os.WriteFile(kept, nil, 0o644))
	if err := os.Symlink(elsewhere, filepath.Join(folder, Heal)); err != nil {
		t.Skip("this system makes no links: ", err)
	}
	require.NoError(t, Run.Remove(folder, keepNone))
	require.FileExists(t, kept)
}
