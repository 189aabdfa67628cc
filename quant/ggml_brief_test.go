package quant

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/paretopress/paretopress/internal/packed"
)

// TestBrief compares the brief search with the full one for every type: on normal weights, with
// outliers, on one side of zero, and so small that the units lose their precision.
func TestBrief(t *testing.T) {
	const rows, cols = 12, 512
	r := rand.New(rand.NewPCG(5, 6))
	importance := make([]float64, cols)
	for j := range importance {
		importance[j] = math.Exp(r.NormFloat64())
	}
	for name, of := range map[string]struct {
		draw func() float64
		most float64 // ratio of the errors
	}{
		"normal":   {r.NormFloat64, 1.06},
		"outliers": {func() float64 { return r.NormFloat64() * math.Exp(0.7*r.NormFloat64()) }, 1.12},
		"positive": {r.ExpFloat64, 1.3},
		"tiny":     {func() float64 { return 1e-5 * r.NormFloat64() }, 1.12},
		"zero":     {func() float64 { return 0 }, 1},
	} {
		w, decoded := make([]float32, rows*cols), make([]float32, rows*cols)
		for i := range w {
			w[i] = float32(of.draw())
		}
		for _, typ := range packed.GGMLTypes() {
			var errs [2]float64
			for i := range errs {
				data, err := roundBlocks(typ, w, rows, cols, importance, nil, i == 1)
				if err != nil {
					t.Fatal(name, typ, err)
				}
				typ.Decode(decoded, data)
				for j, x := range decoded {
					errs[i] += importance[j%cols] * float64(x-w[j]) * float64(x-w[j])
				}
			}
			if !(errs[1] <= of.most*errs[0]) {
				t.Errorf("%s, %v: the brief search has %.3f times the error", name, typ, errs[1]/errs[0])
			}
		}
	}
}
