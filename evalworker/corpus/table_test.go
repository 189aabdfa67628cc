package corpus

import (
	"errors"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"unicode/utf16"
)

// inUTF16 returns a text in UTF-16 with a byte-order mark, as Excel saves "Unicode text".
func inUTF16(text string) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
		b = append(b, byte(unit), byte(unit>>8))
	}
	return string(b)
}

// TestTables reads one table as spreadsheets, databases and people save it.
func TestTables(t *testing.T) {
	const table = "id|text|score\r\n1|\"one,\ntwo; three\"|5\r\n2|\"say \"\"no\"\"\"|\r\n"
	texts := []string{"one,\ntwo; three", `say "no"`}
	with := func(separator string) string { return strings.ReplaceAll(table, "|", separator) }
	for name, data := range map[string]string{
		"comma.csv":     with(","),
		"mark.CSV":      "\ufeff" + with(","),
		"semicolon.csv": with(";"),
		"named.csv":     "sep=;\r\n" + with(";"),
		"tab.tsv":       with("\t"),
		"unicode.csv":   inUTF16(with("\t")),
		"bar.csv":       table,
		"unix.csv":      strings.ReplaceAll(with(","), "\r", ""),
		"mac.csv":       strings.ReplaceAll(with(","), "\r\n", "\r"),
		"bare.csv":      strings.ReplaceAll(with(","), `"say ""no"""`, `say "no"`),
		"title.csv":     "My texts,,\r\n,,\r\n" + strings.ReplaceAll(with(","), "id,text", " ID , Text ") + ",,\r\n,,\r\n",
		"typed.csv":     "id, text, score\n1, \"one,\ntwo; three\", 5\n2, \"say \"\"no\"\"\",\n",
		"short.csv":     strings.ReplaceAll(with(","), ",\r\n", "\r\n"), // older Excel leaves out empty cells at the end
	} {
		s, err := Read(filepath.Join(folder(t, map[string]string{name: data}), name), "")
		var got []string
		for _, r := range s.Records {
			got = append(got, r.Text)
		}
		if err != nil || !reflect.DeepEqual(got, texts) {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
	for name, c := range map[string]struct {
		data string
		want []string
	}{
		"one column":         {"text\nYes, and no\n\"a, \"\"b\"\"\"\n", []string{"Yes, and no", `a, "b"`}},
		"nothing is quoted":  {"text\tn\n\"No\" she said\t1\n\"\"\t2\nHe: \"no\t3\n", []string{`"No" she said`, "", `He: "no`}},
		"no text in one row": {"n,text\n1,a\n2,\n3,b\n", []string{"a", "", "b"}},
	} {
		all, err := Records("x.csv", []byte(c.data))
		var got []string
		for _, r := range all {
			got = append(got, r.Text)
		}
		if err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
	s := Source{Records: []Record{{Text: "a"}, {}, {Text: "b"}}, Reading: Latest}
	if text, _ := s.beginning(nil, -1); string(text) != "a\nb\n" {
		t.Errorf("an empty cell is part of the text: %q", text)
	}
}

// TestTablesOfInstructions reads the columns that the fields of JSON have.
func TestTablesOfInstructions(t *testing.T) {
	say := func(role, text string) Message { return Message{Role: role, Content: text} }
	for data, want := range map[string][]Message{
		"output;instruction;input\nb;a;\n":                                                  {say(RoleUser, "a"), say(RoleAssistant, "b")},
		"Prompt,Completion,System\na,[b],c\n":                                               {say(RoleSystem, "c"), say(RoleUser, "a"), say(RoleAssistant, "[b]")},
		"conversations\n\"[{\"\"from\"\": \"\"human\"\", \"\"value\"\": \"\"a, b\"\"}]\"\n": {say(RoleUser, "a, b")},
	} {
		got, err := Records("x.csv", []byte(data))
		if err != nil || len(got) != 1 || !reflect.DeepEqual(got[0].Messages, want) {
			t.Errorf("%q: %+v, %v", data, got, err)
		}
	}
	for data, want := range map[string]string{
		"id;note\n1;a\n":                      "x.csv: no known columns among id, note: want text,",
		"text,n\na,1\nb,c,2\n":                `x.csv:3: 3 cells, but 2 columns have names: a cell with the separator ',' needs quotes`,
		"text,n\n\"a\nb,2\n":                  `x.csv:2: extraneous or missing " in quoted-field`,
		"messages\n[{'role': 'user'}]\n":      "x.csv:2: messages: not valid JSON",
		"":                                    "it has no lines",
		"text,n\n":                            "it has no rows",
		strings.Repeat("word ", 20) + "\nb\n": "among word word word word word word word word …",
	} {
		if _, err := Records("x.csv", []byte(data)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", data, err, want)
		}
	}
	book := filepath.Join(folder(t, map[string]string{"x.xlsx": "PK\x03\x04"}), "x.xlsx")
	if _, err := Read(book, ""); err == nil || !strings.HasSuffix(err.Error(), "save its table as CSV") {
		t.Errorf("a workbook: %v", err)
	}
	const table = "text\na\n"
	if _, err := AsTurns.Records("x.csv", []byte(table)); !errors.As(err, &ErrProse{}) {
		t.Errorf("a job of an earlier version reads rows: %v", err)
	}
}
