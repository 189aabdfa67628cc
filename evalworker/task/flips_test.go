package task

import (
	"math"
	"slices"
	"strings"
	"testing"
)

func TestFlips(t *testing.T) {
	questions := Task(slices.Repeat([]Question{{Choices: make([]Choice, 4)}}, 10)) // the first choice is right
	f := questions.Flips([]int{0, 0, 0, 0, 0, 0, 1, 1, 1, 1}, []int{1, 1, 1, 0, 0, 0, 0, 2, 1, 1})
	// The differences are three times -1 and once 1: their variance is (4 - 10·0.04)/9.
	if f.Original != 6 || f.Lost != 3 || f.Gained != 1 || f.Change.Value != -0.2 || math.Abs(f.Change.Error-0.2) > 1e-12 {
		t.Errorf("%+v", f)
	}
	if want := "3 of 10 questions flip to wrong and 1 to right: accuracy -20.0 ± 20.0 points, within the noise"; f.String() != want {
		t.Errorf("%q, want %q", f, want)
	}
	if f := questions.Flips(make([]int, 10), []int{1, 1, 1, 1, 1, 1, 0, 0, 0, 0}); strings.Contains(f.String(), "noise") {
		t.Errorf("six losses: %q", f)
	}
}

// TestBuiltin: no place of the right choice is a better guess than another.
func TestBuiltin(t *testing.T) {
	questions, _, err := Read(Builtin)
	if err != nil || len(questions) != 120 {
		t.Fatalf("%d questions, %v", len(questions), err)
	}
	var at [4]int
	for _, q := range questions {
		at[q.Answer]++
	}
	if slices.Max(at[:]) > 40 {
		t.Errorf("the right choices are at %v", at)
	}
}
