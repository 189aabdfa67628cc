package search

import (
	"slices"
	"strings"
	"testing"
)

func settingsJob() Job {
	s := &Space{Kind: Quant}
	for _, name := range []string{"a", "b", "c", "d", "e", "f", "g", "h"} {
		s.Units = append(s.Units, Unit{Name: name, Params: 800, Group: "g", Levels: []Choice{{Name: "4", Bytes: 400}, {Name: "3", Bytes: 300}, {Name: "2", Bytes: 200}}})
	}
	return Job{Space: s, Target: Target{Kind: TargetBits, Value: 3}, Budget: 1 << 30, SeqLen: 100, Windows: 8}
}

// The trials of a search must be those that its settings ask for and that its plan says.
func TestSettingsShapeTheSearch(t *testing.T) {
	job := settingsJob()
	published, err := PublishedSchedule(Quant, job.SeqLen, 0, 0)
	if err != nil {
		t.Fatal(err)
	}
	job.Schedule, job.Settings = &published, Settings{Generations: 2, Offspring: 6, Survivors: []int{3, 1}, Tokens: []int{150, 1000}, Mutations: 2}
	plan, err := PlanOf(methodEvoPress, job)
	if err != nil {
		t.Fatal(err)
	}
	if want := "EvoPress's algorithm: up to 2 generations, 6 offspring of up to 2 mutations, survivors 3,1 on 200,800 tokens, since the text is too short for 200,1000"; plan.String() != want {
		t.Errorf("the plan is %q, want %q", plan, want)
	}

	o, err := New(methodEvoPress, job)
	if err != nil {
		t.Fatal(err)
	}
	var stages [][2]int // candidates and windows
	for trials := o.Ask(job.Budget); trials != nil; trials = o.Ask(job.Budget) {
		stages = append(stages, [2]int{len(trials), len(trials[0].Windows)})
		var results []Result
		for _, trial := range trials {
			r := Result{ID: trial.ID}
			r.KL = 1 + float64(trial.Candidate[0])
			results = append(results, r)
		}
		if err := o.Tell(results); err != nil {
			t.Fatal(err)
		}
	}
	if want := ([][2]int{{6, 2}, {4, 8}, {6, 2}, {4, 8}}); !slices.Equal(stages, want) { // the parent joins the last stage
		t.Errorf("stages %v, want %v", stages, want)
	}
}

func TestPlans(t *testing.T) {
	job := settingsJob()
	job.Budget = 50_000
	plan, err := PlanOf(methodEvoPress, job)
	if err != nil {
		t.Fatal(err)
	}
	if plan.Published || plan.Wanted != nil || !strings.Contains(plan.String(), "merged candidates") {
		t.Errorf("the scaled schedule is described as %q", plan)
	}

	job.Settings = Settings{Survivors: []int{4, 2, 1}}
	_, err = New(methodEvoPress, job)
	if err == nil || !strings.Contains(err.Error(), "for a schedule of 2 stages") {
		t.Errorf("survivors without their tokens: %v", err)
	}

	job.Target, job.Settings = Target{}, Settings{Population: 6}
	o, err := New(methodNSGA2, job)
	if err != nil {
		t.Fatal(err)
	}
	if n := len(o.Ask(job.Budget)); n > 6 { // fewer without duplicates
		t.Errorf("%d candidates in a population of 6", n)
	}
	job.Settings.Population = 100 // more than any budget gives
	o, err = New(methodNSGA2, job)
	if err != nil {
		t.Fatal(err)
	}
	if n := len(o.Ask(job.Budget)); n <= 6 {
		t.Errorf("%d candidates in a population of 100", n)
	}
	state, err := o.State()
	if err != nil {
		t.Fatal(err)
	}
	_, err = Restore(job.Space, nil, state)
	if err != nil {
		t.Fatal(err)
	}
}
