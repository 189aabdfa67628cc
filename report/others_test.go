package report

import (
	"bytes"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/objective"
)

// TestAddOther: another file is compared with the run's best one that is no larger, also where it
// wins, and not ranked within the noise.
func TestAddOther(t *testing.T) {
	sized := func(id string, bytes int64, kl float64) Model {
		m := Model{ID: id, Name: id, Bytes: bytes}
		m.KL = objective.Mean{Value: kl, Error: kl / 10}
		return m
	}
	run := Run{Models: []Model{sized("small", 1000, 0.2), sized("middle", 2000, 0.02), sized("large", 4000, 0.001)}}
	for i := range run.Models {
		run.Models[i].Name = ""
	}
	for _, c := range []struct {
		other Model
		want  string
	}{
		{sized("worse.gguf", 1995, 0.05), "It has 2.5 times the KL divergence of the run's middle, of the same size."},
		{sized("better.gguf", 2500, 0.01), "It has 2.0 times lower KL divergence than the run's middle, which is 20 % smaller."},
		{sized("tiny.gguf", 500, 0.1), "It has 2.0 times lower KL divergence than the run's small, which is 100 % larger."},
		{sized("equal.gguf", 2000, 0.021), "Within the measurement error it is equal to the run's middle, of the same size. Choose by size and speed."},
		{sized("fine.gguf", 4000, 0.003), "So is the run's large, of the same size. Choose by size and speed."},
	} {
		if got := run.AddOther(c.other); got.Worth != c.want {
			t.Errorf("%s: %q, want %q", c.other.Name, got.Worth, c.want)
		}
	}
	var b bytes.Buffer
	if err := WriteFront(&b, "svg", []Run{run}); err != nil {
		t.Fatal(err)
	}
	if svg := b.String(); !strings.Contains(svg, ">better.gguf<") || !strings.Contains(svg, ">other files<") || strings.Contains(svg, "baselines") {
		t.Error("the plot does not name the other files as such")
	}
}

func TestOtherTokenizerIsNotRankedByKL(t *testing.T) {
	r := Run{Models: []Model{{ID: "ours", Bytes: 100}}}
	m := r.AddOther(Model{Name: "theirs", Bytes: 100, Closeness: "close", TokenizerDifferences: []string{"it adds no BOS token"}})
	want := "Its KL divergence cannot rank it against the run's ours, of the same size, because it adds no BOS token."
	if m.Worth != want || m.Closeness != "close" {
		t.Errorf("got %q and %q, want %q and the given closeness", m.Worth, m.Closeness, want)
	}
}
