package cli

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// leftByRemoval removes a job with its models and returns the files that are left in its folder. A
// file of the job among them lacks its row in package jobdir.
func leftByRemoval(t *testing.T, env map[string]string, folder string) (left []string) {
	t.Helper()
	object(t, env, "jobs", "rm", "--all", folder)
	err := fs.WalkDir(os.DirFS(folder), ".", func(name string, _ fs.DirEntry, err error) error {
		if err == nil && name != "." {
			left = append(left, name)
		}
		return err
	})
	if !errors.Is(err, fs.ErrNotExist) {
		require.NoError(t, err)
	}
	return left
}

// The run's copy of the importance file goes. The user's text stays, although it has the name that
// other runs give to their own.
func TestRemoveKeepsInputs(t *testing.T) {
	t.Parallel()
	out, env := t.TempDir(), dataEnv(t)
	importance, text := filepath.Join(out, "mine.gguf"), filepath.Join(out, "text.txt")
	require.NoError(t, os.Rename(builtinText(t, 20000), text))
	object(t, env, "export", "builtin", "--imatrix", importance, "--seq-len", "32", "--max-seqs", "2")
	object(t, env, "run", "--out", out, "--text", text, "--imatrix", importance, "--size", "3MB", "--seq-len", "32", "--max-windows", "8", "--types", "q8_0,q4_0", "--quick")
	require.Equal(t, []string{"mine.gguf", "text.txt"}, leftByRemoval(t, env, out))
}
