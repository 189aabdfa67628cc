package hub

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/blobsum"
)

func TestDownloadRecordsChecksum(t *testing.T) {
	w, _ := newTestHub(t)
	m, err := w.Fetch(t.Context(), parse(t, "hf:o/n"), nil)
	require.NoError(t, err)
	weights := filepath.Join(m.Path, "model.safetensors")
	if _, err := os.Readlink(weights); err != nil {
		t.Skip("the cache has no symbolic links on this system")
	}
	lookup := func(path string) string {
		info, err := os.Stat(path)
		require.NoError(t, err)
		return blobsum.Lookup(path, info)
	}
	require.Equal(t, fmt.Sprintf("%x", sha256.Sum256([]byte(read(t, weights)))), lookup(weights))
	require.Empty(t, lookup(filepath.Join(m.Path, "config.json")), "a Git hash is not the file's SHA-256")

	require.NoError(t, os.Chtimes(weights, time.Time{}, time.Now().Add(time.Minute)))
	require.Empty(t, lookup(weights), "a modified file must be hashed again")
}
