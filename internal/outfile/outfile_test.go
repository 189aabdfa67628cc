package outfile

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestClaimLastsUntilItsLastHolderLeaves(t *testing.T) {
	path := filepath.Join(t.TempDir(), "new", "x.gguf")
	first, err := Claim(path, "a", "runs/a")
	require.NoError(t, err)
	second, err := Claim(path, "a", "runs/a")
	require.NoError(t, err)
	first()
	_, err = Claim(path, "b", "runs/b")
	require.ErrorIs(t, err, ErrTaken)
	second()
	require.False(t, Lost(path, "a"))
	release, err := Claim(path, "b", "runs/b")
	require.NoError(t, err)
	release()
	require.True(t, Lost(path, "a"))
}

func TestCopyRefusesDamagedSource(t *testing.T) {
	from, to := filepath.Join(t.TempDir(), "from"), filepath.Join(t.TempDir(), "to")
	require.NoError(t, os.WriteFile(from, []byte("damaged"), 0o644))
	require.ErrorIs(t, Copy(from, to, "another checksum"), ErrMismatch)
	require.NoFileExists(t, to)
}
