package front

import (
	"testing"

	"github.com/paretopress/paretopress/objective"
)

func TestWorth(t *testing.T) {
	baseline := func(id string, bytes int64, kl float64, kinds ...string) Baseline {
		b := Baseline{Compressed: Compressed{ID: id, HeldOut: scored(kl)}, Kinds: kinds}
		b.Bytes = bytes
		return b
	}
	f := Front{Baselines: []Baseline{
		baseline("u", 100, 0.03, "uniform"), baseline("small", 90, 0.09, "Q3_K_M"), baseline("q4", 110, 0.012, "Q4_K_S"),
		baseline("q4m", 130, 0.011, "random", "Q4_K_M"), baseline("q5", 150, 0.005, "Q5_K_M"), {Compressed: Compressed{ID: "unmeasured"}, Kinds: []string{"Q8_0"}},
	}}
	for _, c := range []struct {
		kl      float64
		uniform string
		want    string
	}{
		{0.01, "u", "It is closer to the original than the quantization types of llama.cpp's preset Q4_K_M, which take 30 % more space. A uniformly compressed model of the same size has 3 times the KL divergence."},
		{0.01, "", "It is closer to the original than the quantization types of llama.cpp's preset Q4_K_M, which take 30 % more space."},
		{0.02, "u", "A uniformly compressed model of the same size has 1.5 times the KL divergence."},
		{0.004, "", "It is as good as the quantization types of llama.cpp's preset Q5_K_M, which take 50 % more space. When several models are as good as the original on this text, choose by size and speed."},
		{0.029, "u", ""},
		{0.04, "u", ""},
		{0, "u", ""},
	} {
		if got := f.Worth(100, scored(c.kl), c.uniform); got != c.want {
			t.Errorf("KL %v: %q, want %q", c.kl, got, c.want)
		}
	}
	if got := f.Worth(100, nil, "u"); got != "" {
		t.Errorf("a model without scores: %q", got)
	}
}

// TestAgainst checks that a preset has the smallest point that is as near, also where both have the
// same size or nearly.
func TestAgainst(t *testing.T) {
	point := func(id string, bytes int64, kl float64) Point {
		p := Point{Compressed: Compressed{ID: id, HeldOut: scored(kl)}}
		p.Bytes = bytes
		return p
	}
	f := Front{Points: []Point{{Compressed: Compressed{ID: "unmeasured"}}, point("a", 10000, 0.03), point("b", 20000, 0.01), point("c", 30000, 0.001)}}
	for _, c := range []struct {
		bytes  int64
		kl     float64
		id, by string
	}{
		{9000, 0.05, "", ""}, {9990, 0.09, "a", "3x lower KL"}, {10000, 0.09, "a", "3x lower KL"}, {10000, 0.03, "a", "equal"}, {12500, 0.03, "a", "20 % smaller"},
		{20010, 0.04, "a", "50 % smaller"}, {20010, 0.02, "b", "2x lower KL"}, {20200, 0.02, "b", "1 % smaller"}, {29000, 0.005, "", ""}, {29900, 0.005, "c", "as good"},
	} {
		b := Baseline{Compressed: Compressed{HeldOut: scored(c.kl)}, Kinds: []string{"Q4_K_M"}}
		b.Bytes = c.bytes
		if p, by, ok := f.Against(b); p.ID != c.id || by != c.by || ok != (c.id != "") {
			t.Errorf("%d bytes with KL %v: %s, %q, want %s, %q", c.bytes, c.kl, p.ID, by, c.id, c.by)
		}
	}
	fast := Baseline{Compressed: point("fast", 25000, 0.04).Compressed}
	fast.Decode, f.Points[1].Decode, f.Points[2].Decode = 100, 101, 100
	if p, _, _ := f.Against(fast); p.ID != "b" {
		t.Errorf("a fast preset is replaced by %q, want the point that is as fast", p.ID)
	}
	f.Baselines = []Baseline{{Compressed: Compressed{ID: "q3", HeldOut: scored(0.02)}, Kinds: []string{"Q3_K_S"}}}
	f.Baselines[0].Bytes = 19990
	want := "At the same size, the quantization types of llama.cpp's preset Q3_K_S give 2 times the KL divergence."
	if got := f.Worth(20000, scored(0.01), ""); got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

// scored returns scores with a KL divergence.
func scored(kl float64) *Measured {
	return &Measured{Scores: objective.Scores[objective.Mean]{KL: objective.Mean{Value: kl}}}
}
