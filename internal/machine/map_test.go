package machine

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMappedDataOutlivesTheOpenFile(t *testing.T) {
	type mapper func(*os.File, int) ([]byte, func() error, error)
	for name, mapIt := range map[string]mapper{"Map": Map, "MapReplaceable": MapReplaceable, "load": load} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "weights")
			require.NoError(t, os.WriteFile(path, []byte("old weights"), 0o644))
			f, err := os.Open(path)
			require.NoError(t, err)
			data, free, err := mapIt(f, 3)
			require.NoError(t, err)
			require.NoError(t, f.Close())
			if name != "Map" {
				require.NoError(t, os.WriteFile(path+".new", []byte("new weights"), 0o644))
				require.NoError(t, os.Rename(path+".new", path))
			}
			require.Equal(t, "old", string(data))
			require.NoError(t, free())
			require.NoError(t, os.Remove(path))
		})
	}
}
