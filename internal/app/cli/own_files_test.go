package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/internal/modeltest"
)

// tinyRun returns the command of a run on a tiny model, without its size.
func tinyRun(t *testing.T, flags ...string) []string {
	run := []string{"run", "--model", modeltest.Folder(t), "--text", builtinText(t, 2000), "--seq-len", "32", "--types", "q8_0,q4_0"}
	return slices.Concat(run, flags, []string{"--size"})
}

// tinyQuick is tinyRun for a run that ends at its first file.
func tinyQuick(t *testing.T) []string { return tinyRun(t, "--quick") }

// A file keeps to its size even if the mix leaves no room for the model's name.
func TestSizeIsNeverExceeded(t *testing.T) {
	t.Parallel()
	env, run := dataEnv(t), tinyQuick(t)
	f, err := front.Read(object(t, env, append(run, "30kB")...)["folder"].(string))
	require.NoError(t, err)
	best, _ := f.Best()
	info, err := os.Stat(object(t, env, append(run, fmt.Sprint(best.Bytes, "B"))...)["file"].(string))
	require.NoError(t, err)
	require.Equal(t, best.Bytes, info.Size())
}

// A file that was replaced is neither handed back nor removed, and one that is gone is written
// again.
func TestReplacedFile(t *testing.T) {
	t.Parallel()
	env, out, backup := dataEnv(t), t.TempDir(), t.TempDir()
	run := append(tinyQuick(t), "30kB", "--out", out)
	o := object(t, env, run...)
	file := o["file"].(string)
	require.NoError(t, os.WriteFile(file, []byte("mine"), 0o644))
	r := call(t, env, run...)
	require.Equal(t, 1, r.code)
	require.Contains(t, r.err, "is not the file that the run wrote")

	require.NoError(t, os.CopyFS(backup, os.DirFS(out)))
	require.Contains(t, leftByRemoval(t, env, backup), filepath.Base(file))
	require.Contains(t, call(t, env, "jobs", "list").out, o["run"], "the removal of a copy has unlisted the original")

	require.NoError(t, os.Remove(file))
	object(t, env, run...)
	require.FileExists(t, file)
}

func TestMovedDataFolder(t *testing.T) {
	t.Parallel()
	from, to := filepath.Join(t.TempDir(), "data"), filepath.Join(t.TempDir(), "moved")
	o := object(t, map[string]string{"PARETOPRESS_DATA": from}, append(tinyQuick(t), "30kB")...)
	require.NoError(t, os.Rename(from, to))
	object(t, map[string]string{"PARETOPRESS_DATA": to}, "export", o["run"].(string), "best", "--out", filepath.Join(to, "x.gguf"))
	require.NoDirExists(t, from)
}
