package examples

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/internal/chat"
	"github.com/paretopress/paretopress/internal/fault"
)

func unanswered(e Example) bool { return e.Answer == "" }

// Unanswered returns the prompts that a teacher must answer, with their system prompt and tools.
func (s *Set) Unanswered() (prompts [][]chat.Message) {
	for _, e := range s.All() {
		if !unanswered(e) {
			continue
		}
		messages := slices.Clone(e.Messages)
		if s.System != "" {
			messages = slices.Insert(messages, 0, chat.Message{Role: corpus.RoleSystem, Content: s.System})
		}
		messages[0].Tools = s.toolsOf(e)
		prompts = append(prompts, messages)
	}
	return prompts
}

func (s *Set) toolsOf(e Example) string { return cmp.Or(e.Messages[0].Tools, s.Tools) }

// WithAnswers returns a copy of the set with a teacher's answers, one for each prompt of
// [Set.Unanswered]. Prompts with an empty answer are left out. It fails if too few examples remain.
func (s *Set) WithAnswers(answers []string) (*Set, error) {
	if want := len(s.Unanswered()); len(answers) != want {
		return nil, fmt.Errorf("the teacher gave %d answers to %d prompts", len(answers), want)
	}
	out := *s
	for _, part := range []*[]Example{&out.Training, &out.Validation, &out.Test} {
		list := slices.Clone(*part)
		for i, e := range list {
			if unanswered(e) {
				list[i].Answer, list[i].ModelLabelled = tidyAnswer(answers[0], s.toolsOf(e)), true
				answers = answers[1:]
			}
		}
		*part = slices.DeleteFunc(list, unanswered)
	}
	if len(out.Training) < minExamples/2 || len(out.Validation) == 0 || len(out.Test) == 0 {
		return nil, fault.Job("only %d of %d prompts have a complete answer, which is too few: "+
			"use another --teacher, or ask for shorter answers", len(out.All()), len(s.All()))
	}
	return &out, nil
}

// ModelLabelled returns the number of examples that a teacher answered.
func (s *Set) ModelLabelled() (n int) {
	for _, e := range s.All() {
		if e.ModelLabelled {
			n++
		}
	}
	return n
}
