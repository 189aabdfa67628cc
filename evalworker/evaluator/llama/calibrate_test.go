package llama

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
)

// mixture loads a model whose Gram matrices are wider than one strip.
func mixture(t *testing.T) *Model {
	path := filepath.Join(t.TempDir(), "m.gguf")
	require.NoError(t, os.WriteFile(path, modeltest.Mixture().Bytes(), 0o644))
	return acquire(t, pool(t), evaluator.Key{Ref: path, Evaluator: Name}).Evaluator.(*Model)
}

func allGrams(t *testing.T, m *Model, windows [][]int32) (all []evaluator.Gram) {
	collect := func(_ int, grams []evaluator.Gram) error {
		all = append(all, grams...)
		return nil
	}
	require.NoError(t, m.Calibrate(t.Context(), windows, 0, m.config.Layers+1, collect, nil))
	return all
}

func TestCalibrationInSeveralPassesGivesTheSameGrams(t *testing.T) {
	m, windows := mixture(t), text(20, 30)
	want, work := allGrams(t, m, windows), m.CalibrationWork(windows)
	m.load.Cache = 1
	require.Equal(t, want, allGrams(t, m, windows))
	require.Greater(t, m.CalibrationWork(windows), work)
}

// The first input for a repeated token is its normalized embedding x, so XᵀX is a multiple of xᵀx.
func TestGramOfOneTokenIsAnOuterProduct(t *testing.T) {
	m := mixture(t)
	g := allGrams(t, m, [][]int32{{0, 0}})[0]
	x, norm := make([]float32, g.Cols), make([]float32, g.Cols)
	embedding, err := model.Dense(m.checkpoint, "token_embd.weight")
	require.NoError(t, err)
	embedding.DecodeRows(0, 1, x)
	scales, err := m.checkpoint.Tensor("blk.0.attn_norm.weight")
	require.NoError(t, err)
	scales.DecodeRows(0, 1, norm)
	for j := range x {
		x[j] *= norm[j]
	}
	factor := g.Sum[0] / (x[0] * x[0])
	for i, got := range g.Sum {
		if want := factor * x[i/g.Cols] * x[i%g.Cols]; !near(float64(got), float64(want), 1e-5) {
			t.Fatalf("row %d, column %d: got %v, want %v", i/g.Cols, i%g.Cols, got, want)
		}
	}
}
