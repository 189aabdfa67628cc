package quant

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/obs/obstest"
)

// TestOtherInputs judges levels by inputs that they were not calibrated on, of which a matrix has
// seen two for each column: there the shrunk Gram matrix must do better than the plain one, and
// better than no calibration.
func TestOtherInputs(t *testing.T) {
	const rows, cols = 16, 256
	for _, c := range []struct {
		tokens int
		level  string
		most   float64 // of the error with the plain Gram matrix
	}{
		{2 * cols, "gptq-3b-g64", 0.95},
		{2 * cols, "cd-3b-g64", 0.9},
		{2 * cols, "cd-4b-g64", 0.9},
		{2 * cols, "cd-q4_K", 0.9},
		{2 * cols, "cd-iq3_xxs", 0.95},
		{16 * cols, "cd-3b-g64", 1.02}, // enough tokens: no harm
	} {
		r := rand.New(rand.NewPCG(17, 3))
		plain, shrunk, none := 0.0, 0.0, 0.0
		for range 3 {
			w := heavy(r, rows*cols)
			halves := obstest.Halves(r, cols, c.tokens)
			errorOf := func(level string, gram []float32) float64 {
				var f *obs.Factor
				if gram != nil {
					var err error
					if f, err = obs.New(gram, cols, c.tokens); err != nil {
						t.Fatal(err)
					}
				}
				_, q := build(t, level, w, rows, cols, f)
				return outputError(w, q, halves[1], rows, cols)
			}
			plain += errorOf(c.level, halves[0])
			less := slices.Clone(halves[0])
			obs.Shrink(less, cols, c.tokens)
			shrunk += errorOf(c.level, less)
			none += errorOf("rtn-3b-g64", nil)
		}
		t.Logf("%s, %d tokens: %.3f of the error with the plain Gram matrix, %.3f of the error of rtn-3b-g64", c.level, c.tokens, shrunk/plain, shrunk/none)
		if shrunk > c.most*plain || shrunk > none {
			t.Errorf("%s, %d tokens: error %.3g, with the plain Gram matrix %.3g, of rtn-3b-g64 %.3g", c.level, c.tokens, shrunk, plain, none)
		}
	}
}
