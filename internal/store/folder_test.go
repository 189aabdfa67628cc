package store

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNamesInAFolder(t *testing.T) {
	ctx, dir := t.Context(), t.TempDir()
	s, err := Open(ctx, dir, nil)
	require.NoError(t, err)
	defer func() { _ = s.Close() }()
	require.NoError(t, s.Put(ctx, "levels/wanda-2:4", []byte("level")))
	require.FileExists(t, filepath.Join(dir, "levels", "wanda-2__0x3a__4"))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "levels", "._q4_0"), nil, 0o644))
	want := []string{"wanda-2:4"}
	if runtime.GOOS != "windows" { // Earlier versions wrote the colon as it is.
		require.NoError(t, os.WriteFile(filepath.Join(dir, "levels", "wanda-4:8"), []byte("level"), 0o644))
		want = append(want, "wanda-4:8")
	}
	names, err := s.List(ctx, "levels/")
	require.NoError(t, err)
	require.Equal(t, want, names)
	for _, name := range names {
		data, err := s.Get(ctx, "levels/"+name)
		require.NoError(t, err)
		require.Equal(t, "level", string(data))
	}
}
