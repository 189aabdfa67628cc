package corpus

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
)

// Sequence is the JSON form of an example that is already tokenized. It serves models whose answers
// have tokens that their tokenizer never produces. Each sequence begins a window of its own, and
// only its answer counts when a run estimates the KL cost of levels from gradients.
type Sequence struct {
	Tokens []int32 `json:"input_ids"`     // the prompt followed by the answer
	Prompt int     `json:"prompt_length"` // at least 1, and less than the number of tokens
}

// sequence returns the record whose fields are those of a [Sequence].
func (f fields) sequence() (Record, error) {
	var s Sequence
	if json.Unmarshal(f["input_ids"], &s.Tokens) != nil || len(s.Tokens) < 2 {
		return Record{}, errors.New("input_ids: want a list of at least two token ids")
	}
	if json.Unmarshal(f["prompt_length"], &s.Prompt) != nil || s.Prompt < 1 || s.Prompt >= len(s.Tokens) {
		return Record{}, fmt.Errorf("prompt_length: want a number from 1 to %d", len(s.Tokens)-1)
	}
	return Record{sequence: &s}, nil
}

// check returns an error unless the sequence fits a vocabulary and a window.
func (s *Sequence) check(vocab, seqLen int) error {
	switch {
	case s == nil:
		return errors.New("this record has no input_ids, but others do; use one form for the whole file")
	case slices.Min(s.Tokens) < 0 || int(slices.Max(s.Tokens)) >= vocab:
		return fmt.Errorf("input_ids: the model's token ids are 0 to %d; tokenize the data for this model", vocab-1)
	case len(s.Tokens) > seqLen:
		return fmt.Errorf("the sequence has %d tokens; raise --seq-len, which is %d", len(s.Tokens), seqLen)
	}
	return nil
}

// cutSequences returns a window for each record, at most limit unless that is 0. The following
// sequences fill up a window, because one repeated padding token would distort the Gram matrices.
func cutSequences(records []Record, vocab, seqLen, limit int) (Windows, error) {
	if limit > 0 {
		records = records[:min(limit, len(records))]
	}
	for _, r := range records {
		if err := r.sequence.check(vocab, seqLen); err != nil {
			return Windows{}, fmt.Errorf("%s: %w", r.Place, err)
		}
	}
	var w Windows
	var answers [][2]int
	for i, r := range records {
		var tokens []int32
		for next := i; len(tokens) < seqLen; next++ {
			tokens = append(tokens, records[next%len(records)].sequence.Tokens...)
		}
		w.Numbers = append(w.Numbers, i)
		w.Tokens = append(w.Tokens, tokens[:seqLen])
		answers = append(answers, [2]int{r.sequence.Prompt, len(r.sequence.Tokens)})
	}
	return w.WithAnswers(answers), nil
}

// Answers returns the first range [from, to) of counted tokens in each window, or nil if all count.
func (w Windows) Answers() (ranges [][2]int) {
	for _, counted := range w.Counted {
		from := max(0, slices.Index(counted, true))
		to := from
		for to < len(counted) && counted[to] {
			to++
		}
		ranges = append(ranges, [2]int{from, to})
	}
	return ranges
}

// WithAnswers is the inverse of [Windows.Answers]. Unless there is a range for each window, it
// returns the windows unchanged.
func (w Windows) WithAnswers(ranges [][2]int) Windows {
	if len(ranges) != w.Len() {
		return w
	}
	w.Counted = nil
	for i, answer := range ranges {
		counted := make([]bool, len(w.Tokens[i]))
		for at := range counted {
			counted[at] = answer[0] <= at && at < answer[1]
		}
		w.Counted = append(w.Counted, counted)
	}
	return w
}
