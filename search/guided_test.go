package search

import (
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// TestCheapest compares the picks of the knapsack with the exact optimum of an additive model, in
// spaces whose sizes have a common divisor and in others.
func TestCheapest(t *testing.T) {
	for _, c := range []struct {
		kind, target string
		loose        bool
	}{{Quant, "bpw=3", false}, {Quant, "size=5kB", false}, {Sparsity, "sparsity=0.5", false}, {Quant, "size=24kB", true}, {Quant, "size=22001", true}} {
		for seed := range uint64(4) {
			m := newSynthetic(c.kind, 8, seed, 0)
			if c.loose {
				m = m.blockFormats().embedded()
			}
			g, err := m.space.goal(mustTarget(t, c.target))
			if err != nil {
				t.Fatal(err)
			}
			want := m.optimum(g.sets[0].limit)
			for _, states := range []int64{knapsackStates, 2000} {
				got := m.space.cheapest(g, m.table(1).Costs(), states)
				if !m.space.meets(g, got) {
					t.Errorf("%s, seed %d: %v does not meet the target", c.target, seed, got)
				}
				within := 1e-9
				if states < knapsackStates {
					within = 0.03
				}
				if kl := m.kl(got); kl > want*(1+within) || kl < want*(1-1e-9) {
					t.Errorf("%s, seed %d, %d states: a divergence of %g, the optimum is %g", c.target, seed, states, kl, want)
				}
			}
		}
	}
}

// TestGuidedSteps begins with a table that is off by a factor of up to 4, and checks that the steps
// come near the optimum, at every target of a front too.
func TestGuidedSteps(t *testing.T) {
	for _, c := range []struct {
		kind, target string
		budget       int64
		within       float64
	}{{Quant, "bpw=3", 300, 0.02}, {Sparsity, "sparsity=0.5", 300, 0.02}, {Drop, "drop=0.25", 2000, 0.01}, {Width, "size=4200", 3000, 0.07}, {Quant, "", 3000, 0.05}} {
		for seed := range uint64(2) {
			m := newSynthetic(c.kind, 16, seed, 0.1)
			o := mustNew(t, methodGuided, Job{Space: m.space, Table: m.table(4), Target: mustTarget(t, c.target), Seed: seed, SeqLen: 1, Windows: 40})
			first := o.Progress().Incumbents
			finish(t, o, m, c.budget)
			for i, found := range o.Progress().Incumbents {
				g := o.(*guided).goals[i]
				exact := m.space.cheapest(g, m.table(1).Costs(), knapsackStates)
				if got, want := m.kl(found), m.kl(exact); got > want*(1+c.within) || got > m.kl(first[i]) {
					t.Errorf("%s %s, seed %d, answer %d: a divergence of %.4g, the table's pick has %.4g, the optimum %.4g", c.kind, c.target, seed, i, got, m.kl(first[i]), want)
				}
			}
		}
	}
}

// TestGuidedFailures lets trials fail at random, and all of them from some time on: the search goes
// on as long as anything has a score, and then ends.
func TestGuidedFailures(t *testing.T) {
	m := newSynthetic(Quant, 8, 1, 0.1)
	o := mustNew(t, methodGuided, Job{Space: m.space, Table: m.table(4), Target: mustTarget(t, "bpw=3"), SeqLen: 1, Windows: 20})
	rng := rand.New(rand.NewPCG(1, 1))
	for n := 0; ; n++ {
		trials := o.Ask(1 << 40)
		if trials == nil {
			break
		}
		if n > 1000 {
			t.Fatal("the search does not end")
		}
		results := m.scores(trials)
		for i := range results {
			switch {
			case n > 12 || rng.IntN(3) == 0:
				results[i] = Result{ID: results[i].ID, Failed: true}
			case rng.IntN(5) == 0:
				results[i].KL = math.NaN()
			}
		}
		if err := o.Tell(results); err != nil {
			t.Fatal(err)
		}
	}
	if got := o.Progress().Incumbents[0]; m.space.Check(got) != nil || m.kl(got) > m.kl(m.space.Uniform(got)) {
		t.Errorf("%v is worse than uniform", got)
	}
}

func TestGuidedRejects(t *testing.T) {
	m := newSynthetic(Quant, 2, 1, 0.1)
	job := Job{Space: m.space, Table: m.table(1), Target: mustTarget(t, "bpw=3"), SeqLen: 1, Windows: 20}
	for want, change := range map[string]func(j *Job){
		"needs a table":       func(j *Job) { j.Table = nil },
		"for a space of 12":   func(j *Job) { j.Table = newSynthetic(Quant, 1, 1, 0).table(1) },
		"that are not finite": func(j *Job) { j.Table = m.table(1); j.Table.Errors[3][1] = math.Inf(1) },
		"want 25":             func(j *Job) { j.Table = m.table(1); j.Table.Products[3] = j.Table.Products[3][1:] },
	} {
		j := job
		change(&j)
		if _, err := New(methodGuided, j); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want one with %q", err, want)
		}
	}
	o := mustNew(t, methodGuided, job)
	for !o.Ask(1 << 20)[0].Slope {
		if err := o.Tell(m.scores(o.Ask(1 << 20))); err != nil {
			t.Fatal(err)
		}
	}
	results := m.scores(o.Ask(1 << 20))
	results[0].Slope = slices.Clone(results[0].Slope[1:])
	if err := o.Tell(results); err == nil {
		t.Error("a slope of another space is accepted")
	}
	state, err := o.State()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Restore(m.space, m.table(2), state); err == nil {
		t.Error("a state is restored with another table")
	}
}

// A search of the whole front has an answer for each size that the job names.
func TestSizes(t *testing.T) {
	m := newSynthetic(Quant, 16, 1, 0.1)
	sizes := []Target{mustTarget(t, "size=8kB"), mustTarget(t, "size=11kB")}
	with := mustNew(t, methodGuided, Job{Space: m.space, Table: m.table(2), Sizes: sizes, SeqLen: 1, Windows: 40})
	without := mustNew(t, methodGuided, Job{Space: m.space, Table: m.table(2), SeqLen: 1, Windows: 40})
	finish(t, with, m, 2000)
	answers := with.Progress().Incumbents
	if extra := len(answers) - len(without.Progress().Incumbents); extra != len(sizes) {
		t.Fatalf("%d more answers, want %d", extra, len(sizes))
	}
	for i, target := range sizes {
		c := answers[len(answers)-len(sizes)+i]
		if !m.space.Meets(target, c) || float64(m.space.Bytes(c)) < 0.97*target.Value {
			t.Errorf("the answer for %v has %d bytes", target, m.space.Bytes(c))
		}
	}
}
