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
	t.Cleanup(func() { require.NoError(t, ck.Close()) })
	m := loaded(t, ck, Options{})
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

func TestTargetsEqualCountedTokens(t *testing.T) {
	ck, err := model.Open(model.Builtin)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, ck.Close()) })
	m := loaded(t, ck, Options{})
	texts, err := m.Generate(t.Context(), []int32{300}, 4, func(_ int, _ []int32, logits []float32) int32 {
		return int32(slices.Index(logits, slices.Max(logits)))
	}, nil)
	require.NoError(t, err)
	text, none := texts[0], func(string) bool { return false }
	want, err := m.Gradient(t.Context(), texts, nil, Loss{Counted: [][]bool{{false, false, true, true}}}, none, nil)
	require.NoError(t, err)

	loss := Loss{Targets: [][]int32{{-1, text[2], text[3]}, {-1, text[2], text[3] ^ 1}}}
	got, err := m.Gradient(t.Context(), [][]int32{text[:3], text[:3]}, nil, loss, none, nil)
	require.NoError(t, err)
	require.Equal(t, want.Windows[0], got.Windows[0])
	require.Equal(t, []bool{true, false}, got.Greedy)

	_, err = m.Gradient(t.Context(), texts, nil, loss, none, nil)
	require.ErrorContains(t, err, "Targets needs")
}
