package engine

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/modeltest"
)

func TestWideInputsGetALowRank(t *testing.T) {
	wide := &tiny{Model: &modeltest.Model{
		Arch: "llama", Layers: 1, Hidden: 32, Heads: 4, KVHeads: 2, HeadDim: 8, FFN: widestFull + 40,
		Vocab: 64, NormEps: 1e-5, Theta: 10000, Tied: true, Positions: 64,
	}}
	wide.Fill()
	windows := wide.Windows(5, 19, 2)
	for _, numerics := range []Numerics{Exact, Fast} {
		lowRank := func(threads int, relay Relay) (got []Gram) {
			relay.LowRank = true
			m := wide.open(t, Options{Threads: threads, Numerics: numerics})
			require.NoError(t, m.CalibrateRelayed(t.Context(), windows, 0, 1, relay, func(_ int, grams []Gram) error {
				got = grams
				return nil
			}))
			return got
		}
		full, got := calibrate(t, wide.open(t, Options{Numerics: numerics}), windows, 0, 1)[0], lowRank(1, Relay{})
		require.Equal(t, got, lowRank(2, Relay{BatchTokens: 1}), "other threads and batches")
		last := len(full) - 1
		require.Equal(t, full[:last], got[:last], "narrow inputs")

		want, down := full[last], got[last]
		require.Nil(t, down.Sum)
		require.Equal(t, want.Peak, down.Peak)
		squares, n := want.Squares(), want.Cols
		require.InEpsilonSlice(t, squares, down.Squares(), 1e-5)
		for i := 0; i < n; i += 37 { // With so few tokens, the loadings lose nothing.
			j, correlation := n-1-i, 0.0
			for at := 0; at < len(down.Loadings); at += n {
				correlation += float64(down.Loadings[at+i]) * float64(down.Loadings[at+j])
			}
			require.InDelta(t, float64(want.Sum[i*n+j])/math.Sqrt(squares[i]*squares[j]), correlation, 1e-4)
		}
	}
}

// Positions that share a row must cancel each other's products, and be spread over all rows.
func TestSketchPlaces(t *testing.T) {
	const rows, rounds = 1024, 16
	counts, signs, firsts := make([]int, rows), make([]float64, rows), map[int]bool{}
	for position := range rows * rounds {
		row, sign := sketchPlace(position, rows)
		counts[row]++
		signs[row] += float64(sign)
		if position%rows == 0 {
			firsts[row] = true
		}
	}
	variance := 0.0
	for row, n := range counts {
		require.Equal(t, rounds, n)
		variance += signs[row] * signs[row] / rows
	}
	require.InEpsilon(t, rounds, variance, 0.15)
	require.Greater(t, len(firsts), rounds-3)
}
