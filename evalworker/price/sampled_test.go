package price

import (
	"math"
	"slices"
	"testing"

	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
)

// TestPricings checks which levels are priced in which modules.
func TestPricings(t *testing.T) {
	levels := []search.Choice{{Name: "q8_0", Bytes: 1088}, {Name: "iq4_nl", Bytes: 576}, {Name: "q2_K", Bytes: 336}}
	s := &search.Space{Units: []search.Unit{{Name: "model.embed_tokens", Params: 1024, Levels: levels}}}
	for _, b := range []string{"0", "1", "2", "3", "4", "5", "6", "7"} {
		s.Units = append(s.Units, search.Unit{Name: "model.layers." + b + ".mlp.up_proj", Params: 1024, Levels: levels})
	}
	r, err := rundir.New("", jobs.Run{}, s)
	if err != nil {
		t.Fatal(err)
	}
	var all []string
	for module, p := range pricings(r) {
		if p.base.String() != "iq4_nl" {
			t.Errorf("%s: every module is priced at %s", module, p.base)
		}
		if len(p.levels) == len(levels) {
			all = append(all, module)
		} else if len(p.levels) != 1 || p.levels[0].String() != "iq4_nl" {
			t.Errorf("%s is priced at %v", module, p.levels)
		}
	}
	slices.Sort(all)
	if want := []string{"model.embed_tokens", "model.layers.1.mlp.up_proj", "model.layers.4.mlp.up_proj", "model.layers.6.mlp.up_proj"}; !slices.Equal(all, want) {
		t.Errorf("all levels are priced in %v, want %v", all, want)
	}
}

// TestRatios checks that a module like those of reference gets their prices.
func TestRatios(t *testing.T) {
	one := priceTable{products: []float64{1, 1, 1, 4}, squares: []float64{2, 10}, errors: []float64{3, 9}}
	double := func(t priceTable) priceTable {
		out := priceTable{slices.Clone(t.products), slices.Clone(t.squares), slices.Clone(t.errors)}
		addTo(out.products, t.products)
		addTo(out.squares, t.squares)
		addTo(out.errors, t.errors)
		return out
	}
	known := []priceTable{one, double(one), double(double(one))}
	want := double(double(double(one)))
	got := ratiosOf(known, 0).from(priceTable{[]float64{8, 0, 0, 0}, []float64{16, 0}, []float64{24, 0}}, 0)
	for _, p := range [][2][]float64{{got.products, want.products}, {got.squares, want.squares}, {got.errors, want.errors}} {
		for i := range p[0] {
			if math.Abs(p[0][i]-p[1][i]) > 1e-12 {
				t.Errorf("got %v, want %v", got, want)
			}
		}
	}
}

// TestSampleOf checks that samples stand for all rows, and have all tokens of a text.
func TestSampleOf(t *testing.T) {
	text := [][]int32{{5, 9, 5}, {700}}
	for module, rows := range map[string]int{"model.layers.0.mlp.up_proj": 1000, "model.layers.0.self_attn.k_proj": 16, "model.embed_tokens": 5000, "lm_head": 300} {
		if module == "lm_head" {
			text = text[:1]
		}
		s := blockSample(module, rows, SampleRows)
		if !model.IsInBlock(module) {
			s = tokenSample(module, rows, text)
		}
		sum := 0.0
		for _, n := range s.counts {
			sum += n
		}
		if math.Abs(sum-float64(rows)) > 1e-6 || !slices.IsSorted(s.rows) || len(s.rows) != len(slices.Compact(slices.Clone(s.rows))) {
			t.Errorf("%s: %d rows stand for %v of %d", module, len(s.rows), sum, rows)
		}
		if s.together && (!slices.Contains(s.rows, 5) || !slices.Contains(s.rows, 9)) {
			t.Errorf("%s: tokens of the text are missing", module)
		}
	}
}
