package command

import (
	"io/fs"
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFindLooksForTheScript(t *testing.T) {
	if _, err := exec.LookPath("sh"); err != nil {
		t.Skip("a shell is needed: ", err)
	}
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("score.sh", nil, 0o644))
	for _, args := range [][]string{{"sh"}, {"sh", "score.sh", "other.txt"}, {"sh", "-c", "true"}, {"sh", "{config}"}} {
		require.NoError(t, Find(args), args)
	}
	require.ErrorIs(t, Find([]string{"sh", "missing.sh", "{file}"}), fs.ErrNotExist)
	require.ErrorIs(t, Find([]string{"no-such-program"}), exec.ErrNotFound)
}
