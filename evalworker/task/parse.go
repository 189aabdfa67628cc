package task

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/plaintext"
)

// Parse reads questions from JSON lines, a JSON list, or a CSV or TSV table with a header. name is
// the file's name in errors. A question has the keys question, choices and answer, and optionally
// context. The answer is an index from 0, a letter or the text of a choice. Parse also reads the
// layouts of common datasets, which docs/reference/data.md lists. [Warnings] names the unused keys.
//
// Clark et al., arXiv 1803.05457 (ARC); Zellers et al., arXiv 1905.07830 (HellaSwag); Bisk et al.,
// arXiv 1911.11641 (PIQA); Sakaguchi et al., arXiv 1907.10641 (WinoGrande); Hendrycks et al., arXiv
// 2009.03300 (MMLU).
func Parse(name string, data []byte) (Task, error) {
	f, err := parseFile(name, data)
	return f.task, err
}

// Warnings returns a sentence for each decision of [Parse] that may surprise the file's author,
// such as ignoring a key. It returns nil for a file that Parse refuses.
func Warnings(name string, data []byte) []string {
	f, _ := parseFile(name, data) // The caller gets the error from Parse.
	return f.warnings
}

// file is a parsed file of questions.
type file struct {
	task     Task
	warnings []string
	revised  bool // Earlier versions made other prompts of it: see [Digest].
}

func parseFile(name string, data []byte) (f file, err error) {
	records, err := readRecords(name, data)
	if err != nil {
		return file{}, err
	}
	if len(records) == 0 {
		return file{}, fmt.Errorf("%s has no questions", name)
	}
	mmlu := isMMLU(records)
	items := make([]item, len(records))
	for i, r := range records {
		if items[i], err = r.item(mmlu); err != nil {
			return file{}, fmt.Errorf("%s: %w", r.place, err)
		}
	}
	byText, ambiguous := answersAreTexts(items)
	if !byText && countFromOne(items) {
		f.warnings = append(f.warnings, name+": no answer is 0, so the answers are read as counting from 1")
	}
	unused := map[string]bool{}
	for i, r := range records {
		q, err := items[i].question(byText)
		if err != nil {
			return file{}, fmt.Errorf("%s: %w", r.place, err)
		}
		f.task, f.revised = append(f.task, q), f.revised || items[i].revised
		r.useRepeatedAnswers(items[i], q.Answer)
		for _, key := range r.unused() {
			unused[key] = true
		}
	}
	if len(unused) > 0 {
		f.warnings = append(f.warnings, fmt.Sprintf(
			"%s: these keys are not used: %.400s; text that the model must see belongs in context or question",
			name, strings.Join(slices.Sorted(maps.Keys(unused)), ", ")))
	}
	if mmlu {
		f.warnings = append(f.warnings, name+": the key subject names MMLU's subjects, so the questions get "+
			"MMLU's prompt, which asks for a letter; remove that key to score the texts of the choices")
	}
	if ambiguous {
		f.warnings = append(f.warnings, name+": every answer is also the text of a choice, "+
			"but it is read as an index from 0 or a letter")
	}
	return f, nil
}

// readRecords returns a record for each question of a file.
func readRecords(name string, data []byte) (all []*record, err error) {
	if data, err = plaintext.Decode(data); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if table, header := openTable(data); table != nil {
		return readTable(name, table, header)
	}
	data = plaintext.Blank(data, plaintext.Fence, "//", "#")
	data = nanAsNull(data)
	d := json.NewDecoder(bytes.NewReader(data))
	for line := 1; ; {
		rest := data[d.InputOffset():]
		line += bytes.Count(rest[:len(rest)-len(bytes.TrimLeft(rest, " \t\r\n"))], []byte("\n"))
		var value json.RawMessage
		if err := d.Decode(&value); errors.Is(err, io.EOF) {
			return all, nil
		} else if err != nil {
			return nil, syntaxError(name, line, bytes.TrimSpace(rest), err)
		}
		place := fmt.Sprintf("%s:%d", name, line)
		if value[0] == '[' && all == nil {
			place = name
		}
		records, err := recordsIn(place, value)
		if err != nil {
			return nil, err
		}
		all = append(all, records...)
		line += bytes.Count(value, []byte("\n"))
	}
}

var stringOrNaN = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|NaN`)

// nanAsNull replaces the NaN that Python writes for an empty cell of a data frame.
func nanAsNull(data []byte) []byte {
	if !bytes.Contains(data, []byte("NaN")) {
		return data
	}
	return stringOrNaN.ReplaceAllFunc(data, func(match []byte) []byte {
		if match[0] == '"' {
			return match
		}
		return []byte("null")
	})
}

// syntaxError describes the error in the JSON value at the start of rest, which is on a given line.
func syntaxError(name string, line int, rest []byte, err error) error {
	if !bytes.HasPrefix(rest, []byte("[")) {
		return fmt.Errorf("%s:%d: neither JSON nor a table with a column named question: %w", name, line, err)
	}
	if at, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(rest, new(any))); ok {
		line += plaintext.Line(rest, int(at.Offset)-1) - 1
	}
	return fmt.Errorf("%s:%d: not a JSON list: %w", name, line, err)
}

// recordsIn returns the records of a question, a list of questions, or an object with such a list.
func recordsIn(place string, value json.RawMessage) (all []*record, err error) {
	var list []json.RawMessage
	if json.Unmarshal(value, &list) == nil {
		for i, element := range list {
			records, err := recordsIn(fmt.Sprintf("%s, element %d", place, i+1), element)
			if err != nil {
				return nil, err
			}
			all = append(all, records...)
		}
		return all, nil
	}
	var members map[string]json.RawMessage
	if json.Unmarshal(value, &members) != nil {
		return nil, fmt.Errorf("%s: want an object with the keys question, choices and answer, not %.40s", place, value)
	}
	outer := newRecord(place, members)
	inner := outer.find("questions", "examples", "data", "items", "problems")
	if inner == nil || inner.value[0] != '[' || outer.find("question", "endings", "goal", "sentence") != nil {
		return []*record{outer}, nil
	}
	inner.used = true
	if all = outer.parallelLists(); all == nil {
		all, err = recordsIn(place, inner.value)
	}
	for _, r := range all { // The questions may share a passage.
		r.inherit(outer)
	}
	return all, err
}

// parallelLists reads RACE as its authors publish it. It returns nil for other layouts.
func (r *record) parallelLists() (all []*record) {
	var questions, options, answers []json.RawMessage
	if !r.decode(&questions, "questions") || !r.decode(&answers, "answers") || !r.decode(&options, "options") ||
		len(options) != len(questions) || len(answers) != len(questions) {
		return nil
	}
	for i := range questions {
		all = append(all, newRecord(fmt.Sprintf("%s, question %d", r.place, i+1),
			map[string]json.RawMessage{"question": questions[i], "options": options[i], "answer": answers[i]}))
	}
	return all
}

// openTable returns a reader for the rows of a table whose header has a question column, or nil.
func openTable(data []byte) (*csv.Reader, []string) {
	isQuestion := func(key string) bool { return slices.Contains(questionKeys, normalKey(key)) }
	for _, separator := range ",\t;" {
		table := csv.NewReader(bytes.NewReader(data))
		table.Comma = separator
		header, err := table.Read()
		if err == nil && len(header) > 1 && slices.ContainsFunc(header, isQuestion) && !isComment(header[0]) {
			return table, header
		}
	}
	// MMLU's own files have no header.
	mmlu := []string{"question", "A", "B", "C", "D", "answer"}
	first, err := csv.NewReader(bytes.NewReader(data)).Read()
	if err == nil && len(first) == len(mmlu) && slices.Contains(letters(4), first[5]) && !slices.Equal(first[2:], letters(4)) {
		return csv.NewReader(bytes.NewReader(data)), mmlu
	}
	return nil, nil
}

func isComment(line string) bool {
	return line != "#" && (strings.HasPrefix(line, "#") || strings.HasPrefix(line, "//"))
}

func readTable(name string, table *csv.Reader, header []string) (all []*record, err error) {
	for {
		row, err := table.Read()
		if errors.Is(err, io.EOF) {
			return all, nil
		}
		if errors.Is(err, csv.ErrFieldCount) && strings.TrimSpace(strings.Join(row, "")) == "" {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		members := map[string]json.RawMessage{}
		for i, cell := range row {
			if cell = strings.TrimSpace(cell); cell != "" {
				members[header[i]], _ = json.Marshal(cell) // Every string can be encoded.
			}
		}
		if line, _ := table.FieldPos(0); len(members) > 0 {
			all = append(all, newRecord(fmt.Sprintf("%s:%d", name, line), members))
		}
	}
}
