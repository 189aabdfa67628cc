package corpus

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/jobs"
)

// taskFields says where the entries of a file have their prompts and answers.
type taskFields struct {
	prompt, answer string // in lower case; empty for the usual fields
	seen           fields // collects the fields of all entries
}

// ReadExamples returns the conversations in the files that name stands for (see [Read]), and the
// sorted names of their fields. The files have the forms of [Prompts], but answers are kept.
// If promptField or answerField is not empty, it replaces the usual field. A prompt or an answer
// that is a number, an object or a list of values is read as its JSON text.
//
// Each record has at least one message. Errors name the file and the entry.
func ReadExamples(name, promptField, answerField string) (all []Record, fieldNames []string, err error) {
	task := &taskFields{strings.ToLower(promptField), strings.ToLower(answerField), fields{}}
	for _, part := range jobs.Texts(name) {
		files, err := Latest.find(part)
		if err != nil {
			return nil, nil, err
		}
		for _, f := range files {
			if f.inside && hasExt(f.path, ".md") { // A data set's README has no examples.
				continue
			}
			records, err := task.read(f.path)
			if err != nil {
				return nil, nil, err
			}
			all = append(all, records...)
		}
	}
	return all, slices.Sorted(maps.Keys(task.seen)), nil
}

func (t *taskFields) read(path string) ([]Record, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	text, err := Latest.decode(path, data)
	if err != nil {
		return nil, err
	}
	records, err := reader{Reading: Latest, asking: true, task: t}.conversations(path, text)
	var unknown errFields
	if errors.As(err, &unknown) {
		place := strings.TrimSuffix(err.Error(), ": "+unknown.Error())
		return nil, fmt.Errorf("%s has no field %q: set --prompt-field and --answer-field to two of its fields (%.200q)",
			place, cmp.Or(t.prompt, "prompt"), strings.Join(unknown.found, ", "))
	}
	return records, err
}

// example returns the prompt in some fields, followed by its answer if there is one.
func (r reader) example(f fields) (Record, error) {
	maps.Copy(r.task.seen, f)
	messages, ask, answer := f.first(messagesFields), f.first(askFields), f.first(answerFields)
	answer = cmp.Or(answer, f.first([]string{"answer"}))
	if r.task.answer != "" {
		answer = f.first([]string{r.task.answer})
	}
	if r.task.prompt != "" {
		messages, ask = "", f.first([]string{r.task.prompt})
	}
	f.quote(ask)
	f.quote(answer)
	record, err := r.prompt(f, messages, ask)
	record.ModelLabelled = string(f["model_labelled"]) == "true"
	if err != nil || answer == "" || len(record.Messages) == 0 {
		return record, err
	}
	if last := len(record.Messages) - 1; record.Messages[last].Role == RoleAssistant {
		if r.task.answer == "" {
			return record, nil
		}
		record.Messages = record.Messages[:last]
	}
	answered, err := f.messages(answer, RoleAssistant)
	record.Messages = append(record.Messages, answered...)
	return record, err
}

// quote replaces a value by a string with its JSON, unless it is a string or a list of messages.
func (f fields) quote(name string) {
	if name == "" || f[name][0] == '"' {
		return
	}
	list, _ := parseMessages(f[name], "") // Other values give no messages.
	if slices.ContainsFunc(list, func(m Message) bool { return m.Role == RoleUser || m.Role == RoleAssistant }) {
		return
	}
	f[name], _ = json.Marshal(string(f[name])) // This cannot fail for a string.
}
