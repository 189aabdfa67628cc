package command

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSplit(t *testing.T) {
	words, err := Split(` a  'b c' "it's" '' C:\d $x;y`)
	require.NoError(t, err)
	require.Equal(t, []string{"a", "b c", "it's", "", `C:\d`, "$x;y"}, words)
	words = append(words, `"' `)
	again, err := Split(Join(words))
	require.NoError(t, err)
	require.Equal(t, words, again)
	for _, line := range []string{" ", "a 'b"} {
		_, err := Split(line)
		require.Error(t, err, line)
	}
}

func TestLimitEndsChildren(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("needs sh")
	}
	late := filepath.Join(t.TempDir(), "late")
	_, err := Output(t.Context(), []string{"sh", "-c", `(sleep 1; touch "$0") & wait`, late}, 50*time.Millisecond)
	require.EqualError(t, err, "sh had no result after 50ms")
	time.Sleep(1200 * time.Millisecond)
	_, err = os.Stat(late)
	require.ErrorIs(t, err, os.ErrNotExist)
}
