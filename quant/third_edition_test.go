package quant

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/kernel/kerneltest"
	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/obs/obstest"
	"github.com/paretopress/paretopress/internal/packed"
)

// TestThirdEditionErrors compares the errors on held-out inputs with those of the second edition.
func TestThirdEditionErrors(t *testing.T) {
	const rows, cols, tokens = 40, 512, 1024
	r := rand.New(rand.NewPCG(3, 4))
	grams := obstest.Halves(r, cols, tokens)
	obs.Shrink(grams[0], cols, tokens)
	second, err := obs.SecondEdition.New(nil, grams[0], cols, tokens)
	require.NoError(t, err)
	third, err := obs.ThirdEdition.New(nil, grams[0], cols, tokens)
	require.NoError(t, err)
	for name, test := range map[string]struct {
		size func(i int) float64 // of weight i
		most float64             // ratio of the errors
	}{
		"normal":            {func(int) float64 { return 1 }, 1.05},
		"uneven sub-blocks": {func(i int) float64 { return math.Pow(0.7, float64(i/32%8)) }, 1.15},
		"tiny":              {func(int) float64 { return 1e-4 }, 1.15},
		"zero":              {func(int) float64 { return 0 }, 1},
	} {
		w := make([]float32, rows*cols)
		for i := range w {
			w[i] = float32(test.size(i) * r.NormFloat64())
		}
		for _, typ := range packed.GGMLTypes() {
			level := "cd-" + typ.String()
			got, want := heldOutError(t, level, w, third, grams[1]), heldOutError(t, level, w, second, grams[1])
			assert.LessOrEqual(t, got, test.most*want, "%s, %v: %.3f times the error", name, typ, got/want)
		}
	}
	huge := make([]float32, cols)
	huge[300] = 1e30
	for _, typ := range []packed.GGMLType{packed.Q4K, packed.IQ4XS, packed.IQ2S} {
		_, err := Spec{method: CD, ggml: typ}.Build(huge, 1, cols, third)
		require.ErrorContains(t, err, "scale", typ)
	}
}

// heldOutError returns the squared error of a level's outputs for the inputs of a Gram matrix.
func heldOutError(t *testing.T, level string, w []float32, f *obs.Factor, gram []float32) float64 {
	t.Helper()
	cols := f.Cols()
	rows := len(w) / cols
	var s interface {
		Build([]float32, int, int, *obs.Factor) (packed.Matrix, error)
	}
	s, err := Parse(level)
	if IsAffine(level) {
		s, err = ParseAffine(level)
	}
	require.NoError(t, err)
	p, err := s.Build(w, rows, cols, f)
	require.NoError(t, err, level)
	errs, products, h := make([]float32, len(w)), make([]float32, len(w)), kernel.NewPanels(cols, cols)
	p.DecodeRows(0, rows, errs)
	kernel.AddScaled(errs, w, -1)
	h.Pack(0, gram, cols)
	kernel.MatMul(products, cols, errs, cols, rows, h, 0, h.Panels(), false)
	return float64(kernel.Dot(errs, products))
}

// lowRankOf returns the factor of low rank for some inputs, one in each row.
func lowRankOf(t *testing.T, inputs []float32, cols int) *obs.Factor {
	t.Helper()
	low := obs.LowRank{Squares: make([]float32, cols), Loadings: obs.Reduce(nil, slices.Clone(inputs), cols)}
	for i, x := range inputs {
		low.Squares[i%cols] += float32(x * x)
	}
	f, err := obs.NewLowRank(low, len(inputs)/cols)
	require.NoError(t, err)
	return f
}

// gramOfRows returns the Gram matrix of some inputs, one in each row.
func gramOfRows(inputs []float32, cols int) []float32 {
	gram := make([]float32, cols*cols)
	for x := range slices.Chunk(inputs, cols) {
		for j, v := range x {
			kernel.AddScaled(gram[j*cols:][:cols], x, v)
		}
	}
	return gram
}

// Every format that a run quantizes to by default must gain from a low rank.
func TestLowRankFeedback(t *testing.T) {
	const rows, cols = 32, 256
	r := rand.New(rand.NewPCG(5, 6))
	inputs := obstest.Weights(r, 24*cols)
	f, gram := lowRankOf(t, inputs, cols), gramOfRows(inputs, cols)
	w := obstest.Weights(r, rows*cols)
	for level, without := range map[string]string{
		"cd-q4_K": "imatrix-q4_K", "cd-iq3_xxs": "imatrix-iq3_xxs",
		"cd-4b-g128-sym": "rtn-4b-g128-sym", "cd-4b-g64-bf16": "imatrix-4b-g64-bf16",
	} {
		assert.Less(t, heldOutError(t, level, w, f, gram), 0.6*heldOutError(t, without, w, f, gram), level)
	}
}

// TestThirdEditionBits holds the levels that a run builds, with a full Gram matrix and with a low
// rank. Stored runs resume only if these stay the same, on every CPU and in pieces of any size.
func TestThirdEditionBits(t *testing.T) {
	const cols = 256
	want := map[string][2]string{
		"iq1_s":   {"4eda78efd8630a0a", "1d17ae1e95ae3000"},
		"iq1_m":   {"6d2f23f32dc069e4", "7325eba7215d30fc"},
		"iq2_xxs": {"686fbb13e42364b1", "6c8d0e4d4b34233b"},
		"iq2_xs":  {"b88266b3ffe18ac0", "56937af383d371fc"},
		"iq2_s":   {"0169711864fb6eaf", "c734b400d7d59d6b"},
		"iq3_xxs": {"0366854617e3e769", "bd209cada06eddc0"},
		"iq3_s":   {"961d614e80193323", "21f4f5906c1b130f"},
		"q2_K":    {"5658cafd7303d504", "45e2f0f9ddba245a"},
		"iq4_xs":  {"1e95bdcd44ba357d", "3939e4f5ce36b7ea"},
		"q6_K":    {"3d0a5a9e1dd2a3a8", "fa199f504b484884"},
		"q5_0":    {"e72f42d6f0159331", "e70fed343204012f"},
		"4b-g64":  {"526669d9c55825e4", "f49bedeca5b73431"},
	}
	r, sketch := rand.New(rand.NewPCG(7, 8)), make([]float32, 20*cols)
	for i := range sketch {
		sketch[i] = float32((r.IntN(41) - 20) * (1 + i%cols%3))
	}
	kerneltest.EachVariant(t, kernel.Active(), kernel.Variants(), kernel.Use, func(t *testing.T) {
		low := lowRankOf(t, sketch, cols)
		for form, digests := range want {
			for i, digest := range digests {
				build := func(w []float32, rows, cols int, f *obs.Factor) (packed.Matrix, error) {
					f, w, rows = [2]*obs.Factor{f, low}[i], awkwardRows(w, cols), rows-5
					all, decoded := build(t, "cd-"+form, w, rows, cols, f)
					_, last := build(t, "cd-"+form, w[len(w)-cols:], 1, cols, f)
					assert.Equal(t, decoded[len(w)-cols:], last, "%s: a row depends on the others", form)
					return all, nil
				}
				assert.Equal(t, digest, obstest.Digest(t, obs.ThirdEdition, cols, build), "%s, factor %d", form, i)
			}
		}
	})
}
