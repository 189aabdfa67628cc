package writer

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

func TestFilesInTheWayAreFoundBeforeTheWork(t *testing.T) {
	x := subject(t, modeltest.Folder(t), "")
	x.NLL = func(context.Context, *evaluator.Slot, model.Variant, payload.Reporter) (float64, int64, error) {
		t.Error("the work has begun")
		return 0, 0, context.Canceled
	}
	t.Chdir(t.TempDir())
	require.NoError(t, os.Mkdir("folder", 0o755))
	for _, name := range []string{"m-00002-of-00003.gguf", filepath.Join("folder", "tokenizer.json")} {
		require.NoError(t, os.WriteFile(name, []byte("mine"), 0o644))
	}
	for _, c := range []struct {
		in   Input
		want string
	}{
		{Input{Format: FormatGGUF, Out: "m.gguf", Split: 20_000}, "m-00002-of-00003.gguf exists already"},
		{Input{Format: FormatGGUF, Out: "m.gguf", TensorTypes: "m.gguf.md"}, "--tensor-types"},
		{Input{Format: FormatHuggingFace, Out: "folder", Force: true}, "tokenizer.json"},
		{Input{Format: FormatMLX, Out: "folder", Force: true}, "tokenizer.json"},
	} {
		_, err := writeChecked(t.Context(), x, c.in)
		require.ErrorContains(t, err, c.want)
	}
}
