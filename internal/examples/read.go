package examples

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/internal/chat"
	"github.com/paretopress/paretopress/internal/fault"
)

// Source says where the examples of a task are.
type Source struct {
	Path string // a file, a directory, a pattern or [Builtin]
	Test string // If it is set, all test examples come from here.

	PromptField, AnswerField string // If they are empty, the usual fields are read.
	Teacher                  bool   // allows prompts without answers
}

// roleCall is the role of a message that is a tool call in ShareGPT's format.
const roleCall = "function_call"

// usualRoles translates other names for roles.
var usualRoles = map[string]string{
	"developer": corpus.RoleSystem, roleCall: corpus.RoleAssistant, "observation": "tool", "function": "tool",
}

// reader collects the warnings about a source.
type reader struct {
	Source
	warnings []string
	tidied   map[string]string // caches tidyTools, since most examples repeat one long list
}

func (r *reader) warn(format string, args ...any) {
	r.warnings = append(r.warnings, fmt.Sprintf(format, args...))
}

// Read reads, checks and splits examples. Every answer of a conversation gives one example. The
// result does not depend on the order of the entries. Errors match [fault.ErrJob].
func Read(s Source) (set *Set, warnings []string, err error) {
	r := reader{Source: s, tidied: map[string]string{}}
	set, err = r.set()
	return set, r.warnings, fault.Mark(fault.ErrJob, err)
}

func (r *reader) set() (s *Set, err error) {
	if r.PromptField != "" && strings.EqualFold(r.PromptField, r.AnswerField) {
		return nil, fmt.Errorf("--prompt-field and --answer-field are both %q: name two different fields", r.PromptField)
	}
	s = &Set{}
	if s.Training, err = r.file(r.Path); err != nil {
		return nil, err
	}
	if r.Test != "" {
		if s.Test, err = r.file(r.Test); err != nil {
			return nil, err
		}
	}
	s.extractShared()
	if s.Training, err = r.distinct(s.Training); err != nil {
		return nil, err
	}
	if n := s.removeTested(); n > 0 {
		r.warn("examples whose prompts are also in %s are used only for testing (%d of them)", r.Test, n)
	}
	if err := r.checkEnough(s.Training); err != nil {
		return nil, err
	}
	r.checkSpelling(s.Training)
	s.split()
	if len(s.Validation) == 0 || len(s.Test) == 0 {
		return nil, fmt.Errorf("no example of %s can be held out: give at least 10 examples of each answer", r.Path)
	}
	return s, nil
}

// file returns the usable examples at a path.
func (r *reader) file(path string) ([]Example, error) {
	if path == Builtin {
		return generate(), nil
	}
	records, fields, err := corpus.ReadExamples(path, r.PromptField, r.AnswerField)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("cannot read the examples (%w): check the path", err)
	}
	if err != nil {
		return nil, err
	}
	var all []Example
	var incomplete []string
	for _, record := range records {
		turns, err := r.turns(record.Messages)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", record.Place, err)
		}
		if len(turns) == 0 {
			incomplete = append(incomplete, record.Place)
		} else {
			turns[len(turns)-1].ModelLabelled = record.ModelLabelled
		}
		all = append(all, turns...)
	}
	misnamed := r.AnswerField != "" && !slices.Contains(fields, strings.ToLower(r.AnswerField))
	if len(all) == 0 || misnamed && fields != nil {
		return nil, r.errNoAnswers(path, fields)
	}
	return all, r.checkIncomplete(incomplete, len(records))
}

// turns returns an example for each answer of a conversation. If there is a teacher, a question at
// the end gives one too.
func (r *reader) turns(conversation []chat.Message) (all []Example, err error) {
	if len(conversation) == 0 {
		return nil, nil
	}
	tools := r.tools(conversation[0].Tools)
	if conversation[len(conversation)-1].Role == corpus.RoleUser {
		conversation = append(conversation, chat.Message{Role: corpus.RoleAssistant})
	}
	var before []chat.Message
	asked := false
	for _, m := range conversation {
		role, text := cmp.Or(usualRoles[m.Role], m.Role), strings.TrimSpace(m.Content)
		if role == corpus.RoleAssistant {
			if text, err = messageText(m, tools); err != nil {
				return nil, err
			}
			if asked && (text != "" || r.Teacher) {
				before[0].Tools = tools
				all = append(all, Example{Messages: slices.Clone(before), Answer: text})
			}
		}
		if text != "" {
			asked = asked || role != corpus.RoleSystem && role != corpus.RoleAssistant
			before = append(before, chat.Message{Role: role, Content: text})
		}
	}
	return all, nil
}

func (r *reader) tools(list string) string {
	if r.tidied[list] == "" {
		r.tidied[list] = tidyTools(list)
	}
	return r.tidied[list]
}

// extractShared moves the system prompt and the tools from the examples to the set, if all training
// examples have the same.
func (s *Set) extractShared() {
	s.System = shared(s.Training, systemPrompt)
	s.Tools = shared(s.Training, func(e Example) string { return e.Messages[0].Tools })
	for _, list := range [][]Example{s.Training, s.Test} {
		for i, e := range list {
			tools := e.Messages[0].Tools
			if s.Tools != "" {
				tools = ""
			}
			if s.System != "" && systemPrompt(e) != "" {
				list[i].Messages = e.Messages[1:]
			}
			list[i].Messages[0].Tools = tools
		}
	}
}

func systemPrompt(e Example) string {
	if e.Messages[0].Role != corpus.RoleSystem {
		return ""
	}
	return e.Messages[0].Content
}

// shared returns the property that all examples have in common, or "" if they differ.
func shared(list []Example, property func(Example) string) string {
	first := property(list[0])
	if slices.ContainsFunc(list, func(e Example) bool { return property(e) != first }) {
		return ""
	}
	return first
}
