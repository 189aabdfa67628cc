package report

import (
	"html/template"
	"io"
	"strings"
)

// Files compares several files of one model with their original.
type Files struct {
	Title  string
	Tables []Table
	Panels []Panel
}

// Table is a table of formatted cells.
type Table struct {
	Title string     // may be empty
	Heads []string   // A column whose heading begins with ">" is right-aligned.
	Rows  [][]string // Each row has a cell for each heading.
	Notes []string   // sentences that follow the table
}

// WriteHTML writes the tables and the plot as one HTML page that loads nothing else.
func (f Files) WriteHTML(w io.Writer) error { return filesTemplate().Execute(w, f) }

// filesTemplate returns the page of [Files], which defines the section "files" for other pages.
func filesTemplate() *template.Template {
	functions := template.FuncMap{"style": Style, "plot": inlinePlot, "hasPrefix": strings.HasPrefix, "trimPrefix": strings.TrimPrefix}
	return template.Must(template.New("page").Funcs(functions).Parse(read("files.html")))
}

// inlinePlot returns the plot as an svg element. The SVG writer escapes the names in it.
func inlinePlot(f Files) (template.HTML, error) {
	var b strings.Builder
	err := f.WritePlot(&b, "svg")
	_, rest, _ := strings.Cut(b.String(), "<svg")
	return template.HTML("<svg" + rest), err
}
