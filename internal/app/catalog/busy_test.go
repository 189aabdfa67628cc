package catalog

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
)

// TestEnter follows a folder that two jobs have both found free.
func TestEnter(t *testing.T) {
	cat, out := &Catalog{Data: t.TempDir()}, filepath.Join(t.TempDir(), "run")
	keyIn := func(folder string) ([]byte, error) { return os.ReadFile(filepath.Join(folder, jobdir.RunJob)) }
	locate := func(key string) func() (func(), error) {
		p, err := cat.Locate(Run, "job", []byte(key), Where{Out: out}, keyIn)
		require.NoError(t, err)
		return func() (func(), error) {
			return cat.Enter(t.Context(), Run, p, false, func() error { return os.WriteFile(filepath.Join(out, jobdir.RunJob), []byte(key), 0o644) })
		}
	}
	a, b := locate("a"), locate("b")
	leave, err := a()
	require.NoError(t, err)
	_, err = b()
	require.ErrorIs(t, err, fault.ErrUsage, "while a is there")
	second, err := locate("a")()
	require.NoError(t, err, "the same job, before any work")
	second()
	leave()

	leave, err = b()
	require.NoError(t, err, "a has left without any work")
	require.NoError(t, os.WriteFile(filepath.Join(out, jobdir.Front), nil, 0o644))
	leave()
	_, err = a()
	require.ErrorIs(t, err, fault.ErrUsage, "b has worked")
	key, err := keyIn(out)
	require.NoError(t, err)
	require.Equal(t, "b", string(key))
}
