package quant

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/packed"
)

// On inputs that it was not calibrated on, each way of rounding must beat the one before it, and a
// free bias must beat a whole zero point on weights that are not centred.
func TestAffineErrors(t *testing.T) {
	const rows, cols, tokens = 40, 128, 1024
	rng := rand.New(rand.NewPCG(1, 2))
	w := make([]float32, rows*cols)
	for i := range w {
		w[i] = float32(rng.NormFloat64() + 4)
	}
	gram := func() []float32 { // of inputs of unequal sizes, each like its neighbour
		sum, x := make([]float32, cols*cols), make([]float32, cols)
		for range tokens {
			last := 0.0
			for j := range x {
				last = 0.9*last + rng.NormFloat64()
				x[j] = float32(last) * float32(1+j%8*(j%8))
			}
			for i := range sum {
				sum[i] += x[i/cols] * x[i%cols]
			}
		}
		return sum
	}
	f, err := obs.New(gram(), cols, tokens)
	require.NoError(t, err)
	other := gram()
	errorOf := func(p packed.Matrix, err error) (sum float64) {
		require.NoError(t, err)
		e := make([]float32, len(w))
		p.DecodeRows(0, rows, e)
		for i := range e {
			e[i] -= w[i]
		}
		for i := range e {
			for j, x := range e[i-i%cols:][:cols] {
				sum += float64(e[i]) * float64(x) * float64(other[i%cols*cols+j])
			}
		}
		return sum
	}
	for _, dtype := range []string{"bf16", "f16"} {
		grouped, err := Parse("rtn-3b-g64")
		require.NoError(t, err)
		before := errorOf(grouped.Build(w, rows, cols, nil))
		for _, method := range []string{"rtn", "imatrix", "cd"} {
			a, err := ParseAffine(method + "-3b-g64-" + dtype)
			require.NoError(t, err)
			now := errorOf(a.Build(w, rows, cols, f))
			require.Less(t, now, 0.95*before, "%v", a)
			before = now
		}
	}
}

func TestAffineEdges(t *testing.T) {
	for _, name := range []string{"gptq-4b-g64-bf16", "cd-7b-g64-bf16", "cd-4b-g16-f16", "cd-4b-gall-f16", "cd-4b-g64-sym-f16", "cd-04b-g64-f16"} {
		_, err := ParseAffine(name)
		require.Error(t, err, name)
	}
	w := make([]float32, 64)
	for j := range 32 {
		w[j] = 3e5 // equal, and too large for binary16; the second group is zeros
	}
	a, err := ParseAffine("rtn-2b-g32-bf16")
	require.NoError(t, err)
	p, err := a.Build(w, 1, 64, nil)
	require.NoError(t, err)
	got := make([]float32, 64)
	p.DecodeRows(0, 1, got)
	require.InDeltaSlice(t, w, got, 3e5/256)
	a, err = ParseAffine("rtn-2b-g32-f16")
	require.NoError(t, err)
	_, err = a.Build(w, 1, 64, nil)
	require.ErrorContains(t, err, "does not fit in 16 bits")
}
