package durable

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLedgerKnowsEveryWayToWrite(t *testing.T) {
	dir := t.TempDir()
	in := func(name string) string { return filepath.Join(dir, filepath.FromSlash(name)) }
	require.NoError(t, StartLedger(dir))
	require.NoError(t, Write(in("a/written"), []byte("old")))
	require.NoError(t, Write(in("a/written"), []byte("new")))
	require.NoError(t, Publish(in("published"), []byte("x")))
	require.NoError(t, Write(in("before"), []byte("x")))
	require.NoError(t, Rename(in("before"), in("renamed")))
	require.NoError(t, Folder(in("model"), func(tmp string) error {
		return os.WriteFile(filepath.Join(tmp, "weights"), []byte("x"), 0o644)
	}))
	require.NoError(t, Write(in("edited"), []byte("yes")))
	require.NoError(t, os.WriteFile(in("edited"), []byte("no!"), 0o644))
	require.NoError(t, os.WriteFile(in("added"), []byte("x"), 0o644))

	ledger, err := ReadLedger(dir)
	require.NoError(t, err)
	for name, want := range map[string]bool{
		"a/written": true, "published": true, "renamed": true, "model/weights": true, "edited": false, "added": false,
	} {
		require.Equal(t, want, ledger.Wrote(in(name)), name)
	}
}
