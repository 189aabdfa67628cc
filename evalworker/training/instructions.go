package training

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/model"
)

// records returns the entries of a text in JSON, and the others as texts.
func records(s corpus.Source) (all []corpus.Record, err error) {
	if s.Parts != nil {
		for _, p := range s.Parts {
			some, err := records(p)
			if err != nil {
				return nil, err
			}
			all = append(all, some...)
		}
		return all, nil
	}
	if s.Records != nil {
		return s.Records, nil
	}
	if s.Reading >= corpus.AsText { // a text among files of JSON
		return []corpus.Record{{Place: s.Name, Text: string(s.Data)}}, nil
	}
	if all, err = s.Reading.Records(s.Name, s.Data); err != nil {
		return nil, fault.Job("--text: %w", err)
	}
	return all, nil
}

// ReadAnswers returns the instructions in a file of JSON as a training sees them: each in the
// model's chat template, cut to seqLen tokens, and only the answers count. limit, if not 0, is
// their maximum number. Instructions without an answer within seqLen tokens are left out.
func ReadAnswers(s corpus.Source, ck *model.Checkpoint, seqLen, limit int) (corpus.Windows, error) {
	e, err := readExamples(s, ck, seqLen, limit, true)
	w := corpus.Windows{Tokens: e.tokens, Counted: e.counted}
	for i := range e.tokens {
		w.Numbers = append(w.Numbers, i)
	}
	return w, err
}

// instructionExamples reads a file of JSON as examples of at most seqLen tokens, formatted with the
// model's chat template. Only answers count as predictions. For a model without a template, an
// example is the prompt followed by the completion. limit, if not 0, is the maximum number of
// examples.
func instructionExamples(s corpus.Source, ck *model.Checkpoint, seqLen, limit int) (examples, error) {
	return readExamples(s, ck, seqLen, limit, false)
}

// readExamples is instructionExamples, but with joinTurns a model without a chat template takes any
// conversation. That will do for scoring; training would teach a format that no runtime uses.
func readExamples(s corpus.Source, ck *model.Checkpoint, seqLen, limit int, joinTurns bool) (examples, error) {
	var e examples
	tokenizer, err := ck.Tokenizer()
	if err != nil {
		return e, err
	}
	vocabulary, err := ck.Vocabulary()
	if err != nil {
		return e, err
	}
	var template *corpus.ChatTemplate
	if vocabulary.ChatTemplate != "" {
		if template, err = corpus.NewChatTemplate(vocabulary); err != nil {
			return e, fault.Mark(fault.ErrJob, err)
		}
	}
	all, err := records(s)
	if err != nil {
		return e, err
	}
	begin := int32(-1)
	if s.Reading >= corpus.AsText {
		if begin, err = corpus.Begin(ck); err != nil {
			return e, err
		}
	}
	for _, r := range all {
		if limit > 0 && len(e.tokens) >= limit {
			break
		}
		fail := func(err error) error { return fault.Job("--text: %s: %w", r.Place, err) }
		if r.Messages == nil {
			e.addText(tokenizer.Encode([]byte(r.Text)), begin, seqLen)
			continue
		}
		if !slices.ContainsFunc(r.Messages, func(m corpus.Message) bool { return m.Role == corpus.RoleAssistant }) {
			return e, fail(errors.New("no message has the role assistant: there is nothing to learn"))
		}
		isPair := len(r.Messages) == 2 && r.Messages[0].Role == corpus.RoleUser
		bundled := strings.HasPrefix(r.Place, jobs.GeneralText+":") // Users cannot edit that text.
		if template == nil && !isPair && !joinTurns && !bundled {
			return e, fail(errors.New("the model has no chat template: an example must be one prompt and one completion"))
		}
		tokens, counted, err := conversation(r.Messages).example(tokenizer, template, vocabulary.EOS, s.Reading)
		if err != nil && r.Messages[0].Role == corpus.RoleSystem && bundled {
			continue // Some templates refuse system prompts.
		}
		if err != nil {
			return e, fail(err)
		}
		if template == nil && begin >= 0 && len(tokens) > 0 && tokens[0] != begin {
			tokens, counted = slices.Insert(tokens, 0, begin), slices.Insert(counted, 0, false)
		}
		e.add(tokens, counted, seqLen)
	}
	if limit > 0 && len(e.tokens) > limit { // a long text gives several
		e.tokens, e.counted = e.tokens[:limit], e.counted[:limit]
	}
	if len(e.tokens) == 0 {
		why := "it has no lines"
		if e.skipped > 0 {
			why = fmt.Sprintf("%d examples leave nothing to predict within --seq-len %d", e.skipped, seqLen)
		}
		return e, fault.Job("--text: %s gives no example: %s", s.Name, why)
	}
	return e, nil
}
