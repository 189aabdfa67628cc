package report

import (
	"bytes"
	"math"
	"slices"
	"testing"
)

// TestComparison checks the means over seeds that spend their tokens differently, and the figure.
func TestComparison(t *testing.T) {
	point := func(tokens int64, kl float64) (p SearchPoint) {
		p.Tokens, p.KL.Value = tokens, kl
		return p
	}
	c := Comparison{Model: "tiny", Target: "bpw=3", Budget: 4000,
		Curves: []SearchCurve{
			{Method: "evopress", Points: []SearchPoint{point(600, 0.5), point(1900, 0.25), point(3900, 0.25)}},
			{Method: "evopress", Seed: 1, Points: []SearchPoint{point(700, 0.5), point(2100, 0.125)}},
			{Method: "guided", Points: []SearchPoint{point(0, 0.1)}},
		},
		Baselines: []Baseline{{Kinds: []string{"owl"}, SearchPoint: point(0, 9)}, {Kinds: []string{"uniform"}, SearchPoint: point(0, 2)}, {Kinds: []string{KindOriginal}, SearchPoint: point(0, 1e-9)}},
	}
	seeds := c.Methods()[0]
	got := seeds.curve(c.Budget)
	near := func(a, b float64) bool { return math.Abs(a-b) < 1e-12 }
	if !slices.Equal(got.X, []float64{700, 1900, 3900}) || !slices.Equal(got.Y, []float64{0.5, 0.375, 0.1875}) || !slices.EqualFunc(got.Error, []float64{0, 0.125, 0.0625}, near) {
		t.Errorf("the curve is %+v", got)
	}
	if _, ok := seeds.Mean(650, SearchPoint.Perplexity); ok {
		t.Error("a seed has an answer before its first")
	}
	var b bytes.Buffer
	if err := c.WritePlot(&b, "c.svg"); err != nil {
		t.Fatal(err)
	}
	checkTexts(t, b.String(), "evopress", "guided", "uniform: 2.00", "OWL: 9.00 (off-scale)", "!original: 1.00e-09", "tiny at bpw=3: mean ± standard error over 2 seeds")
}

// TestLogTicks checks that an axis has enough numbers and not too many, however narrow or wide it is.
func TestLogTicks(t *testing.T) {
	for low := 1e-5; low < 1e7; low *= 3.7 {
		for _, ratio := range []float64{1.02, 1.3, 2, 4.9, 5, 29, 31, 900, 9e4, 1e7} {
			var labels []string
			for _, tick := range (logTicks{}).Ticks(low, low*ratio) {
				labels = append(labels, tick.Label)
			}
			if n := len(labels); n < 3 || n > 11 || len(slices.Compact(slices.Clone(labels))) < n {
				t.Errorf("%g to %g: %q", low, low*ratio, labels)
			}
		}
	}
}
