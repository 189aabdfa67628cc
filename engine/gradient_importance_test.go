package engine

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/model"
)

func TestImportanceSumsSquaresOverWindows(t *testing.T) {
	ck, err := model.Open(model.Builtin)
	require.NoError(t, err)
	defer func() { require.NoError(t, ck.Close()) }()
	m, err := Load(ck, Options{})
	require.NoError(t, err)
	defer m.Close()
	windows := [][]int32{{5, 300, 41, 7}, {90, 12, 600, 8, 77, 3}}
	const runs = 2
	for _, name := range []string{"model.layers.4.self_attn.o_proj", "model.layers.4.input_layernorm.weight"} {
		stored, err := ck.Tensor(name)
		require.NoError(t, err)
		w := model.Decode(stored.Weights())
		gradient := func(windows [][]int32, sink func(*Product) error) {
			_, err := m.Gradient(t.Context(), windows, nil, Loss{Predictions: 1}, func(n string) bool { return n == name }, sink)
			require.NoError(t, err)
		}
		var want, got [runs]float32
		for one := range slices.Chunk(windows, 1) {
			dense := make([]float32, len(w.Data))
			gradient(one, func(p *Product) error { p.Rows(dense, 0, w.Rows); return nil })
			var sums [runs]float64
			for i, g := range dense {
				sums[i%w.Cols*runs/w.Cols] += float64(g * w.Data[i])
			}
			for run, sum := range sums {
				want[run] += float32(sum * sum)
			}
		}
		gradient(windows, func(p *Product) error {
			importance, err := p.Importance(w, runs)
			copy(got[:], importance)
			return err
		})
		require.InEpsilonSlice(t, want[:], got[:], 1e-3, name)
	}
}
