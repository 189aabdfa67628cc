package engine

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
)

// The padding fills a whole tile of the head and a part of another.
func TestIgnoredTokensChangeNoGradient(t *testing.T) {
	const padding, module = 2 * tileCols, "model.layers.0.mlp.down_proj"
	windows := [][]int32{{1, 200, 3, 850, 5, 6, 7}}
	load := func(v modeltest.Version) *Model {
		ck, err := model.Open(v.Folder(t))
		require.NoError(t, err)
		m, err := Load(ck, Options{Threads: 1})
		require.NoError(t, err)
		t.Cleanup(func() {
			m.Close()
			require.NoError(t, ck.Close())
		})
		return m
	}
	gradient := func(padding int) []float32 {
		teacher, student := load(modeltest.Version{Padding: padding}), load(modeltest.Version{Padding: padding, Damaged: true})
		var ignored []int32
		for id := teacher.config.Vocab - padding; id < teacher.config.Vocab; id++ {
			ignored = append(ignored, int32(id))
		}
		teacher.Ignore(ignored)
		taught, err := teacher.Teach(t.Context(), windows, nil, nil)
		require.NoError(t, err)
		row := make([]float32, student.config.FFN)
		loss := Loss{Teacher: taught, Temperature: 2, Mix: 0.5}
		_, err = student.Gradient(t.Context(), windows, nil, loss, func(name string) bool { return name == module }, func(p *Product) error {
			p.Rows(row, 0, 1)
			return nil
		})
		require.NoError(t, err)
		return row
	}
	want := gradient(0)
	require.Positive(t, slices.Max(want))
	require.InDeltaSlice(t, want, gradient(padding), 1e-6)
}

// Every tensor with a row for each token must follow the view, such as Gemma 4's per-layer
// embedding.
func TestReorderedAndPaddedViewOfEveryFamily(t *testing.T) {
	for name, family := range modeltest.ConvertedFamilies() {
		ck, err := model.Open(family.Folder(t))
		require.NoError(t, err, name)
		logProbs := func(ck *model.Checkpoint, ignored, window []int32) []float32 {
			m, err := Load(ck, Options{Threads: 1})
			require.NoError(t, err, name)
			defer m.Close()
			m.Ignore(ignored)
			probs, err := m.LogProbs(t.Context(), window, nil)
			require.NoError(t, err, name)
			return probs
		}
		n := int32(ck.Config().Vocab)
		rows := []int32{-1}
		for id := range n {
			rows = append(rows, n-1-id)
		}
		want := logProbs(ck, nil, []int32{1, 2, 3, 4})
		got := logProbs(ck.WithTokens(rows), []int32{0}, []int32{n - 1, n - 2, n - 3, n - 4})
		require.InDeltaSlice(t, want, got, 1e-5, name)
		require.NoError(t, ck.Close())
	}
}
