package quant

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/packed"
)

// TestLateScales compares the output errors with those of a sweep whose scales are chosen before,
// on weakly correlated inputs like an expert's.
func TestLateScales(t *testing.T) {
	const rows, cols, tokens = 40, 512, 1024
	r := rand.New(rand.NewPCG(7, 8))
	gram, x := make([]float32, cols*cols), make([]float32, cols)
	for range tokens {
		for j := range x {
			x[j] = float32(r.NormFloat64())
		}
		for j, v := range x {
			kernel.AddScaled(gram[j*cols:][:cols], x, v)
		}
	}
	obs.Shrink(gram, cols, tokens)
	f, err := obs.New(gram, cols, tokens)
	require.NoError(t, err)
	f.Brief, f.LateScales = true, true
	outputError := func(s Spec, w []float32) (sum float64) {
		p, err := s.Build(w, rows, cols, f)
		require.NoError(t, err)
		for row := range rows {
			p.DecodeRows(row, 1, x)
			kernel.AddScaled(x, w[row*cols:][:cols], -1)
			for j, e := range x {
				sum += float64(e) * float64(kernel.Dot(x, gram[j*cols:][:cols]))
			}
		}
		return sum
	}
	for name, test := range map[string]struct {
		size func(i int) float64 // of weight i
		most float64             // ratio of the errors
	}{
		"normal":            {func(int) float64 { return 1 }, 1},
		"uneven sub-blocks": {func(i int) float64 { return math.Pow(0.5, float64(i/32%8)) }, 1.1},
		"tiny":              {func(int) float64 { return 1e-5 }, 1.1},
		"zero":              {func(int) float64 { return 0 }, 1},
	} {
		w := make([]float32, rows*cols)
		for i := range w {
			w[i] = float32(test.size(i) * r.NormFloat64())
		}
		for typ := range forms {
			late, early := outputError(Spec{method: GPTQ, ggml: typ}, w), outputError(Spec{method: ActOrder, ggml: typ}, w)
			most := test.most
			if forms[typ].top == 1 || typ == packed.MXFP4 { // These have few scales to choose from.
				most += 0.03
			}
			assert.LessOrEqual(t, late, most*early, "%s, %v", name, typ)
		}
	}
	huge := make([]float32, cols)
	huge[300] = 1e30
	for _, typ := range []packed.GGMLType{packed.Q4K, packed.IQ4XS} {
		_, err := Spec{method: GPTQ, ggml: typ}.Build(huge, 1, cols, f)
		require.ErrorContains(t, err, "scale", typ)
	}
}
