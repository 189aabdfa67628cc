package task

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

var answerKeys = []string{
	"answer", "answerkey", "answerindex", "answeridx", "correctanswernum", "correctanswer", "correctoption",
	"correctchoice", "correctindex", "correct", "gold", "goldindex", "cop", "label", "target", "targets",
	"finaldecision", "groundtruth",
}

// item is a question whose answer has not been matched to a choice yet. How to match it depends on
// the whole file.
type item struct {
	choices
	scored  []Choice // what the model sees for each choice
	answer  string
	revised bool // see [file]
}

// answer reads the answer, which some datasets put in a list of one.
func (r *record) answer() string {
	var list []scalar
	if f := r.find(answerKeys...); f != nil && r.decode(&list, f.normal) {
		return strings.Join(texts(list), " and ")
	}
	return r.text(answerKeys...)
}

// useRepeatedAnswers marks the keys that give the same answer again, so that no warning names them.
func (r *record) useRepeatedAnswers(it item, correct int) {
	for _, key := range answerKeys {
		var again scalar
		if f := r.find(key); f != nil && json.Unmarshal(f.value, &again) == nil {
			it.answer = string(again)
			f.used = f.used || it.byLabel() == correct || it.byText() == correct
		}
	}
}

// index returns the position of a name in a list, ignoring case and outer blanks, or -1.
func index(list []string, name string) int {
	return slices.IndexFunc(list, func(s string) bool { return strings.EqualFold(strings.TrimSpace(s), strings.TrimSpace(name)) })
}

// byLabel returns the choice that the answer names by its label, letter or number, or -1.
func (it item) byLabel() int {
	name := strings.TrimSuffix(strings.TrimSpace(it.answer), ".0") // pandas writes 1.0 in a column with gaps.
	bare, n := strings.TrimRight(strings.TrimPrefix(name, "("), ").:"), len(it.texts)
	for _, labels := range [][]string{it.labels, letters(n), numbers(it.first, n)} {
		if at := max(index(labels, name), index(labels, bare)); at >= 0 && at < n {
			return at
		}
	}
	return -1
}

// byText returns the choice whose text is the answer, or -1.
func (it item) byText() int {
	if at := slices.Index(it.texts, it.answer); at >= 0 {
		return at
	}
	if at := index(it.texts, it.answer); at >= 0 {
		return at
	}
	return index(it.texts, leadingLetter.ReplaceAllString(it.answer, ""))
}

// answersAreTexts decides for a whole file whether an answer such as 2 is an index or the text of a
// choice. ambiguous says that both readings fit all questions and give different answers.
func answersAreTexts(items []item) (byText, ambiguous bool) {
	for _, it := range items {
		if it.answer == "" {
			continue
		}
		if it.byText() < 0 {
			return false, false
		}
		byText = byText || it.byLabel() < 0
		ambiguous = ambiguous || it.byLabel() != it.byText()
	}
	return byText, ambiguous && !byText
}

// countFromOne makes the answers of a file count from 1 if they cannot count from 0: none is 0, and
// several name the position after the last choice. A single one is more likely a mistake.
func countFromOne(items []item) bool {
	beyond := 0
	for _, it := range items {
		n, err := strconv.ParseFloat(it.answer, 64)
		if err != nil || n < 1 || n > float64(len(it.texts)) {
			return false
		}
		if it.byLabel() < 0 {
			beyond++
		}
	}
	if beyond < 2 {
		return false
	}
	for i := range items {
		items[i].first, items[i].labels = 1, nil
	}
	return true
}

// question matches the answer to a choice.
func (it item) question(byText bool) (Question, error) {
	if it.answer == "" {
		if len(it.correct) != 1 || it.correct[0] >= len(it.texts) {
			return Question{}, fmt.Errorf("%d choices are marked as correct, want one of the %d", len(it.correct), len(it.texts))
		}
		return Question{it.scored, it.correct[0]}, nil
	}
	at := it.byLabel()
	_, notNumber := strconv.ParseFloat(it.answer, 64)
	if byText || at < 0 && notNumber != nil {
		at = it.byText()
	}
	if at < 0 {
		return Question{}, fmt.Errorf("answer %.60s is not one of %s; give one of these, a letter, or in every question the text of the choice",
			it.answer, strings.Join(numbers(it.first, len(it.texts)), ", "))
	}
	return Question{it.scored, at}, nil
}
