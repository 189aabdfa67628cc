package search

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
)

// sharedSpace has one width for the MLPs of four layers, of which the last three can be dropped.
func sharedSpace(t *testing.T) *Space {
	s := &Space{Kind: Width, Loose: true, Units: []Unit{{Name: "mlps", Params: 120, Levels: []Choice{
		{Name: LevelDense, Bytes: 240}, {Name: "width-2", Bytes: 160}, {Name: "width-1", Bytes: 80},
	}}}}
	for b := range 4 {
		attn, mlp := fmt.Sprint(b, ".attn"), fmt.Sprint(b, ".mlp")
		levels := []Choice{{Name: LevelDense, Bytes: 30}, {Name: LevelDrop}}[:min(b+1, 2)]
		s.Units = append(s.Units, Unit{Name: fmt.Sprint(b, ".layer"), Group: "layers", Params: 15, Levels: levels, Modules: []string{attn, mlp}})
		s.Units[0].Modules, s.Units[0].Owners = append(s.Units[0].Modules, mlp), append(s.Units[0].Owners, b+1)
	}
	if err := s.Validate(); err != nil {
		t.Fatal(err)
	}
	return s
}

func TestSharedConfig(t *testing.T) {
	s, c := sharedSpace(t), Candidate{1, 0, 1, 0, 1}
	if got := s.Bytes(c); got != 2*(40+30) {
		t.Errorf("got %d bytes, want 140", got)
	}
	want := [][2]string{
		{"0.mlp", "width-2"}, {"2.mlp", "width-2"}, {"0.attn", "dense"}, {"1.attn", "drop"},
		{"1.mlp", "drop"}, {"2.attn", "dense"}, {"3.attn", "drop"}, {"3.mlp", "drop"},
	}
	if got := s.Config(c); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// TestSharedKnapsack compares the knapsack with a search through all candidates.
func TestSharedKnapsack(t *testing.T) {
	s, costs := sharedSpace(t), [][]float64{{0, 3, 9}, {0}, {0, 5}, {0, 1}, {0, 7}}
	for size := int64(50); size <= 360; size += 10 {
		least := math.Inf(1)
		for i := range 3 * 8 {
			if c := (Candidate{i / 8, 0, i & 1, i >> 1 & 1, i >> 2 & 1}); s.Bytes(c) <= size {
				least = min(least, s.sumOfCosts(c, costs))
			}
		}
		got, err := s.CheapestAt(Target{TargetSize, float64(size)}, costs)
		if err != nil {
			t.Fatal(err)
		}
		if cost := s.sumOfCosts(got, costs); s.Bytes(got) > size || cost != least {
			t.Errorf("got %d bytes at cost %v, want at most %d at cost %v", s.Bytes(got), cost, size, least)
		}
	}
}

func TestSharedBaselinesFit(t *testing.T) {
	s := sharedSpace(t)
	for size := int64(50); size <= 360; size += 10 {
		random, err := s.RandomCandidates(Target{TargetSize, float64(size)}, 5, 1)
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range append(random, s.Uniform(random[0])) {
			if s.Bytes(c) > size {
				t.Errorf("%v has %d bytes, want at most %d", c, s.Bytes(c), size)
			}
		}
	}
}

func TestOwnersAreChecked(t *testing.T) {
	for _, owners := range [][]int{{1, 2, 3}, {1, 2, 3, 4, 4}, {0, 2, 3, 4}, {1, 2, 3, 9}, {2, 1, 3, 4}} {
		s := sharedSpace(t)
		s.Units[0].Owners = owners
		if err := s.Validate(); err == nil || !strings.Contains(err.Error(), "owners") {
			t.Errorf("owners %v: got %v, want an error about them", owners, err)
		}
	}
}
