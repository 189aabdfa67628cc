package task

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/paretopress/paretopress/internal/plaintext"
)

// Parse reads a file of JSON lines, or a list in JSON, with a question each. name is the file's
// name in errors. These layouts can be mixed:
//
//   - question, choices, answer: an index from 0 or a letter
//   - ARC, HellaSwag, PIQA, WinoGrande and MMLU, as the datasets on the Hugging Face hub are exported
//   - ARC as AI2 publishes it, with the choices inside the question
//
// Choices and labels may be numbers, and letters in answers may be small.
//
// Clark et al., arXiv 1803.05457 (ARC); Zellers et al., arXiv 1905.07830 (HellaSwag); Bisk et al.,
// arXiv 1911.11641 (PIQA); Sakaguchi et al., arXiv 1907.10641 (WinoGrande); Hendrycks et al., arXiv
// 2009.03300 (MMLU).
func Parse(name string, data []byte) (Task, error) {
	data, err := plaintext.Decode(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	data = plaintext.Blank(data, plaintext.Fence, "//", "#")
	var t Task
	add := func(place string, text []byte) error {
		var r record
		err := json.Unmarshal(text, &r)
		if errors.As(err, new(*json.SyntaxError)) {
			err = fmt.Errorf("no JSON: %w", err)
		}
		if err == nil {
			var q Question
			q, err = r.question()
			t = append(t, q)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", place, err)
		}
		return nil
	}
	if bytes.HasPrefix(bytes.TrimSpace(data), []byte("[")) {
		var list []json.RawMessage
		if err := json.Unmarshal(data, &list); err != nil {
			place := name
			if at, ok := errors.AsType[*json.SyntaxError](err); ok {
				place = fmt.Sprintf("%s:%d", name, plaintext.Line(data, int(at.Offset)-1))
			}
			return nil, fmt.Errorf("%s: no list in JSON: %w", place, err)
		}
		for i, item := range list {
			if err := add(fmt.Sprintf("%s, element %d", name, i+1), item); err != nil {
				return nil, err
			}
		}
	} else {
		line := 0
		for text := range bytes.Lines(data) {
			line++
			if text = bytes.TrimSpace(text); len(text) == 0 {
				continue
			}
			if err := add(fmt.Sprintf("%s:%d", name, line), text); err != nil {
				return nil, err
			}
		}
	}
	if len(t) == 0 {
		return nil, fmt.Errorf("%s has no questions", name)
	}
	return t, nil
}

// record is a line of any layout.
type record struct {
	// The layout of this program, ARC and MMLU
	Question  question `json:"question"`
	Choices   choices  `json:"choices"`
	Answer    scalar   `json:"answer"`    // also of WinoGrande
	AnswerKey scalar   `json:"answerKey"` // ARC
	Subject   string   `json:"subject"`   // MMLU

	// HellaSwag
	Activity string   `json:"activity_label"`
	Context  string   `json:"ctx"`
	ContextA string   `json:"ctx_a"`
	ContextB string   `json:"ctx_b"`
	Endings  []scalar `json:"endings"`
	Label    scalar   `json:"label"` // also of PIQA

	// PIQA
	Goal      string `json:"goal"`
	Solution1 scalar `json:"sol1"`
	Solution2 scalar `json:"sol2"`

	// WinoGrande
	Sentence string `json:"sentence"`
	Option1  scalar `json:"option1"`
	Option2  scalar `json:"option2"`
}

// question is the text of a question. As AI2 publishes ARC, it has the choices with it.
type question struct {
	Stem    string  `json:"stem"`
	Choices choices `json:"choices"`
}

func (q *question) UnmarshalJSON(data []byte) error {
	if data[0] != '{' {
		return json.Unmarshal(data, &q.Stem)
	}
	type plain question
	return json.Unmarshal(data, (*plain)(q))
}

// choices are the texts of the choices and, for ARC, their labels.
type choices struct {
	Text  []scalar `json:"text"`
	Label []scalar `json:"label"`
}

// UnmarshalJSON reads a list of texts, an object with the lists text and label, or a list of
// objects with one text and label each.
func (c *choices) UnmarshalJSON(data []byte) error {
	type plain choices
	if data[0] != '[' {
		return json.Unmarshal(data, (*plain)(c))
	}
	var list []json.RawMessage
	if err := json.Unmarshal(data, &list); err != nil {
		return err
	}
	for _, item := range list {
		var one struct{ Text, Label scalar }
		if item[0] != '{' {
			if err := json.Unmarshal(item, &one.Text); err != nil {
				return err
			}
		} else if err := json.Unmarshal(item, &one); err != nil {
			return err
		}
		c.Text = append(c.Text, one.Text)
		if one.Label != "" {
			c.Label = append(c.Label, one.Label)
		}
	}
	if len(c.Label) > 0 && len(c.Label) < len(c.Text) {
		return fmt.Errorf("%d of %d choices have a label", len(c.Label), len(c.Text))
	}
	return nil
}

// scalar is a text, or a number as it is written: datasets have both for choices and for labels.
type scalar string

func (s *scalar) UnmarshalJSON(data []byte) error {
	switch data[0] {
	case '"':
		return json.Unmarshal(data, (*string)(s))
	case '{', '[':
		return fmt.Errorf("want a text or a number, not %.40s", data)
	}
	if string(data) != "null" {
		*s = scalar(data)
	}
	return nil
}

// texts returns scalars as strings.
func texts(list []scalar) []string {
	out := make([]string, len(list))
	for i, s := range list {
		out[i] = string(s)
	}
	return out
}

// question returns the question of a line.
func (r record) question() (Question, error) {
	switch {
	case len(r.Endings) > 0:
		var endings []string
		for _, e := range r.Endings {
			endings = append(endings, clean(string(e)))
		}
		return choose(clean(r.context()), endings, r.Label, numbers(0, len(endings)))
	case r.Solution1 != "":
		return choose(prompt(r.Goal), texts([]scalar{r.Solution1, r.Solution2}), r.Label, numbers(0, 2))
	case r.Sentence != "":
		return r.blank()
	case r.Question.Stem == "":
		return Question{}, errors.New("no question: want the layout of ARC, HellaSwag, PIQA, WinoGrande or MMLU, or the keys question, choices and answer")
	}
	given := r.Choices
	if len(given.Text) == 0 {
		given = r.Question.Choices
	}
	choices, letters := texts(given.Text), letters(len(given.Text))
	switch {
	case given.Label != nil:
		labels, answer := texts(given.Label), cmp.Or(r.AnswerKey, r.Answer)
		if index(labels, answer) < 0 { // ARC has labels of both kinds, and keys that were made uniform
			for _, names := range [][]string{letters, numbers(1, len(choices))} {
				if at := index(names, answer); at >= 0 && at < len(labels) {
					answer = given.Label[at]
				}
			}
		}
		return choose(prompt(r.Question.Stem), choices, answer, labels)
	case r.Answer == "" && r.AnswerKey != "":
		return choose(prompt(r.Question.Stem), choices, r.AnswerKey, letters)
	}
	labels := numbers(0, len(choices))
	if at := index(letters, r.Answer); at >= 0 {
		r.Answer = scalar(labels[at])
	}
	if r.Subject == "" {
		return choose(prompt(r.Question.Stem), choices, r.Answer, labels)
	}
	// The model sees the choices of MMLU and is to name one.
	text := "The following are multiple choice questions (with answers) about " + strings.ReplaceAll(r.Subject, "_", " ") + ".\n\n" + strings.TrimSpace(r.Question.Stem)
	for i, l := range letters {
		text += "\n" + l + ". " + choices[i]
	}
	return choose(text+"\nAnswer:", letters, r.Answer, labels)
}

// index returns the index of the label that an answer names, in small or capital letters, or -1.
func index(labels []string, answer scalar) int {
	name := strings.TrimSuffix(strings.TrimSpace(string(answer)), ".0") // of a column of numbers with gaps
	return slices.IndexFunc(labels, func(l string) bool { return strings.EqualFold(l, name) })
}

// choose returns the question whose choices follow the same context, separated by a blank. labels
// name the choices, and answer is one of them.
func choose(context string, texts []string, answer scalar, labels []string) (Question, error) {
	q := Question{Answer: index(labels, answer)}
	n := 0
	for _, text := range texts {
		q.Choices = append(q.Choices, Choice{context, " " + text})
		if strings.TrimSpace(text) != "" { // published data has a few empty ones, which are never chosen
			n++
		}
	}
	switch {
	case n < 2:
		return q, fmt.Errorf("want at least 2 choices, not %d", n)
	case answer == "":
		return q, errors.New("no answer")
	case q.Answer < 0 || q.Answer >= len(texts):
		return q, fmt.Errorf("answer %s is not one of %s", answer, strings.Join(labels, ", "))
	}
	return q, nil
}

// blank returns a question of WinoGrande. Its choices are scored by what follows the blank that
// they fill, which is the same text in both (Trinh and Le, arXiv 1806.02847).
func (r record) blank() (Question, error) {
	before, after, found := strings.Cut(r.Sentence, "_")
	after = strings.TrimSpace(after)
	if !found || after == "" {
		return Question{}, errors.New("the sentence has no blank _ with text after it")
	}
	options := texts([]scalar{r.Option1, r.Option2})
	q, err := choose("", options, r.Answer, numbers(1, 2))
	for i, option := range options {
		if err == nil {
			q.Choices[i] = Choice{before + option, " " + after}
		}
	}
	return q, err
}

// prompt returns the context of a choice that answers a question.
func prompt(question string) string { return "Question: " + question + "\nAnswer:" }

// context returns the beginning of the story that an ending of HellaSwag continues.
func (r record) context() string {
	text := cmp.Or(r.ContextA, r.Context)
	if r.ContextB != "" {
		first, n := utf8.DecodeRuneInString(r.ContextB)
		text = r.ContextA + " " + string(unicode.ToTitle(first)) + strings.ToLower(r.ContextB[n:])
	}
	if r.Activity != "" {
		text = r.Activity + ": " + text
	}
	return text
}

// markup matches what is left in HellaSwag of the structure of WikiHow's pages, as [step].
var markup = regexp.MustCompile(`\[.*?\]`)

// clean removes the markup from a text of HellaSwag. A title ends the sentence before it.
func clean(text string) string {
	text = strings.ReplaceAll(strings.TrimSpace(text), " [title]", ". ")
	return strings.ReplaceAll(markup.ReplaceAllString(text, ""), "  ", " ")
}

// numbers returns n numbers in decimal, counted from first.
func numbers(first, n int) []string {
	list := make([]string, n)
	for i := range list {
		list[i] = strconv.Itoa(first + i)
	}
	return list
}

// letters returns the first n letters of the alphabet, in upper case.
func letters(n int) []string {
	list := make([]string, min(n, 26))
	for i := range list {
		list[i] = string(rune('A' + i))
	}
	return list
}
