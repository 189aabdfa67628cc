package corpus

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// IsTable reports whether a file is a table by its name, with a separator between its cells: .csv,
// .tsv or .tab.
func IsTable(name string) bool { return hasExt(name, ".csv", ".tsv", ".tab") }

// separators are those that spreadsheets and databases write. Excel's depends on the country.
const separators = ",;\t|"

// alone is the separator of a table with a single column: one that no text has, since such tables
// often have commas without quotes.
const alone = '\x1f'

// headRows is the number of rows among which the names of the columns are looked for.
const headRows = 10

// table reads a table row by row.
type table struct {
	text    []byte
	comma   rune
	spaced  bool     // people type "a, b"; the blank is no part of the cell
	columns []string // names, in small letters

	rows *csv.Reader // from the offset start on, which is in a line of that number
	from int
	line int
}

// rows returns the entries of a table, a row each. The first row has the names of the fields that
// [Records] lists, in any order and among others. Titles and empty rows above it and empty rows
// below it are passed over, and empty cells have no value.
func (r reader) rows(name string, text []byte) (all []Record, err error) {
	// In files of Macs, \r ends rows and \n breaks lines within a cell.
	t, err := r.newTable(name, bytes.ReplaceAll(text, []byte("\r"), []byte("\n")))
	if err != nil {
		return nil, err
	}
	for {
		cells, line, err := t.next()
		if err == io.EOF {
			break
		}
		place := fmt.Sprintf("%s:%d", name, line)
		var f fields
		if err == nil {
			f, err = t.fields(cells)
		}
		if err == nil && len(f) == 0 {
			continue
		}
		record := Record{Place: place}
		if err == nil {
			record, err = r.record(t.withNames(f))
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", place, err)
		}
		record.Place = place
		all = append(all, record)
	}
	if all == nil {
		return nil, fmt.Errorf("%s gives no example: it has no rows below its header", name)
	}
	return all, nil
}

// newTable returns a table positioned after its column names. If several separators give known
// names, it takes the one that gives the most columns.
func (r reader) newTable(name string, text []byte) (*table, error) {
	var best *table
	var unknown []string
	for _, comma := range separators {
		t := &table{text: text, comma: comma}
		t.read(0)
		for range headRows {
			cells, _, err := t.next()
			if err != nil {
				break
			}
			t.columns = nil
			var filled []string
			for _, cell := range cells {
				cell = strings.TrimSpace(cell)
				t.columns = append(t.columns, strings.ToLower(cell))
				if cell != "" {
					filled = append(filled, cell)
				}
			}
			if r.knows(t.withNames(nil)) {
				t.spaced = comma != '\t' && len(cells) > 1 && !slices.ContainsFunc(cells[1:], func(cell string) bool { return !strings.HasPrefix(cell, " ") })
				if best == nil || len(t.columns) > len(best.columns) {
					best = t
				}
				break
			}
			if len(filled) > len(unknown) {
				unknown = filled
			}
			if len(filled) > 1 { // no title
				break
			}
		}
	}
	switch {
	case best == nil && unknown == nil:
		return nil, errEmpty(name)
	case best == nil:
		return nil, fmt.Errorf("%s: %w", name, errFields{found: unknown, columns: true, asking: r.asking})
	case len(best.columns) == 1:
		best.comma = alone
	}
	best.read(best.offset())
	return best, nil
}

// read lets the next row be the one at an offset.
func (t *table) read(from int) {
	t.line += bytes.Count(t.text[t.from:from], []byte("\n"))
	t.from = from
	t.rows = t.reader(from)
}

// skip moves to the row at an offset, unless that row is already the next one.
func (t *table) skip(to int) {
	if t.offset() != to {
		t.read(to)
	}
}

func (t *table) reader(from int) *csv.Reader {
	r := csv.NewReader(bytes.NewReader(t.text[from:]))
	r.Comma, r.FieldsPerRecord, r.TrimLeadingSpace = t.comma, -1, t.spaced
	return r
}

// offset returns where the next row begins.
func (t *table) offset() int { return t.from + int(t.rows.InputOffset()) }

// next returns the next row and the number of its first line. Quotes follow RFC 4180, or else
// part of the text, as programs write them that quote nothing.
func (t *table) next() (cells []string, line int, err error) {
	start := t.offset()
	cells, err = t.rows.Read()
	if err == nil {
		line, _ = t.rows.FieldPos(0)
		return cells, t.line + line, nil
	}
	fault := (*csv.ParseError)(nil)
	if !errors.As(err, &fault) {
		return nil, 0, err
	}
	line, err = t.line+fault.StartLine, fault.Err
	if errors.Is(err, csv.ErrBareQuote) { // such as 5" in a cell without quotes
		again := t.reader(start)
		again.LazyQuotes = true
		if cells, e := again.Read(); e == nil && len(cells) == len(t.columns) {
			t.skip(start + int(again.InputOffset()))
			return cells, line, nil
		}
	}
	for text := range bytes.Lines(t.text[start:]) {
		start += len(text)
		if text = bytes.TrimSuffix(text, []byte("\n")); len(text) == 0 {
			continue
		}
		if cells = strings.Split(string(text), string(t.comma)); len(cells) == len(t.columns) {
			t.skip(start)
			return cells, line, nil
		}
		break
	}
	return nil, line, err
}

// structured are the fields whose cells hold JSON.
var structured = slices.Concat(messagesFields, settingsFields, []string{"tools", "history"})

// fields returns the cells of a row that are not empty, by the names of their columns.
func (t *table) fields(cells []string) (fields, error) {
	f := fields{}
	for i, cell := range cells {
		if cell == "" {
			continue
		}
		if i >= len(t.columns) {
			return nil, fmt.Errorf("%d cells, but %d columns have names: a cell with the separator %q needs quotes", len(cells), len(t.columns), t.comma)
		}
		name := t.columns[i]
		if _, twice := f[name]; twice {
			continue
		}
		if !slices.Contains(structured, name) {
			f[name], _ = json.Marshal(cell) // never fails for a text
			continue
		}
		if f[name] = withoutNaN([]byte(cell)); !json.Valid(f[name]) {
			return nil, fmt.Errorf("%s: not valid JSON, want a list such as %s; or save the data as JSON lines", name, `[{"role": "user", "content": "…"}]`)
		}
	}
	return f, nil
}

// withNames adds the columns without a value to fields.
func (t *table) withNames(f fields) fields {
	all := fields{}
	for _, name := range t.columns {
		if all[name] = f[name]; all[name] == nil {
			all[name] = json.RawMessage("null")
		}
	}
	return all
}
