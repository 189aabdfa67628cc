package paretopress_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress"
	"github.com/paretopress/paretopress/internal/modeltest"
)

func TestSpecialize(t *testing.T) {
	table := []byte("number,parity\n")
	for i := range 120 {
		table = fmt.Appendf(table, "%d,%s\n", i, []string{"even", "odd"}[i%2])
	}
	task := paretopress.Task{
		Model:    modeltest.FolderOf(t, modeltest.Model{Layers: 1, Hidden: 32, Heads: 2, KVHeads: 1, HeadDim: 16, FFN: 32}),
		Examples: filepath.Join(t.TempDir(), "parity.csv"),
	}
	require.NoError(t, os.WriteFile(task.Examples, table, 0o644))
	o := paretopress.Options{Data: t.TempDir(), Threads: 1}
	_, err := paretopress.Specialize(t.Context(), task, o)
	require.ErrorIs(t, err, paretopress.ErrUsage)
	require.ErrorContains(t, err, `Task.Settings["prompt-field"]`)

	task.Settings = map[string]string{"prompt-field": "number", "answer-field": "parity"}
	first, err := paretopress.Specialize(t.Context(), task, o)
	require.NoError(t, err)
	require.FileExists(t, first.Selected.Path)
	again, err := paretopress.Specialize(t.Context(), task, o)
	require.NoError(t, err)
	require.Equal(t, first, again)
}
