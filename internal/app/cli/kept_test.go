package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
)

// TestLinesOfGridsAndMTP checks both lines, and that the size in the first is enough for the grid.
func TestLinesOfGridsAndMTP(t *testing.T) {
	path := filepath.Join(t.TempDir(), "model.gguf")
	require.NoError(t, os.WriteFile(path, modeltest.Drafting().Bytes(), 0o644))
	ck, err := model.OpenAny(path)
	require.NoError(t, err)
	defer func() { _ = ck.Close() }()
	s := &search.Space{Units: []search.Unit{
		{Name: "blk.1.ffn_up.weight", Params: 1, Levels: []search.Choice{{Name: "q8_0", Bytes: 1_000_001}}},
		{Name: "blk.1.ffn_down.weight", Params: 1, Levels: []search.Choice{{Name: "grid-q4_0", Bytes: 500_000}}},
		{Name: "blk.2.ffn_up.weight", Params: 1, Levels: []search.Choice{{Name: "q8_0", Bytes: 70_000}}},
	}}
	var on resolve.SizeCheck
	on.NoteKept(ck.Config(), s, false)
	require.Len(t, on.Remarks, 2)
	require.Regexp(t, `^grid +1 of 3 matrices already lie on the quantization grid of q4_0.* at 1\.58 MB or more$`, on.Remarks[0])
	require.Regexp(t, `^mtp .* in q8_0 and takes 70\.0 kB `, on.Remarks[1])

	s.Units, on = s.Units[:1], resolve.SizeCheck{}
	on.NoteKept(ck.Config(), s, false)
	require.Empty(t, on.Remarks)
}
