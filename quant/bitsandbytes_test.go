package quant

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/paretopress/paretopress/internal/packed"
)

// TestBitsAndBytes checks that every weight of nf4 and fp4 is the nearest number with the scale of
// its block, and that the scales err less than bitsandbytes' scales, the largest weights of the
// blocks.
func TestBitsAndBytes(t *testing.T) {
	const rows, cols = 40, 96
	r := rand.New(rand.NewPCG(1, 2))
	w := make([]float32, rows*cols)
	for i := range w {
		w[i] = float32(r.NormFloat64()) / 8
	}
	for _, kind := range []string{"nf4", "fp4"} {
		level, err := ParseBitsAndBytes(kind)
		if err != nil {
			t.Fatal(err)
		}
		got := decodeLevel(t, level, w, rows, cols, nil)
		p, err := level.Build(w, rows, cols, nil)
		if err != nil {
			t.Fatal(err)
		}
		table, _ := packed.FourBitTable(kind)
		nearest := func(x, scale float32) float32 {
			best := float32(math.Inf(1))
			for _, v := range table {
				if math.Abs(float64(v*scale-x)) < math.Abs(float64(best-x)) {
					best = v * scale
				}
			}
			return best
		}
		ours, theirs := 0.0, 0.0
		for i, x := range w {
			block := i / packed.FourBitSpan
			want := nearest(x, p.(*packed.BitsAndBytes).Scale(block))
			if d := math.Abs(float64(got[i]-x)) - math.Abs(float64(want-x)); d > 1e-7 {
				t.Fatalf("%s: %v becomes %v, %v is nearer", kind, x, got[i], want)
			}
			all := w[block*packed.FourBitSpan : min((block+1)*packed.FourBitSpan, len(w))]
			ours += squareOf(got[i] - x)
			theirs += squareOf(nearest(x, max(slices.Max(all), -slices.Min(all))) - x)
		}
		if ours > 0.9*theirs {
			t.Errorf("%s: squared error %g, %g with the largest weights as scales", kind, ours, theirs)
		}
	}
}

func squareOf(x float32) float64 { return float64(x) * float64(x) }
