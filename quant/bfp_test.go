package quant

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/paretopress/paretopress/internal/obs/obstest"
)

// TestBFP compares with the format as it is defined, with the largest weight's exponent.
func TestBFP(t *testing.T) {
	const rows, cols = 12, 70
	w := obstest.Weights(rand.New(rand.NewPCG(39, 40)), rows*cols)
	for _, level := range []string{"bfp-2b-g7", "bfp-4b-g32", "bfp-8b-gall"} {
		b, err := ParseBFP(level)
		if err != nil {
			t.Fatal(err)
		}
		got := decodeLevel(t, b, w, rows, cols, nil)
		clipped := 0
		for i := range rows {
			for first := 0; first < cols; first += b.layout.Span(cols) {
				from, to := i*cols+first, i*cols+min(first+b.layout.Span(cols), cols)
				top := max(slices.Max(w[from:to]), -slices.Min(w[from:to]))
				unit := math.Exp2(math.Floor(math.Log2(float64(top))) + 2 - float64(b.layout.Bits))
				most := math.Exp2(float64(b.layout.Bits-1)) - 1
				var plain, sum float64
				for j, v := range w[from:to] {
					d := min(max(math.RoundToEven(float64(v)/unit), -most), most)*unit - float64(v)
					plain += d * d
					d = float64(got[from+j]) - float64(v)
					sum += d * d
					if m := float64(got[from+j]) / (unit / 2); m != math.Trunc(m) {
						t.Fatalf("%s: %v is no multiple of %v", level, got[from+j], unit/2)
					}
				}
				if sum > plain*(1+1e-9) {
					t.Errorf("%s: a group errs by %g, with the exponent of its largest weight by %g", level, sum, plain)
				} else if sum < plain*(1-1e-9) {
					clipped++
				}
			}
		}
		if level == "bfp-4b-g32" && clipped == 0 {
			t.Errorf("%s: every group has its largest weight's exponent", level)
		}
	}
	if _, err := (BFP{}).Build([]float32{1, float32(math.Inf(1))}, 1, 2, nil); err == nil {
		t.Error("an infinite weight is stored")
	}
}

// TestLayoutNames checks the names of levels with a layout after the method.
func TestLayoutNames(t *testing.T) {
	parsed(t, ParseBFP, "bfp-4b-g32")
	parsed(t, ParseNUPES, "nupes-8b-gall")
	parsed(t, ParseDGQ, "dgq-7b-g1")
	for _, name := range []string{"bfp", "bfp-4b", "bfp-9b-g32", "bfp-4b-g32-sym", "rtn-4b-g32", "bfp-q4_K", "bfp-int8"} {
		if b, err := ParseBFP(name); err == nil {
			t.Errorf("%s reads as %v", name, b)
		}
	}
	if d, err := ParseDGQ("dgq-8b-g64"); err == nil {
		t.Errorf("dgq-8b-g64 reads as %v", d)
	}
}
