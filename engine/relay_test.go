package engine

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// Each block runs once, on other threads and in other batches than the block before it.
func TestRelayedBlocksGiveTheSameGrams(t *testing.T) {
	for name, tiny := range tinyModels() {
		for _, numerics := range []Numerics{Exact, Fast} {
			var models [2]*Model
			for i := range models {
				models[i] = tiny.open(t, Options{Threads: i + 1, Numerics: numerics})
			}
			windows, blocks := tiny.Windows(5, 9, 2), models[0].Config().Layers+1
			want := calibrate(t, models[0], windows, 0, blocks)
			states := make([][]float32, len(windows))
			for block := range blocks {
				relay := Relay{
					Receive:     func(w int, state []float32) error { copy(state, states[w]); return nil },
					Send:        func(w int, state []float32) error { states[w] = slices.Clone(state); return nil },
					Progress:    func(computed, _ int) { require.Equal(t, block, computed, "the computed block") },
					BatchTokens: block % 2,
				}
				var got []Gram
				visit := func(_ int, grams []Gram) error { got = grams; return nil }
				require.NoError(t, models[block%2].CalibrateRelayed(t.Context(), windows, block, block+1, relay, visit))
				require.Equal(t, want[block], got, "%s, %v, block %d", name, numerics, block)
			}
		}
	}
}
