package durable

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCheckRefusesReservedNames(t *testing.T) {
	for _, name := range []string{"model:q4.gguf", `why?\out`, "NUL"} {
		require.ErrorContains(t, Check(filepath.Join(t.TempDir(), name)), "Windows does not allow", name)
	}
}
