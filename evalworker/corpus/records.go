package corpus

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/plaintext"
)

// Record is an entry of a file of JSON: a conversation or, without messages, a text.
type Record struct {
	Place    string // file and line, for errors
	Text     string
	Messages []Message
	Name     string // of a prompt, see [Prompts]
	// ModelLabelled is the field model_labelled of an entry. Only [ReadExamples] sets it.
	ModelLabelled bool

	sequence *Sequence // If it is set, the record has neither a text nor messages.
}

// Records returns the entries of a file of JSON, which has one object a line, one after the other
// or all in one list, of a list in YAML, or of a table (see [IsTable]), which has one a row. An
// entry has one of these forms:
//
//   - text
//   - messages (OpenAI, TRL) or conversations (ShareGPT), with the fields role and content or from and
//     value. The content may be a list of parts with a text each. Other fields, such as tool_calls, and
//     tools beside the messages are for the chat template
//   - prompt and completion, instruction and output with an optional input (Alpaca), or instruction
//     and response with an optional context (Dolly), after an optional history: a list of questions
//     with their answers
//   - input_ids and prompt_length, which only calibrate a model; see [Sequence]
//
// A field system or system_prompt begins the conversation, unless that has a system prompt of its
// own. Entries without a text or an answer are empty texts.
//
// The error is an [ErrProse] if the file is a text that is not JSON at all.
func Records(name string, text []byte) (all []Record, err error) { return Latest.Records(name, text) }

// Records is like the function [Records], as a job reads entries that began with this way of
// reading: until [AsTurns] without calls of tools, until [AsRows] without tables and without what
// stands beside a conversation, until [AsLists] without YAML.
func (r Reading) Records(name string, text []byte) (all []Record, err error) {
	return reader{Reading: r}.records(name, text)
}

// reader reads the entries of files, for --text and for --prompts.
type reader struct {
	Reading
	asking bool // the entries are prompts, which need no answer
	among  bool // the file is one of a folder or a pattern, where YAML and Markdown are mostly no data

	task *taskFields // If it is set, prompts keep their answers.
}

// records returns the entries of a file, see [Records].
func (r reader) records(name string, text []byte) ([]Record, error) {
	if r.Reading >= AsRows && IsTable(name) {
		return r.rows(name, text)
	}
	all, err := r.parse(split(name, text, named(name)))
	if err == nil || r.Reading < AsLists || named(name) || r.among {
		return all, err
	}
	var other error
	switch first := firstEntry(text); {
	case isYAML(name):
		all, other = r.parse(r.yamlValues(name, text))
	case r.beginsEntry(first) && (r.asking || !hasExt(name, ".md")), r.asking && first != nil && onlyObjects(text):
		all, other = r.parse(split(name, text, true))
	case r.asking && !json.Valid(text): // the first of some prompts is about JSON
		return nil, ErrProse{err}
	default:
		return nil, err
	}
	if prose := (ErrProse{}); r.asking && errors.As(other, &prose) {
		return nil, prose.error // its lines are no prompts
	}
	if other != nil && !r.asking { // it only began like data, and is the text that it always was
		return nil, err
	}
	return all, other
}

// parse returns the entries that some values are, or the error of finding the values.
func (r reader) parse(values []value, err error) (all []Record, _ error) {
	if err != nil {
		return nil, err
	}
	for _, v := range values {
		record, err := r.parseRecord(v.data)
		if unknown := (errFields{}); errors.As(err, &unknown) {
			unknown.alone = len(values) == 1
			err = unknown
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", v.place, err)
		}
		record.Place = v.place
		all = append(all, record)
	}
	return all, nil
}

// named reports whether a file must be JSON by its name.
func named(name string) bool { return hasExt(name, ".json", ".jsonl", ".ndjson") }

// hasExt reports whether a file's name has one of some extensions, compressed or not.
func hasExt(name string, exts ...string) bool {
	name = strings.ToLower(name)
	for _, packed := range []string{".gz", ".zst"} {
		name = strings.TrimSuffix(name, packed)
	}
	return slices.Contains(exts, filepath.Ext(name))
}

// value is an object of a file of JSON.
type value struct {
	place string
	data  []byte
}

// ErrProse is the error of a file whose beginning is not JSON.
type ErrProse struct{ error }

// comments begin the lines that people put around JSON.
var comments = []string{plaintext.Fence, "//", "#"}

// firstEntry returns a text's first line that is neither empty nor a comment.
func firstEntry(text []byte) []byte {
	for line := range bytes.Lines(text) {
		line = bytes.TrimSpace(line)
		if len(line) > 0 && !slices.ContainsFunc(comments, func(sign string) bool { return bytes.HasPrefix(line, []byte(sign)) }) {
			return withoutNaN(line)
		}
	}
	return nil
}

// beginsEntry reports whether a line is an entry in JSON, or the beginning of one or of a list.
func (r reader) beginsEntry(line []byte) bool {
	if slices.Contains([]string{"[", "{", "[{"}, string(line)) || bytes.HasPrefix(line, []byte(`["`)) && json.Valid(line) {
		return true
	}
	if !bytes.HasPrefix(bytes.TrimLeft(line, "[ "), []byte("{")) {
		return false
	}
	f := fields{}
	d := json.NewDecoder(bytes.NewReader(line))
	for t, err := d.Token(); err == nil; t, err = d.Token() {
		if word, ok := t.(string); ok {
			f[strings.ToLower(word)] = nil
		}
	}
	return r.knows(f)
}

// onlyObjects reports whether every line of a text is empty, a comment or an object of JSON.
func onlyObjects(text []byte) bool {
	for line := range bytes.Lines(text) {
		if line = firstEntry(line); line != nil && (line[0] != '{' || !json.Valid(line)) {
			return false
		}
	}
	return true
}

// split returns the values of a file of JSON. Unless it may have comments, a text in Markdown is
// not taken for JSON.
func split(name string, text []byte, commented bool) ([]value, error) {
	text = withoutNaN(bytes.TrimPrefix(text, []byte("\ufeff")))
	if commented {
		text = plaintext.Blank(text, comments...)
	}
	start := bytes.TrimLeft(text, " \t\r\n")
	switch {
	case len(start) == 0:
		return nil, errEmpty(name)
	case start[0] == '[':
		return elements(name, text)
	}
	first, _, _ := bytes.Cut(start, []byte("\n"))
	if start[0] == '{' && !json.Valid(first) {
		if list, err := objects(name, start); err == nil {
			return list, nil
		}
	}
	var list []value
	line := 0
	for data := range bytes.Lines(text) {
		line++
		if data = bytes.TrimSpace(data); len(data) == 0 {
			continue
		}
		v := value{fmt.Sprintf("%s:%d", name, line), data}
		var object map[string]json.RawMessage
		isText := data[0] == '"' && (commented || len(list) > 0) && json.Valid(data)
		if err := unmarshal(data, &object); err != nil && !isText {
			err = fmt.Errorf("%s: not a line of JSON: %w", v.place, err)
			if len(list) == 0 {
				err = ErrProse{err}
			}
			return nil, err
		}
		list = append(list, v)
	}
	return list, nil
}

// errEmpty is the error of a file of JSON without any.
func errEmpty(name string) error {
	return ErrProse{fmt.Errorf("%s gives no example: it has no lines", name)}
}

// elements returns the elements of a list, which must be objects or texts.
func elements(name string, text []byte) ([]value, error) {
	var list []json.RawMessage
	if err := unmarshal(text, &list); err != nil {
		if at := (*json.SyntaxError)(nil); errors.As(err, &at) {
			err = fmt.Errorf("%s:%d: not a JSON list: %w", name, plaintext.Line(text, int(at.Offset)-1), err)
		}
		if d := json.NewDecoder(bytes.NewReader(text[bytes.IndexByte(text, '[')+1:])); d.Decode(&map[string]any{}) != nil { // not even its first element
			err = ErrProse{err}
		}
		return nil, err
	}
	var all []value
	for i, item := range list {
		all = append(all, value{fmt.Sprintf("%s, element %d", name, i+1), item})
	}
	if len(all) == 0 {
		return nil, errEmpty(name)
	}
	return all, nil
}

// objects returns objects that take several lines each.
func objects(name string, text []byte) (all []value, err error) {
	for d := json.NewDecoder(bytes.NewReader(text)); ; {
		var item json.RawMessage
		if err := d.Decode(&item); err == io.EOF {
			return all, nil
		} else if err != nil {
			return nil, err
		}
		all = append(all, value{fmt.Sprintf("%s, object %d", name, len(all)+1), item})
	}
}

// withoutNaN returns a text with null in the place of the numbers NaN and Infinity, which JSON does
// not have and Python writes, NaN for an empty cell of a table. Texts in quotes keep theirs.
func withoutNaN(text []byte) []byte {
	if !bytes.Contains(text, []byte("NaN")) && !bytes.Contains(text, []byte("Infinity")) {
		return text
	}
	out, from, quoted := make([]byte, 0, len(text)+len(text)/16), 0, false
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case '"':
			quoted = !quoted
		case 'N', 'I', '-':
			for _, number := range []string{"NaN", "Infinity", "-Infinity"} {
				if !quoted && bytes.HasPrefix(text[i:], []byte(number)) {
					out = append(append(out, text[from:i]...), "null"...)
					from = i + len(number)
					i = from - 1
					break
				}
			}
		}
	}
	return append(out, text[from:]...)
}

// unmarshal is [json.Unmarshal] with errors that speak of the data and not of Go's types.
func unmarshal(data []byte, into any) error {
	err := json.Unmarshal(data, into)
	wrong := (*json.UnmarshalTypeError)(nil)
	if !errors.As(err, &wrong) {
		return err
	}
	found := cmp.Or(map[string]string{"array": "a list", "object": "an object", "string": "a text", "bool": "true or false"}[wrong.Value], "a number")
	if wrong.Field != "" {
		return fmt.Errorf("%s is %s", strings.ToLower(wrong.Field), found)
	}
	return fmt.Errorf("found %s", found)
}

// errFields means that an object has none of the forms of [Records].
type errFields struct {
	found   []string
	alone   bool // the file has no other object
	columns bool // they come from a table
	asking  bool // they are a prompt's
}

func (e errFields) Error() string {
	found, what := slices.Clone(e.found), "fields"
	if e.columns {
		what = "columns"
	}
	if len(found) == 0 {
		found = []string{"none"}
	}
	if len(found) > 12 {
		found = append(found[:12], "…")
	}
	for i, name := range found {
		if text := []rune(name); len(text) > 40 { // of a table without names
			found[i] = string(text[:40]) + "…"
		}
	}
	want := "prompt and completion, instruction and output, or instruction and response"
	if e.asking {
		want = "prompt or instruction"
	}
	text := fmt.Sprintf("no known %s among %s: want text, messages, conversations, %s", what, strings.Join(found, ", "), want)
	if e.columns {
		text += "; rename the column that has the text. A copy whose name ends in .txt is read as it is"
	}
	return text
}
