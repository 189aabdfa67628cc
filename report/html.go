package report

import (
	"embed"
	"fmt"
	"html/template"
	"io"

	"github.com/paretopress/paretopress/objective"
)

// page holds the template of the HTML report with its style and script, and the libraries that draw
// its plots.
//
//go:embed page
var page embed.FS

// read returns a file of the page.
func read(name string) string {
	data, err := page.ReadFile("page/" + name)
	if err != nil {
		panic("report: " + err.Error()) // it is embedded
	}
	return string(data)
}

// Style returns the style sheet of the HTML report, for other pages that should look like it.
func Style() template.CSS { return template.CSS(read("report.css")) }

// WriteHTML writes an interactive report of some runs as one HTML page that loads nothing else. The
// same runs give the same bytes.
func WriteHTML(w io.Writer, runs []Run) error {
	t, err := filesTemplate().New("report").Parse(read("report.html"))
	if err == nil {
		err = t.Execute(w, struct {
			Runs    []Run
			Title   string
			Names   []string
			AsGood  float64
			Licence string
			Style   template.CSS
			Scripts []template.JS
		}{runs, titleOf(runs), namesOf(runs), objective.AsGood, read("LICENSE"), Style(), []template.JS{template.JS(read("d3.min.js")), template.JS(read("plot.min.js")), template.JS(read("report.js"))}})
	}
	if err != nil {
		return fmt.Errorf("report: %w", err)
	}
	return nil
}
