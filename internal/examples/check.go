package examples

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

const (
	// minExamples leaves 20 test examples, and fewer would say nothing about a model.
	minExamples = 100
	// advisedExamples is the number of examples below which the user is warned.
	advisedExamples = 1000
	// maxFlawed is the share of incomplete or contradictory examples that gives only a warning.
	maxFlawed = 0.1
)

func (r *reader) errNoAnswers(path string, fields []string) error {
	names := strings.Join(fields, ", ")
	switch {
	case r.AnswerField != "" && names != "":
		return fmt.Errorf("%s has no answers in a field %q: set --answer-field to one of its fields (%.200q)",
			path, r.AnswerField, names)
	case r.Teacher:
		return fmt.Errorf("%s has no prompts: give a file with one prompt on each line", path)
	case len(fields) > 1:
		return fmt.Errorf("%s has no answers: set --answer-field to one of its fields (%.200q), "+
			"or let a model write them with --teacher", path, names)
	}
	return fmt.Errorf(`%s has no answers: give JSON lines with "prompt" and "completion", `+
		"or let a model write the answers with --teacher", path)
}

// checkIncomplete reports the entries at the given places, which gave no example.
func (r *reader) checkIncomplete(places []string, entries int) error {
	if len(places) == 0 {
		return nil
	}
	problem := fmt.Sprintf("the prompt or the answer is missing in %d of %d entries, first in %s",
		len(places), entries, places[0])
	if float64(len(places)) > maxFlawed*float64(entries) {
		return fmt.Errorf(`%s: remove them, give them an answer such as "none", or let --teacher answer them`, problem)
	}
	r.warn("%s; these entries are left out", problem)
	return nil
}

// distinct returns one example for each prompt, with its most frequent answer.
func (r *reader) distinct(list []Example) (kept []Example, err error) {
	byPrompt := map[string][]Example{}
	for _, e := range list {
		byPrompt[e.key()] = append(byPrompt[e.key()], e)
	}
	var conflicts []string
	for _, key := range slices.Sorted(maps.Keys(byPrompt)) {
		best, other := vote(byPrompt[key])
		kept = append(kept, best)
		if other != "" {
			conflicts = append(conflicts, fmt.Sprintf("%.60q has both %.60q and %.60q", best.Prompt(), best.Answer, other))
		}
	}
	if len(conflicts) == 0 {
		return kept, nil
	}
	problem := fmt.Sprintf("%s has contradictory answers for %d of %d prompts (%s)",
		r.Path, len(conflicts), len(kept), conflicts[0])
	if float64(len(conflicts)) > maxFlawed*float64(len(kept)) {
		return nil, fmt.Errorf("%s: give each prompt one answer, or add to the prompts what tells them apart", problem)
	}
	r.warn("%s; each prompt keeps its most frequent answer", problem)
	return kept, nil
}

// vote returns the example with the most frequent answer, and any answer that contradicts it.
func vote(same []Example) (best Example, other string) {
	if len(same) == 1 {
		return same[0], ""
	}
	slices.SortFunc(same, func(a, b Example) int { return cmp.Compare(a.Answer, b.Answer) })
	usual := mostFrequent(countAnswers(same))
	for _, e := range same {
		if canonical(e.Answer) == usual {
			best = e
		} else {
			other = e.Answer
		}
	}
	return best, other
}

// checkSpelling warns of labels that differ only in case, which the model would have to guess.
func (r *reader) checkSpelling(list []Example) {
	if !Closed(list) {
		return
	}
	spellings := map[string]string{}
	for _, e := range list {
		lower := strings.ToLower(e.Answer)
		if other, seen := spellings[lower]; seen && other != e.Answer {
			r.warn("%.60q and %.60q count as different answers; spell them alike if they mean the same", other, e.Answer)
			return
		}
		spellings[lower] = e.Answer
	}
}

// checkEnough checks that a task can be learned from the examples and measured on them.
func (r *reader) checkEnough(list []Example) error {
	n := len(promptHashes(list))
	found := fmt.Sprintf("%s has only %d different examples", r.Path, n)
	if r.Test != "" {
		found += " that are not in " + r.Test
	}
	differs := func(e Example) bool { return unanswered(e) || !Equal(e.Answer, list[0].Answer) }
	switch {
	case n < minExamples:
		return fmt.Errorf("%s: give at least %d, and preferably %d or more", found, minExamples, advisedExamples)
	case !slices.ContainsFunc(list, differs):
		return fmt.Errorf("all examples of %s have the answer %.60q: add other answers, or check --answer-field",
			r.Path, list[0].Answer)
	case n < advisedExamples:
		r.warn("%s, so the measured accuracy will be uncertain; %d or more are better", found, advisedExamples)
	}
	return nil
}
