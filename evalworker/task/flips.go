package task

import (
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/objective"
)

// Flips compares a model's answers with its original's, question by question. Equal accuracies hide
// answers that change in both directions: A. Dutta et al., Accuracy is Not All You Need, arXiv
// 2407.09141.
type Flips struct {
	Questions int     `json:"questions"`
	Chance    float64 `json:"chance"`         // expected share of right answers if each is drawn at random
	Original  int     `json:"original_right"` // questions that the original answers rightly
	Lost      int     `json:"lost"`           // right in the original, wrong in the model
	Gained    int     `json:"gained"`         // wrong in the original, right in the model
	// Change is the model's accuracy minus the original's, as a share of the questions, with the
	// standard error of the paired differences.
	Change objective.Mean `json:"accuracy_change"`
}

// Flips compares two lists of answers to the questions.
func (t Task) Flips(original, answers []int) Flips {
	f := Flips{Questions: len(t), Chance: t.Chance()}
	changes := make([]float64, len(t))
	for i, q := range t {
		was, is := original[i] == q.Answer, answers[i] == q.Answer
		if was {
			f.Original++
		}
		switch {
		case was && !is:
			f.Lost, changes[i] = f.Lost+1, -1
		case is && !was:
			f.Gained, changes[i] = f.Gained+1, 1
		}
	}
	f.Change = objective.MeanOf(changes, slices.Repeat([]int{1}, len(t)))
	return f
}

// String says in a line how many questions flip.
func (f Flips) String() string {
	text := fmt.Sprintf("%d of %d questions flip to wrong and %d to right: accuracy %+.1f ± %.1f points", f.Lost, f.Questions, f.Gained, 100*f.Change.Value, 100*f.Change.Error)
	if max(f.Change.Value, -f.Change.Value) <= 2*f.Change.Error {
		text += ", within the noise"
	}
	return text
}
