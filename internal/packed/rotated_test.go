package packed

import (
	"math"
	"math/bits"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestRotate compares with the matrix as llama.cpp defines it.
func TestRotate(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	for _, block := range []int{4, 32, 128} {
		x, want := make([]float32, 3*block), make([]float64, 3*block)
		for j := range x {
			x[j] = float32(r.NormFloat64())
			for i := range block {
				want[j/block*block+i] += float64(x[j]) * float64(1-2*(bits.OnesCount(uint(i&j))%2)) / math.Sqrt(float64(block))
			}
		}
		Rotate(x, block)
		require.InDeltaSlice(t, want, x, 1e-5)
	}
}

func TestUnpackRotated(t *testing.T) {
	stored := randomGGML(rand.New(rand.NewPCG(2, 1)), Q8_0, 3, 4)
	m, err := Unpack(Rotated{stored, 64}.Format(), 3, 128, stored.Parts())
	require.NoError(t, err)
	got := make([]float32, 128)
	want := slices.Clone(got)
	m.DecodeRows(1, 1, got)
	stored.DecodeRows(1, 1, want)
	Rotate(want, 64)
	require.Equal(t, want, got)
	for _, format := range []string{"hadamard256-ggml-q8_0", "hadamard48-ggml-q8_0", "hadamard064-ggml-q8_0", "hadamard64-hadamard64-ggml-q8_0", "hadamard"} {
		_, err := Unpack(format, 3, 128, stored.Parts())
		require.Error(t, err, format)
	}
}
