package writer

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/workflows/payload"
)

func TestEditedCardIsKept(t *testing.T) {
	x := subject(t, modeltest.Folder(t), "")
	in := Input{Format: FormatGGUF, Force: true, Out: filepath.Join(t.TempDir(), "m.gguf")}
	export := func() {
		_, err := Write(t.Context(), x, in, func(payload.Progress) {})
		require.NoError(t, err)
		require.NoError(t, NoteSpeed(in.Out, "It is fast."))
	}
	export()
	export()
	require.NoFileExists(t, in.Out+"-edited.md")

	card, err := os.ReadFile(in.card())
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(in.card(), append(card, "My own note.\n"...), 0o644))
	require.NoError(t, NoteSpeed(in.Out, "It is faster."))
	export()
	kept, err := os.ReadFile(in.Out + "-edited.md")
	require.NoError(t, err)
	require.Contains(t, string(kept), "My own note.")
}
