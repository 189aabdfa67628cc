package level

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestImportedNames(t *testing.T) {
	for name, want := range map[string]struct {
		bytes    int64
		number   int
		numbered bool
	}{
		"import-a-b.Q4_K_M-q4_K": {bytes: 2 * 144},
		"import-a.4-q8_0":        {bytes: 2 * 272},
		"import-evo.-1-77B":      {77, -1, true},
		"import-evo.01-77B":      {bytes: 77},
		"import-evo.2.5-bit-9B":  {bytes: 9},
	} {
		l, err := Parse(name)
		require.NoError(t, err)
		require.Equal(t, name, l.String())
		require.True(t, l.Imported() && l.Calibrated(), name)
		require.Equal(t, want.bytes, l.Bytes(2, 256), name)
		n, ok := l.Number()
		require.True(t, ok == want.numbered && (!ok || n == want.number), name)
	}
	for _, name := range []string{"import", "import-a-q4_K", "import-a.b-f16", "import-a.b-0B", "import-a.b-q4_K+a8"} {
		_, err := Parse(name)
		require.Error(t, err, name)
	}
	_, err := ImportedBytes("a.b", "c", 1) // which would be read as the level b.c of a
	require.Error(t, err)
}
