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

// Runs of earlier versions recorded only the SHA-256, so both kinds of checksum must work.
func TestChecksumsDetectDamage(t *testing.T) {
	for want, sum := range map[string]func(string) (string, error){
		"crc32c:e3069283": CRC,
		"15e2b0d3c33891ebb0f1ef609ec419420c20e320ce94c65fbc8c3312448eb225": Sum,
	} {
		from, to := filepath.Join(t.TempDir(), "from"), filepath.Join(t.TempDir(), "to")
		require.NoError(t, os.WriteFile(from, []byte("123456789"), 0o644))
		got, err := sum(from)
		require.NoError(t, err)
		require.Equal(t, want, got)

		require.NoError(t, os.WriteFile(to, []byte("123456788"), 0o644))
		require.ErrorIs(t, Copy(to, to+".copy", want), ErrMismatch)
		require.NoError(t, Copy(from, to, want))
		repaired, err := Matches(to, want)
		require.NoError(t, err)
		require.True(t, repaired)
	}
}
