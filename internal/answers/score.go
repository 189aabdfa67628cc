package answers

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/examples"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/tokenizer"
)

// Scores say how well and how fast a file answers.
type Scores struct {
	Runtime    string    `json:"runtime"` // llama.cpp with its version and device, or [Engine]
	Validation Accuracy  `json:"validation,omitzero"`
	Test       Accuracy  `json:"test,omitzero"`
	Latency    *Latency  `json:"latency,omitempty"`
	Unfinished int       `json:"unfinished,omitempty"` // test answers that were cut off
	Mistakes   []Mistake `json:"mistakes,omitempty"`   // the first 50 wrong test answers
}

// Accuracy is a mean score from 0 to 1 with its 95 % Wilson interval. If a fitness command gives
// partial credit, the interval is wider than necessary.
type Accuracy struct {
	Value    float64 `json:"accuracy"`
	Low      float64 `json:"low"`
	High     float64 `json:"high"`
	Examples int     `json:"examples"`
}

// Latency is the median time from a prompt to the end of its answer, for one request at a time.
type Latency struct {
	Milliseconds float64 `json:"milliseconds"`
	Threads      int     `json:"threads"`
}

// Exchange is an example with a model's answer. It is a line of a fitness command's input.
type Exchange struct {
	Prompt   string `json:"prompt"`
	Expected string `json:"expected"`
	Answer   string `json:"answer"`
}

// Mistake is an answer with a score below 1. Its texts are shortened if they are long.
type Mistake struct {
	Exchange
	Score      float64 `json:"score"`
	Unfinished bool    `json:"unfinished,omitempty"`
}

const (
	maxMistakes     = 50
	maxMistakeBytes = 1000 // of each text
)

// Score lets a task model answer the validation and test examples, and times it on one thread.
// longestAnswer is the number of tokens in the longest known answer.
func Score(ctx context.Context, path string, set *examples.Set, longestAnswer int, o Options) (Scores, error) {
	ck, err := model.OpenAny(path)
	if err != nil {
		return Scores{}, err
	}
	defer func() { _ = ck.Close() }()
	e, err := newExam(ck, set, longestAnswer, o)
	if err != nil {
		return Scores{}, fmt.Errorf("%s: %w", path, err)
	}
	g, err := load(ctx, ck, o.Evaluator)
	if err != nil {
		return Scores{}, fmt.Errorf("%s: %w", path, err)
	}
	replies, err := g.generate(ctx, e.requests, o.Report)
	g.runtime.Close()
	if err != nil {
		return Scores{}, fmt.Errorf("%s: %w", path, err)
	}
	scores, err := e.grade(ctx, replies, o)
	if err != nil {
		return Scores{}, err
	}
	scores.Runtime = g.name
	scores.Latency, err = measureLatency(ctx, ck, e.requests, o.Evaluator)
	return scores, err
}

// exam holds the validation examples followed by the test examples, and a request for each.
type exam struct {
	examples  []examples.Example
	requests  []request
	firstTest int
	tokenizer *tokenizer.Tokenizer
}

func newExam(ck *model.Checkpoint, set *examples.Set, longestAnswer int, o Options) (*exam, error) {
	v, err := ck.Vocabulary()
	if err != nil {
		return nil, err
	}
	template, err := corpus.NewChatTemplate(v)
	if err != nil {
		return nil, err
	}
	encode, err := corpus.Latest.Encoder(ck)
	if err != nil {
		return nil, err
	}
	e := &exam{examples: slices.Concat(set.Validation, set.Test), firstTest: len(set.Validation)}
	if e.tokenizer, err = ck.Tokenizer(); err != nil {
		return nil, err
	}
	for _, example := range e.examples {
		text, err := template.Render(example.Messages, true)
		if err != nil {
			return nil, err
		}
		// A right answer can be longer than the expected one: it may have other tokens or spacing.
		tooLong := func(answer []int32) bool {
			return o.Command == "" && len(e.tokenizer.Decode(answer)) > 2*len(example.Answer)+32
		}
		e.requests = append(e.requests, request{encode([]byte(text)), 2*longestAnswer + 4, tooLong})
	}
	return e, nil
}

// grade scores the replies to the exam's requests.
func (e *exam) grade(ctx context.Context, replies []reply, o Options) (s Scores, err error) {
	exchanges, scores := make([]Exchange, len(replies)), make([]float64, len(replies))
	for i, example := range e.examples {
		answer := strings.TrimSpace(string(e.tokenizer.Decode(replies[i].tokens)))
		exchanges[i] = Exchange{Prompt: example.Prompt(), Expected: example.Answer, Answer: answer}
		if replies[i].finished && examples.Equal(answer, example.Answer) {
			scores[i] = 1
		}
	}
	if o.Command != "" {
		if scores, err = scoreByCommand(ctx, exchanges, o); err != nil {
			return s, err
		}
	}
	s.Validation, s.Test = accuracyOf(scores[:e.firstTest]), accuracyOf(scores[e.firstTest:])
	for i := e.firstTest; i < len(replies); i++ {
		if !replies[i].finished {
			s.Unfinished++
		}
		if scores[i] < 1 && len(s.Mistakes) < maxMistakes {
			s.Mistakes = append(s.Mistakes, Mistake{exchanges[i].shortened(), scores[i], !replies[i].finished})
		}
	}
	return s, nil
}

func (e Exchange) shortened() Exchange {
	for _, text := range []*string{&e.Prompt, &e.Expected, &e.Answer} {
		if len(*text) > maxMistakeBytes {
			*text = strings.ToValidUTF8((*text)[:maxMistakeBytes], "") + "…"
		}
	}
	return e
}

// accuracyOf returns the mean of some scores with its Wilson interval.
func accuracyOf(scores []float64) Accuracy {
	if len(scores) == 0 {
		return Accuracy{}
	}
	const z = 1.959964 // the 97.5th percentile of the normal distribution
	n, sum := float64(len(scores)), 0.0
	for _, score := range scores {
		sum += score
	}
	mean := sum / n
	center := (sum + z*z/2) / (n + z*z)
	half := z * math.Sqrt(sum*(n-sum)/n+z*z/4) / (n + z*z)
	return Accuracy{Value: mean, Low: max(0, center-half), High: min(1, center+half), Examples: len(scores)}
}

// measureLatency times a model on one thread, so that the result does not depend on --threads.
func measureLatency(ctx context.Context, ck *model.Checkpoint, requests []request, o evaluator.Options) (*Latency, error) {
	o.Threads = 1
	g, err := load(ctx, ck, o)
	if err != nil {
		return nil, err
	}
	defer g.runtime.Close()
	median, err := g.medianTime(ctx, requests)
	if err != nil || median == 0 {
		return nil, err
	}
	return &Latency{Milliseconds: float64(median.Microseconds()) / 1000, Threads: o.Threads}, nil
}
