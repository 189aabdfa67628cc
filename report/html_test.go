package report

import (
	"bytes"
	"regexp"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/objective"
)

// example returns a run with an answer, a healed point and a baseline.
func example() Run {
	cost := 0.01
	scores := func(kl float64) objective.Scores[objective.Mean] {
		return objective.Scores[objective.Mean]{KL: objective.Mean{Value: kl, Error: kl / 10}, NLL: objective.Mean{Value: 2 + kl, Error: 0.1}}
	}
	return Run{
		ID: "tiny-quant", Method: "guided", Seed: 7, Tokens: 1024, Best: "a1", Model: "</script><b>", Target: "bpw=3", DenseBytes: 3000, Quantized: true,
		Units: []Unit{{Name: "model.layers.0.mlp.down_proj", Levels: []Level{{Name: "rtn-4b-g64", Kept: 4.3, Cost: &cost}, {Name: "rtn-2b-g64", Kept: 2.3, Cost: &cost}}}},
		Models: []Model{
			{ID: "a1", Answer: true, Bytes: 1000, Bits: 2.3, Uniform: "b2", Levels: []int{1}, Scores: scores(0.1)},
			{ID: "a1-healed", Parent: "a1", Bytes: 1010, Bits: 2.4, Levels: []int{1}, Scores: scores(0.05)},
			{ID: "b2", Kinds: []string{"uniform"}, Bytes: 1000, Bits: 2.3, Levels: []int{0}, Scores: scores(0.2)},
		},
		Trials: []Trial{{ID: "a1", Bytes: 1000, Bits: 2.3, Spent: 512, Scores: objective.Scores[*float64]{KL: &cost, NLL: &cost}}, {Step: 1, ID: "c3", Bytes: 900, Spent: 1024}},
	}
}

// TestWriteHTML checks that the page is the same each time, loads nothing, and takes names as text.
func TestWriteHTML(t *testing.T) {
	var page, again bytes.Buffer
	for _, b := range []*bytes.Buffer{&page, &again} {
		if err := WriteHTML(b, []Run{example()}); err != nil {
			t.Fatal(err)
		}
	}
	if !bytes.Equal(page.Bytes(), again.Bytes()) {
		t.Error("the same run gives two pages")
	}
	if load := regexp.MustCompile(`<(link|img|script[^>]* src)|@import|url\(http`).FindString(page.String()); load != "" {
		t.Errorf("the page loads something: %s", load)
	}
	if n := strings.Count(page.String(), "</script>"); n != 4 { // the data, two libraries and the page's own
		t.Errorf("%d scripts end", n)
	}
	for _, want := range []string{`"id":"a1-healed"`, "&lt;/script&gt;&lt;b&gt; at bpw=3", "Copyright 2020-2025 Observable", "default-src 'none'"} {
		if !strings.Contains(page.String(), want) {
			t.Errorf("the page lacks %s", want)
		}
	}
}
