package search

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// timedSpace returns units whose smaller levels cost more and take any time.
func timedSpace(seed uint64, units int) (s *Space, table *Table, times [][]int64) {
	rng := rand.New(rand.NewPCG(seed, 1))
	s, table = &Space{Kind: Quant, Loose: true}, &Table{}
	for u := range units {
		unit, weight := Unit{Name: fmt.Sprint("unit", u), Group: "all", Params: 800}, 1+9*rng.Float64()
		var kl []float64
		var row []int64
		for l := range 4 {
			unit.Levels = append(unit.Levels, Choice{Name: fmt.Sprint("level", l), Bytes: int64(600 - 100*l)})
			kl, row = append(kl, weight*float64(int(1)<<(2*l))/1e3), append(row, 100+rng.Int64N(200))
		}
		s.Units, times = append(s.Units, unit), append(times, row)
		table.AddPrices(kl, kl)
	}
	return s, table, times
}

// TestCheapestWithin compares with all candidates: the pick meets both limits, and none that is as
// fast costs less.
func TestCheapestWithin(t *testing.T) {
	const units = 7
	for seed := range uint64(12) {
		s, table, times := timedSpace(seed, units)
		target, costs := Target{Kind: TargetSize, Value: 450 * units}, table.Costs()
		g, err := s.goal(target)
		if err != nil {
			t.Fatal(err)
		}
		fastest, err := s.Fastest(target, times)
		if err != nil {
			t.Fatal(err)
		}
		limit := (sumOf(times, fastest) + sumOf(times, s.cheapest(g, costs, knapsackStates))) / 2
		pick := s.cheapestWithin(g, costs, times, limit, knapsackStates)
		if !s.Meets(target, pick) || sumOf(times, pick) > limit {
			t.Fatalf("seed %d: %v takes %d ns of %d and %d bytes", seed, pick, sumOf(times, pick), limit, s.Bytes(pick))
		}
		c := make(Candidate, units)
		for n := range 1 << (2 * units) {
			for u := range c {
				c[u] = n >> (2 * u) & 3
			}
			if s.Bytes(c) > 450*units {
				continue
			}
			if sumOf(times, c) < sumOf(times, fastest) || sumOf(times, c) <= sumOf(times, pick) && sumOf(costs, c) < sumOf(costs, pick)-1e-12 {
				t.Fatalf("seed %d: %v beats the pick %v or the fastest %v", seed, c, pick, fastest)
			}
		}
	}
}

// TestPace: every trial of a search keeps to its speed, also after the search was restored; without a
// speed, ties go to the faster mix; and a front has faster mixes than the best ones.
func TestPace(t *testing.T) {
	s, table, times := timedSpace(1, 24)
	job := Job{Space: s, Table: table, Target: Target{Kind: TargetSize, Value: 450 * 24}, SeqLen: 8, Windows: 8}
	first := func(p *Pace) ([]Candidate, Optimizer) {
		t.Helper()
		job.Pace = p
		o, err := New(methodGuided, job)
		if err != nil {
			t.Fatal(err)
		}
		return o.Progress().Incumbents, o
	}
	costs := table.Costs()
	best, _ := first(nil)
	if tie, _ := first(&Pace{Times: times}); sumOf(times, tie[0]) >= sumOf(times, best[0]) || sumOf(costs, tie[0]) > (1+TieShare)*sumOf(costs, best[0]) {
		t.Errorf("without a limit %d ns and cost %v, the best has %d and %v", sumOf(times, tie[0]), sumOf(costs, tie[0]), sumOf(times, best[0]), sumOf(costs, best[0]))
	}
	limit := sumOf(times, best[0]) * 9 / 10
	_, o := first(&Pace{Times: times, Limit: limit})
	seen := map[string]bool{}
	for range 7 {
		var results []Result
		for _, trial := range o.Ask(1 << 20) {
			if seen[trial.Candidate.String()] = true; sumOf(times, trial.Candidate) > limit {
				t.Fatalf("%v takes %d ns, the limit is %d", trial.Candidate, sumOf(times, trial.Candidate), limit)
			}
			r := Result{ID: trial.ID}
			r.KL = 1
			if trial.Slope { // towards slower levels
				r.Slope = rounded(table.each(func(u, l int) float64 { return float64(times[u][trial.Candidate[u]]-times[u][l]) / 1e3 }))
			}
			results = append(results, r)
		}
		if err := o.Tell(results); err != nil {
			t.Fatal(err)
		}
		state, err := o.State()
		if err == nil {
			o, err = Restore(s, table, state)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if len(seen) < 2 {
		t.Error("the search took no step")
	}
	job.Pace = &Pace{Times: times, Limit: 24 * 100}
	if _, err := New(methodGuided, job); !errors.Is(err, ErrUnreachable) {
		t.Errorf("a limit below all times: %v", err)
	}
	job.Target = Target{}
	plain, _ := first(&Pace{Times: times})
	if front, _ := first(&Pace{Times: times, Front: true}); len(front) < len(plain)+fasterTargets {
		t.Errorf("%d rungs with speed as an objective, %d without", len(front), len(plain))
	}
}

// TestTwins: a level of the same size that is faster and a little worse is picked only where time
// asks for it, and never for a uniform candidate.
func TestTwins(t *testing.T) {
	s, table := &Space{Kind: Quant, Loose: true, Twins: true}, &Table{}
	var times [][]int64
	for u := range 6 {
		s.Units = append(s.Units, Unit{Name: fmt.Sprint("unit", u), Group: "all", Params: 800, Levels: []Choice{
			{Name: "large", Bytes: 600}, {Name: "good", Bytes: 400}, {Name: "fast", Bytes: 400}, {Name: "small", Bytes: 200}}})
		kl := []float64{1, 4, 5 + float64(u)/10, 16}
		table.AddPrices(kl, kl)
		times = append(times, []int64{200, 200, 100, 200})
	}
	if err := s.Validate(); err != nil {
		t.Fatal(err)
	}
	for limit, want := range map[int64]Candidate{0: {1, 1, 1, 1, 1, 1}, 1000: {2, 2, 1, 1, 1, 1}} {
		c, err := s.CheapestWithin(Target{Kind: TargetSize, Value: 2400}, table.Costs(), Pace{Times: times, Limit: limit})
		if err != nil || !c.Equal(want) {
			t.Errorf("within %d ns: %v, %v", limit, []int(c), err)
		}
	}
	for _, c := range []Candidate{{2, 2, 2, 2, 2, 2}, {2, 3, 2, 3, 2, 3}, {0, 2, 0, 2, 2, 2}} {
		if even := s.Uniform(c); slices.Contains(even, 2) || s.Bytes(even) != s.Bytes(c) {
			t.Errorf("uniform beside %v: %v", []int(c), []int(even))
		}
	}
	if all := s.UniformLevels(); len(all) != 3 {
		t.Errorf("%d uniform candidates", len(all))
	}
	if s.Twins = false; s.Validate() == nil {
		t.Error("levels of one size pass in a space without twins")
	}
}

// TestLargeUnitWithin: the rate at which a large unit becomes fast makes all others fast too, which
// the limit does not ask for.
func TestLargeUnitWithin(t *testing.T) {
	s := &Space{Kind: Quant, Loose: true, Twins: true}
	var costs [][]float64
	var times [][]int64
	for u := range 9 {
		s.Units = append(s.Units, Unit{Name: fmt.Sprint("unit", u), Group: "all", Params: 800, Levels: []Choice{{Name: "good", Bytes: 400}, {Name: "fast", Bytes: 400}}})
		costs, times = append(costs, []float64{0, 1 + float64(u)/100}), append(times, []int64{20, 10})
	}
	costs[4], times[4] = []float64{0, 500}, []int64{1100, 100}
	for limit, want := range map[int64]Candidate{500: {0, 0, 0, 0, 1, 0, 0, 0, 0}, 230: {1, 1, 1, 0, 1, 0, 0, 0, 0}} {
		c, err := s.CheapestWithin(Target{Kind: TargetSize, Value: 3600}, costs, Pace{Times: times, Limit: limit})
		if err != nil || !c.Equal(want) {
			t.Errorf("within %d ns: %v, %v", limit, []int(c), err)
		}
	}
}
