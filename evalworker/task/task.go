package task

import (
	"slices"
	"strings"
	"unicode"
)

// Task is a list of questions.
type Task []Question

// Question is a multiple-choice question.
type Question struct {
	Choices []Choice // at least two that are not empty
	Answer  int      // index of the right choice
}

// Choice is a choice in a question. It is as good as Text is likely after Context.
type Choice struct{ Context, Text string }

// Tokens holds every choice of a task in tokens, in the order of the questions.
type Tokens struct {
	Windows [][]int32 // context and text of each choice
	Starts  []int     // index of the text's first token in each window, at least 1
}

// Encode returns the tokens of all choices. A choice with more than limit tokens loses its first
// tokens.
func (t Task) Encode(encode func(text []byte) []int32, limit int) Tokens {
	var out Tokens
	for _, q := range t {
		for _, c := range q.Choices {
			// Most tokenizers join a blank with the word after it, so blanks belong to the text.
			context := strings.TrimRightFunc(c.Context, unicode.IsSpace)
			window := encode([]byte(c.Context + c.Text))
			start := min(len(encode([]byte(context))), len(window)-1)
			cut := max(0, len(window)-limit)
			out.Windows, out.Starts = append(out.Windows, window[cut:]), append(out.Starts, max(1, start-cut))
		}
	}
	return out
}

// Answers returns the index of the choice that a model gives as the answer to each question, from
// the negative log-likelihoods of the texts of all choices.
func (t Task) Answers(nll []float64) []int {
	answers := make([]int, len(t))
	for i, q := range t {
		perByte := make([]float64, len(q.Choices))
		for j, c := range q.Choices {
			perByte[j] = nll[j] / float64(len(strings.TrimPrefix(c.Text, " ")))
		}
		answers[i] = slices.Index(perByte, slices.Min(perByte))
		nll = nll[len(q.Choices):]
	}
	return answers
}

// Key returns the right answers.
func (t Task) Key() []int {
	key := make([]int, len(t))
	for i, q := range t {
		key[i] = q.Answer
	}
	return key
}

// Chance returns the expected share of right answers if each is drawn at random.
func (t Task) Chance() float64 {
	sum := 0.0
	for _, q := range t {
		sum += 1 / float64(len(q.Choices))
	}
	return sum / float64(len(t))
}
