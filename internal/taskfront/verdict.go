package taskfront

import (
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/internal/machine"
)

// A selected file is not good enough if its test accuracy is below lowAccuracy, or if its validation
// accuracy is more than farBehind below that of a larger file.
const (
	lowAccuracy = 0.7
	farBehind   = 0.05
)

// judge fills in the problems of the selected file and the advice.
func (r *Result) judge() {
	if len(r.Files) == 0 {
		return
	}
	f, ok := r.Best()
	if !ok {
		r.addProblem("No file fits into %s.", machine.SizeText(r.Size))
		r.Advice = []string{"Raise --size."}
		return
	}
	switch {
	case f.Test.Examples == 0:
	case f.Test.Low <= r.Baseline:
		r.addProblem("The selected file's test %s of %s is not clearly above the %s of always giving the most frequent answer.",
			r.metric(), interval(f.Test), percent(r.Baseline))
	case f.Test.Value < lowAccuracy:
		r.addProblem("The selected file's test %s is only %s.", r.metric(), percent(f.Test.Value))
	}
	weak := len(r.Problems) > 0
	best := slices.MaxFunc(r.Files, byValidation)
	// With few examples, a gap of several points can be chance.
	if best.Validation.Value > max(f.Validation.Value+farBehind, f.Validation.High) {
		r.addProblem("The selected file has a validation %s of %s, but a file of %s reaches %s.",
			r.metric(), percent(f.Validation.Value), machine.SizeText(best.Bytes), percent(best.Validation.Value))
		r.Advice = append(r.Advice, fmt.Sprintf("Use %s, or raise --size.", best.Name))
	}
	if len(r.Problems) > 0 {
		r.Advice = append(r.Advice, "Train for longer with --time.")
	}
	if weak {
		r.Advice = append(r.Advice, r.dataAdvice()...)
	}
}

func (r *Result) addProblem(format string, args ...any) {
	r.Problems = append(r.Problems, fmt.Sprintf(format, args...))
}

// dataAdvice says what to try if the model has not learned the task.
func (r Result) dataAdvice() []string {
	advice := []string{fmt.Sprintf("Add examples; this job trained on %d.", r.Training)}
	if r.ModelLabelled > 0 {
		advice = append(advice, "Read the teacher's answers. If they vary in form, ask for one fixed form in a system prompt.")
	}
	if !r.Fitness {
		advice = append(advice, "If the report's wrong answers are only worded differently, score them with --fitness-command.")
	}
	return advice
}
