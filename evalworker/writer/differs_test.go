package writer

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
)

// sensitiveModel returns a model in float32 whose predictions rounding to 16 bits changes. Two inputs
// of a matrix are equal, and their large weights nearly cancel.
func sensitiveModel(t *testing.T) string {
	const hidden, ffn, large = 32, 64, 3000
	shape := modeltest.Model{Layers: 2, Hidden: hidden, Heads: 4, KVHeads: 2, HeadDim: 8, FFN: ffn}
	return modeltest.FolderOf(t, shape, func(weights map[string][]float32) {
		for _, name := range []string{"gate_proj", "up_proj"} {
			w := weights["model.layers.0.mlp."+name+".weight"]
			copy(w[hidden:2*hidden], w[:hidden])
		}
		down := weights["model.layers.0.mlp.down_proj.weight"]
		for i := range hidden {
			down[i*ffn], down[i*ffn+1] = large+0.9, -large
		}
	})
}

func writeChecked(ctx context.Context, x *Subject, in Input) (Result, error) {
	in, err := Check(in)
	if err != nil {
		return Result{}, err
	}
	return Write(ctx, x, in, quiet)
}

func TestIntactExportIsKeptWithAWarning(t *testing.T) {
	x := subject(t, sensitiveModel(t), "model.layers.1.mlp.up_proj: q8_0\n")
	for _, format := range []string{FormatGGUF, FormatHuggingFace, FormatMLX} {
		in := Input{Format: format, Out: filepath.Join(t.TempDir(), "out"), Dense: "f16", Simulated: true}
		res, err := writeChecked(t.Context(), x, in)
		require.NoError(t, err, format)
		require.Greater(t, res.NLLCheck.Relative, res.NLLCheck.Tolerance, format)
		require.Contains(t, res.NLLCheck.Warning, "its weights are intact", format)
		card, err := os.ReadFile(res.Card)
		require.NoError(t, err)
		require.Contains(t, string(card), "its weights are intact", format)
	}
}

func TestExportWithOtherWeightsIsBroken(t *testing.T) {
	source, err := model.Open(modeltest.Folder(t))
	require.NoError(t, err)
	defer func() { require.NoError(t, source.Close()) }()
	other, err := model.Open(sensitiveModel(t))
	require.NoError(t, err)
	defer func() { require.NoError(t, other.Close()) }()
	_, err = explainDifference(NLLCheck{Relative: 0.01}, source, nil, other)
	require.ErrorIs(t, err, ErrDiffers)
}

func TestWeightsOfEveryFamilyAreFoundIntact(t *testing.T) {
	for _, c := range modeltest.Checkpoints() {
		source, err := model.Open(c.Write(t))
		require.NoError(t, err)
		defer func() { require.NoError(t, source.Close()) }()
		path := filepath.Join(t.TempDir(), "out.gguf")
		_, err = export.GGUF(path, source, nil, export.GGUFOptions{})
		require.NoError(t, err)
		written, err := model.Open(path)
		require.NoError(t, err)
		defer func() { require.NoError(t, written.Close()) }()
		require.True(t, hasWeights(written, source, nil), c.Name)
	}
}
