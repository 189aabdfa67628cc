package task

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/paretopress/paretopress/internal/ordered"
)

// choices are the possible answers to a question, as a file gives them.
type choices struct {
	texts   []string
	labels  []string // It is nil if the choices have no names.
	first   int      // the number by which an answer names the first choice, unless it is a label
	correct []int    // the choices that are marked as correct, in layouts without an answer key
}

var choicesKeys = []string{
	"choices", "options", "mc1targets", "targetscores", "answerchoices", "answeroptions", "candidates",
	"alternatives", "answers", "multiplechoicetargets",
}

// choices reads the choices from one key, from a key for each, or from the correct answer and its
// distractors.
func (r *record) choices() (c choices, err error) {
	if f := r.find(choicesKeys...); f != nil {
		f.used = true
		if c, err = parseChoices(f.value, f.normal == "targetscores" || f.normal == "mc1targets"); err != nil {
			return c, fmt.Errorf("%s: %w", f.key, err)
		}
		if f.normal != "choices" { // Stored runs have scored those as they are written.
			c.texts = withoutLetters(c.texts)
		}
		return c, nil
	}
	for _, prefix := range []string{"", "option", "choice", "answer", "mcanswer", "op", "ending", "ans"} {
		if c = r.columns(prefix); c.texts != nil {
			return c, nil
		}
	}
	var list []scalar
	r.decode(&list, "distractors", "incorrectanswers", "wronganswers")
	wrong := texts(list)
	for _, number := range numbers(1, 9) {
		if text := r.text("distractor"+number, "incorrectanswer"+number); text != "" {
			wrong = append(wrong, text)
		}
	}
	if len(wrong) > 0 {
		if right := r.text("bestanswer", "correctanswer", "answer", "correct"); right != "" {
			return choices{texts: append(wrong, right), correct: []int{len(wrong)}}, nil
		}
	}
	return choices{}, nil
}

// columns reads choices whose keys are a prefix and a letter or a number, such as option_a.
func (r *record) columns(prefix string) (c choices) {
	for _, labels := range [][]string{letters(26), numbers(0, 26), numbers(1, 26)} {
		has := func(label string) bool { return r.find(prefix+strings.ToLower(label)) != nil }
		if !has(labels[0]) || !slices.ContainsFunc(labels[1:3], has) {
			continue
		}
		for i, label := range labels {
			if !slices.ContainsFunc(labels[i:min(i+2, len(labels))], has) { // One empty choice is not the end.
				break
			}
			c.texts = append(c.texts, r.text(prefix+strings.ToLower(label)))
			c.labels = append(c.labels, label)
		}
		socialIQa := prefix == "answer" && labels[0] == "A" && r.find("label") != nil
		if labels[0] == "1" || socialIQa {
			c.first = 1
		}
		break
	}
	return c
}

// parseChoices reads a list or an object of choices. scored says that an object's keys are the
// texts, and that its values mark the correct one.
func parseChoices(data json.RawMessage, scored bool) (c choices, err error) {
	var cell string
	if json.Unmarshal(data, &cell) == nil { // Tables have JSON in a string.
		data = json.RawMessage(cell)
	}
	var list []json.RawMessage
	if json.Unmarshal(data, &list) == nil {
		return listedChoices(list)
	}
	if c.texts = pythonStrings(cell); c.texts != nil {
		return c, nil
	}
	var lists struct{ Text, Label, Choices, Labels []scalar } // ARC's, then TruthfulQA's
	if json.Unmarshal(data, &lists) == nil && len(lists.Text)+len(lists.Choices) > 0 {
		if len(lists.Label) > 0 {
			c.labels, c.first = texts(lists.Label), 1
		}
		c.texts = texts(append(lists.Text, lists.Choices...))
		for i, mark := range lists.Labels {
			c.mark(i, string(mark))
		}
		return c, nil
	}
	members, err := ordered.Parse(data)
	if err != nil {
		return c, fmt.Errorf("want a JSON list or object, not %.40q", data)
	}
	for i, m := range members {
		var value scalar
		if err := json.Unmarshal(m.Value, &value); err != nil {
			return c, err
		}
		if scored {
			c.texts = append(c.texts, m.Key)
			c.mark(i, string(value))
		} else if value != "" {
			c.texts, c.labels = append(c.texts, string(value)), append(c.labels, m.Key)
		}
	}
	if slices.Contains(c.labels, "1") {
		c.first = 1
	}
	return c, nil
}

var (
	pythonString = regexp.MustCompile(`'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*"`)
	pythonList   = regexp.MustCompile(`^\[\s*(?:(?:` + pythonString.String() + `)[,\s]*)+\]$`)
)

// pythonStrings reads a list of strings as Python or NumPy prints it, which is how pandas writes
// it to a CSV file. It returns nil for any other text.
func pythonStrings(cell string) (list []string) {
	if !pythonList.MatchString(cell) {
		return nil
	}
	for _, quoted := range pythonString.FindAllString(cell, -1) {
		var text []rune
		for rest := quoted[1 : len(quoted)-1]; rest != ""; {
			char, _, tail, err := strconv.UnquoteChar(rest, quoted[0])
			if err != nil {
				return nil
			}
			text, rest = append(text, char), tail
		}
		list = append(list, string(text))
	}
	return list
}

// listedChoices reads a list of texts, or of objects with a text each.
func listedChoices(list []json.RawMessage) (c choices, err error) {
	for i, element := range list {
		var one struct {
			Text, Value, Content, Label, Key, Correct, IsCorrect scalar

			Marked scalar `json:"is_correct"`
		}
		if element[0] == '{' {
			err = json.Unmarshal(element, &one)
		} else {
			err = json.Unmarshal(element, &one.Text)
		}
		if err != nil {
			return c, err
		}
		c.texts = append(c.texts, string(cmp.Or(one.Text, one.Value, one.Content)))
		c.mark(i, string(cmp.Or(one.Correct, one.IsCorrect, one.Marked)))
		if label := cmp.Or(one.Label, one.Key); label != "" {
			c.labels, c.first = append(c.labels, string(label)), 1
		}
	}
	if len(c.labels) > 0 && len(c.labels) < len(c.texts) {
		return c, fmt.Errorf("%d of %d choices have a label", len(c.labels), len(c.texts))
	}
	return c, nil
}

// mark notes that choice i is correct if value is true or 1.
func (c *choices) mark(i int, value string) {
	if correct, _ := strconv.ParseBool(strings.TrimSuffix(value, ".0")); correct { // Other values are false.
		c.correct = append(c.correct, i)
	}
}

var leadingLetter = regexp.MustCompile(`^\(?([A-Za-z])(?:\)|[.:] )\s*`)

// withoutLetters removes "A) ", "B) " and so on if all texts begin that way.
func withoutLetters(texts []string) []string {
	var bare []string
	for i, text := range texts {
		m := leadingLetter.FindStringSubmatch(text)
		if m == nil || index(letters(len(texts)), m[1]) != i {
			return texts
		}
		bare = append(bare, text[len(m[0]):])
	}
	return bare
}
