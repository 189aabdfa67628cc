package report

import (
	"cmp"
	"fmt"
	"image/color"
	"io"
	"slices"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"

	"github.com/paretopress/paretopress/objective"
)

// row is a model in a figure that gives each a line of its own.
type row struct {
	name string
	ink  color.Color
	Model
}

// rowsOf returns the answers of runs for one target, with a colour for each method, and then their
// baselines from the best to the worst. Models of another size than the first say theirs.
func rowsOf(runs []Run, size sizeAxis) (rows []row) {
	method := func(r Run) string { return cmp.Or(methodName(r.Method, r.Variant), r.ID) }
	names, methods := namesOf(runs), distinct(runs, method)
	var baselines []Model
	for i, run := range runs {
		ink := palette[max(0, slices.Index(methods, method(run)))%len(palette)]
		for _, m := range run.drawn() {
			switch {
			case slices.Equal(m.Kinds, []string{kindLevel}): // of the next size, which a row would not show
			case m.Kinds != nil:
				baselines = append(baselines, m)
			case m.Parent != "":
				rows = append(rows, row{names[i] + ", healed", ink, m})
			default:
				rows = append(rows, row{names[i], ink, m})
			}
		}
	}
	baselines = bestOfKinds(baselines)
	slices.SortStableFunc(baselines, func(a, b Model) int { return cmp.Compare(a.KL.Value, b.KL.Value) })
	for _, m := range baselines {
		rows = append(rows, row{m.label(), grey, m})
	}
	for i, r := range rows {
		if !objective.SameSize(r.Bytes, rows[0].Bytes) {
			rows[i].name += ", at " + size.text(r.Model)
		}
	}
	return rows
}

// writeRows writes a figure of the KL divergences of runs for one target and of their baselines.
func writeRows(w io.Writer, format string, runs []Run, size sizeAxis) error {
	rows := rowsOf(runs, size)
	if len(rows) == 0 {
		return errUnmeasured
	}
	f := newFigure(titleOf(runs), "", "")
	var models []Model
	var names plot.ConstantTicks
	for i, r := range rows {
		models, names = append(models, r.Model), append(names, plot.Tick{Value: float64(-i), Label: r.name + " "})
		f.include(below(r.KL.Value, r.KL.Error), float64(-i)-0.6)
		f.include(r.KL.Value+r.KL.Error, float64(-i)+0.9)
	}
	f.x = klTitle(models)
	f.X.Scale, f.X.Tick.Marker, f.Y.Scale, f.Y.Tick.Marker = plot.LogScale{}, logTicks{}, plot.LinearScale{}, names
	pad(&f.X, 0.08)
	f.Add(painter(func(c draw.Canvas, at func(x, y float64) vg.Point) {
		for i, r := range rows {
			kl, y := r.KL, float64(-i)
			c.StrokeLines(draw.LineStyle{Color: r.ink, Width: 1}, []vg.Point{at(below(kl.Value, kl.Error), y), at(kl.Value+kl.Error, y)})
			c.DrawGlyph(draw.GlyphStyle{Color: r.ink, Radius: 2.8, Shape: draw.CircleGlyph{}}, at(kl.Value, y))
			c.FillText(sans(labelSize), at(kl.Value, y).Add(vg.Point{Y: labelSize}), fmt.Sprintf("%#.3g", kl.Value))
		}
	}))
	return f.write(w, format, vg.Length(75+21*len(rows)))
}
