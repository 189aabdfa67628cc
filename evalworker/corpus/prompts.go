package corpus

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
)

// ReadPrompts returns the [Prompts] of a file, which may be compressed or in UTF-16 as a text may.
func ReadPrompts(name string) ([]Record, error) {
	data, err := os.ReadFile(name)
	if err == nil {
		data, err = Latest.decode(name, data)
	}
	if err != nil {
		return nil, err
	}
	return Prompts(name, data)
}

// Prompts returns the conversations in a file that wait for an answer, at least one. The file has
// the forms of [Records], or else a prompt on each line. Entries need no answer, and those at the
// end of a conversation are left out. A text is the user's message.
//
// Each record has messages, and as its name the field name, or else its line or its number in a
// list. Errors name the file and the entry.
func Prompts(name string, text []byte) ([]Record, error) {
	all, err := reader{Reading: Latest, asking: true}.conversations(name, text)
	if err != nil {
		return nil, err
	}
	places := strings.NewReplacer(":", "line ", ", element", "entry", ", object", "entry")
	for i := range all {
		r := &all[i]
		for len(r.Messages) > 0 && r.Messages[len(r.Messages)-1].Role == RoleAssistant {
			r.Messages = r.Messages[:len(r.Messages)-1]
		}
		if len(r.Messages) == 0 || strings.TrimSpace(r.Messages[len(r.Messages)-1].Content) == "" {
			return nil, fmt.Errorf("%s: it has neither a prompt nor messages with a role and a content", r.Place)
		}
		r.Name = cmp.Or(r.Name, places.Replace(strings.TrimPrefix(r.Place, name)))
	}
	return all, nil
}

// conversations returns the entries of a file, or else its lines. A text becomes a user's message.
func (r reader) conversations(name string, text []byte) ([]Record, error) {
	if len(bytes.TrimSpace(text)) == 0 {
		return nil, fmt.Errorf("%s: it has no prompt", name)
	}
	all, err := r.records(name, text)
	if errors.As(err, &ErrProse{}) && !Latest.needsRecords(name) {
		for i, line := range strings.Split(string(text), "\n") {
			if line = strings.TrimSpace(line); line != "" {
				all = append(all, Record{Place: fmt.Sprintf("%s:%d", name, i+1), Text: line})
			}
		}
	} else if err != nil {
		return nil, err
	}
	for i, record := range all {
		if record.Messages == nil {
			all[i].Messages, all[i].Text = []Message{{Role: RoleUser, Content: record.Text}}, ""
		}
	}
	return all, nil
}

// prompt returns the prompt that has some fields. messages and ask name the fields with its
// conversation and its question, if it has them.
func (r reader) prompt(f fields, messages, ask string) (record Record, err error) {
	if !r.knows(f) {
		return record, errFields{found: slices.Sorted(maps.Keys(f)), asking: true}
	}
	if name := f.first([]string{"name"}); name != "" && unmarshal(f[name], &record.Name) != nil {
		record.Name = string(f[name]) // a number
	}
	if messages != "" {
		if record.Messages, err = f.messages(messages, ""); err != nil {
			return record, err
		}
	} else {
		ask = cmp.Or(ask, f.first(textFields))
	}
	if ask != "" {
		asked, err := r.exchange(f, ask, "")
		if err != nil {
			return record, err
		}
		// Some data sets repeat a question of the conversation beside it.
		if len(asked) != 1 || !slices.Contains(record.Messages, asked[0]) {
			record.Messages = append(record.Messages, asked...)
		}
	}
	if len(record.Messages) == 0 {
		return Record{}, nil
	}
	delete(f, "chosen") // an answer, which a prompt does not need
	if record.Messages, err = r.completed(record.Messages, f); err != nil {
		return record, err
	}
	if settings := record.Messages[0].Settings; settings != "" {
		if err := unmarshal([]byte(settings), &fields{}); err != nil {
			return record, fmt.Errorf(`%s: want an object such as {"enable_thinking": false}: %w`, settingsFields[0], err)
		}
	}
	return record, nil
}
