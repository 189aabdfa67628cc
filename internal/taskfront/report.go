package taskfront

import (
	"bytes"
	_ "embed"
	"encoding/base64"
	"html/template"
	"io"
	"strings"

	"github.com/paretopress/paretopress/report"
)

//go:embed report.html
var page string

// WritePlot writes a plot of size against accuracy as svg, pdf or png. It fails if there is no file.
func (r Result) WritePlot(w io.Writer, format string) error {
	var points []report.Accuracy
	for _, f := range r.Files {
		points = append(points, report.Accuracy{
			Bytes: f.Bytes, Validation: f.Validation.Value, Test: f.Test.Value, Low: f.Test.Low, High: f.Test.High,
			OnFront: f.OnFront, Selected: f.Name == r.Selected,
		})
	}
	metric := r.metric()
	if r.ModelLabelled > 0 && !r.Fitness {
		metric += " with model-labelled answers"
	}
	return report.WriteAccuracy(w, format, r.title(), metric, points)
}

func (r Result) title() string { return "Task models from " + publicName(r.Model) }

// WriteHTML writes the report as one page that loads nothing else. It fails if there is no file.
func (r Result) WriteHTML(w io.Writer) error {
	var plot bytes.Buffer
	if err := r.WritePlot(&plot, "svg"); err != nil {
		return err
	}
	t, err := template.New("report").Funcs(template.FuncMap{"percent": percent, "trim": strings.TrimPrefix}).Parse(page)
	if err != nil {
		return err
	}
	heads, rows := r.Table()
	selected, _ := r.Best()
	return t.Execute(w, map[string]any{
		"Result": r, "File": selected, "Heads": heads, "Rows": rows,
		"Title": r.title(), "Metric": r.metric(), "Selection": r.selection(), "Method": r.method(r.Files...),
		"Commands": r.Sample.commands(r.Selected), "Style": report.Style(),
		"Plot": template.URL("data:image/svg+xml;base64," + base64.StdEncoding.EncodeToString(plot.Bytes())),
	})
}
