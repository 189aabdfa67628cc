package training

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/model/tokenizer"
)

// conversation is a list of messages.
type conversation []corpus.Message

// example returns the tokens of a conversation. Only the assistant's messages count as predictions.
func (c conversation) example(t *tokenizer.Tokenizer, template *corpus.ChatTemplate, eos int, reading corpus.Reading) (tokens []int32, counted []bool, err error) {
	if template == nil {
		tokens, counted = c.plain(t, eos)
		return tokens, counted, nil
	}
	full, err := template.Render(c, false)
	if err != nil {
		return nil, nil, err
	}
	tokens = t.Encode([]byte(full))
	counted = make([]bool, len(tokens))
	for i, m := range c {
		if m.Role != corpus.RoleAssistant {
			continue
		}
		before, err := template.Render(c[:i], true)
		if err != nil {
			return nil, nil, err
		}
		through, err := template.Render(c[:i+1], false)
		if err != nil {
			return nil, nil, err
		}
		if reading >= corpus.AsTurns && (!strings.HasPrefix(full, before) || !strings.HasPrefix(full, through)) {
			if before, through, err = c.around(template, i, full, through); err != nil {
				return nil, nil, err
			}
		}
		from, to := commonPrefix(tokens, t.Encode([]byte(before))), commonPrefix(tokens, t.Encode([]byte(through)))
		for p := from; p < to; p++ {
			counted[p] = true
		}
	}
	return tokens, counted, nil
}

// around returns the text of a conversation up to what the model is to write for message i, and up
// to its end. Templates of models that think leave out the thoughts of earlier answers, so that the
// conversation up to an answer is formatted otherwise than it is within a longer one.
//
// full is the text of all messages, through the text of the messages up to i.
func (c conversation) around(template *corpus.ChatTemplate, i int, full, through string) (before, after string, err error) {
	start, end, err := c.find(template, i, full)
	if err != nil {
		return "", "", err
	}
	_, last, err := c[:i+1].find(template, i, through)
	if err != nil {
		return "", "", err
	}
	closing := commonPrefix([]byte(full[end:]), []byte(through[last:])) // such as <|im_end|>

	// A model that is asked writes what follows the opening of its turn, thoughts too.
	turn := 0
	if i > 0 {
		if _, turn, err = c.find(template, i-1, full); err != nil {
			return "", "", err
		}
	}
	asked, err := template.Render(c[:i], true)
	if err != nil {
		return "", "", err
	}
	unasked, err := template.Render(c[:i], false)
	if err != nil {
		return "", "", err
	}
	opening := asked[commonPrefix([]byte(asked), []byte(unasked)):]
	if at := strings.Index(full[min(turn, start):start], opening); opening != "" && at >= 0 {
		start = min(turn, start) + at + len(opening)
	}
	return full[:start], full[:end+closing], nil
}

// find returns where the content of message i lies in text, the text of the conversation: what
// changes with it.
func (c conversation) find(template *corpus.ChatTemplate, i int, text string) (start, end int, err error) {
	other := slices.Clone(c)
	other[i].Content = "\u2588"
	changed, err := template.Render(other, false)
	if err != nil {
		return 0, 0, err
	}
	start = commonPrefix([]byte(text), []byte(changed))
	for end = len(text); end > start && len(text)-end < len(changed)-start && text[end-1] == changed[len(changed)-1-(len(text)-end)]; {
		end--
	}
	for start > 0 && start < len(text) && !utf8.RuneStart(text[start]) {
		start--
	}
	for end < len(text) && !utf8.RuneStart(text[end]) {
		end++
	}
	return start, end, nil
}

// plain returns the tokens of a conversation for a model without a chat template. An answer follows
// its prompt directly and ends with the end token. A blank line precedes any other later message.
func (c conversation) plain(t *tokenizer.Tokenizer, eos int) (tokens []int32, counted []bool) {
	for i, m := range c {
		isAnswer := m.Role == corpus.RoleAssistant
		if i > 0 && !isAnswer {
			m.Content = "\n\n" + m.Content
		}
		ids := t.Encode([]byte(m.Content))
		if isAnswer && eos >= 0 {
			ids = append(ids, int32(eos))
		}
		tokens = append(tokens, ids...)
		counted = append(counted, slices.Repeat([]bool{isAnswer}, len(ids))...)
	}
	return tokens, counted
}

// commonPrefix returns the length of the longest common prefix of a and b.
func commonPrefix[T comparable](a, b []T) int {
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}
