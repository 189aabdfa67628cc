package search

import (
	"flag"
	"slices"
	"testing"

	"github.com/paretopress/paretopress/internal/modeltest"
)

var seeds = flag.Uint64("seeds", 1, "number of seeds with which genetic algorithms are compared")

// TestNSGA2 compares the front of the true divergences of its answers with that of random search at
// the same budget, and checks that a table, even one that is off by a factor of 3, gives it a
// better start.
func TestNSGA2(t *testing.T) {
	modeltest.Slow(t)
	gains := map[string][]float64{}
	for seed := range *seeds {
		m := newSynthetic(Quant, 12, seed, 0.2)
		job := Job{Space: m.space, Seed: seed, Budget: 800, SeqLen: 1, Windows: 20}
		volume := func(method string, job Job) float64 {
			o := mustNew(t, method, job)
			finish(t, o, m, job.Budget)
			smallest := make(Candidate, len(m.space.Units))
			for u := range smallest {
				smallest[u] = len(m.space.Units[u].Levels) - 1
			}
			var points [][]float64
			for _, c := range o.Progress().Incumbents {
				points = append(points, []float64{float64(m.space.Bytes(c)), m.kl(c)})
			}
			return Hypervolume(points, []float64{float64(m.space.Bytes(make(Candidate, len(smallest)))), m.kl(smallest)})
		}
		random, cold, predicted := volume(methodRandom, job), volume(methodNSGA2, job), volume(methodLINAS, job)
		job.Table = m.table(3)
		warm := volume(methodNSGA2, job)
		t.Logf("seed %d: random %.4g, nsga2 %.4g, linas %.4g, nsga2 from a table %.4g", seed, random, cold, predicted, warm)
		gains["nsga2"], gains["linas"] = append(gains["nsga2"], cold/random), append(gains["linas"], predicted/random)
		if cold <= random || predicted <= cold || warm <= cold {
			t.Errorf("seed %d: hypervolumes of random search %g, nsga2 %g, linas %g and nsga2 from a table %g", seed, random, cold, predicted, warm)
		}
	}
	for method, gain := range gains {
		slices.Sort(gain)
		t.Logf("%s: %.3f to %.3f times the hypervolume of random search, median %.3f", method, gain[0], gain[len(gain)-1], gain[len(gain)/2])
	}
}

// TestNSGA2Unaffordable checks that the table's picks are the answers if the budget does not
// suffice for a single population.
func TestNSGA2Unaffordable(t *testing.T) {
	m := newSynthetic(Quant, 12, 1, 0.2)
	o := mustNew(t, methodNSGA2, Job{Space: m.space, Budget: 3, SeqLen: 1, Windows: 20, Table: m.table(1)})
	if trials := o.Ask(3); trials != nil {
		t.Fatalf("%d trials for 3 tokens", len(trials))
	}
	answers := o.Progress().Incumbents
	for _, c := range answers {
		if !m.space.Cheapest(c, m.table(1).Costs()).Equal(c) {
			t.Errorf("the table does not pick %s", c)
		}
	}
	if len(answers) == 0 {
		t.Error("no answer")
	}
}
