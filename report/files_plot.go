package report

import (
	"io"
	"slices"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
)

// Panel is a plot of one measure against file size.
type Panel struct {
	Title, Unit string
	Logarithmic bool     // The axis is logarithmic if all values are clearly above 0.
	Original    *float64 // the original model's value, drawn as a line; may be nil
	Marks       []Mark
}

// Mark is a file's value in a [Panel], with its 95% confidence interval.
type Mark struct {
	Name             string
	Bytes            int64
	Value, Low, High float64
}

const (
	panelHeight = 5.5 * vg.Centimeter
	legendLine  = 1.5 * textSize
)

var originalLine = draw.LineStyle{Color: grey, Width: 1, Dashes: []vg.Length{4, 3}}

// fileGlyph returns the mark of file i. It is hollow, because files of one size often overlap.
func fileGlyph(i int) draw.GlyphStyle {
	hollow := []draw.GlyphDrawer{draw.RingGlyph{}, draw.SquareGlyph{}, draw.TriangleGlyph{}, draw.CrossGlyph{}}
	return draw.GlyphStyle{Color: palette[i%len(palette)], Radius: 3.5, Shape: hollow[i%len(hollow)]}
}

// WritePlot writes the panels in two columns below a common legend, as svg, pdf or png. It leaves
// out panels without marks.
func (f Files) WritePlot(w io.Writer, format string) error {
	panels := slices.DeleteFunc(slices.Clone(f.Panels), func(p Panel) bool { return len(p.Marks) == 0 })
	var names []string
	caption := "Bars are 95% confidence intervals."
	for _, p := range panels {
		if p.Original != nil {
			caption = "Dashed lines show the original. Bars are 95% confidence intervals of the difference from it."
		}
		for _, m := range p.Marks {
			if !slices.Contains(names, m.Name) {
				names = append(names, m.Name)
			}
		}
	}
	tiles := draw.Tiles{Cols: 2, Rows: (len(panels) + 1) / 2}
	height := vg.Length(tiles.Rows)*panelHeight + vg.Length(len(names)+3)*legendLine
	return writePicture(w, format, height, func(c draw.Canvas) {
		c = drawTitle(draw.Crop(c, margin, -margin, 0, -margin), f.Title)
		c = drawFileLegend(c, names, caption)
		for i, p := range panels {
			p.figure(names).paintOn(tiles.At(c, i%2, i/2))
		}
	})
}

// drawFileLegend draws a line for each file and a caption, and returns what is left below them.
func drawFileLegend(c draw.Canvas, names []string, caption string) draw.Canvas {
	style := sans(textSize)
	style.XAlign = draw.XLeft
	for i, name := range names {
		y := c.Max.Y - legendLine/2
		c.DrawGlyph(fileGlyph(i), vg.Point{X: c.Min.X + margin, Y: y})
		c.FillText(style, vg.Point{X: c.Min.X + 3*margin, Y: y}, name)
		c.Max.Y -= legendLine
	}
	style.Color = grey
	c.FillText(style, vg.Point{X: c.Min.X, Y: c.Max.Y - legendLine/2}, caption)
	c.Max.Y -= legendLine
	return c
}

// figure returns the panel's plot. A file's place among the names decides its mark.
func (p Panel) figure(names []string) *figure {
	logarithmic := p.Logarithmic && !slices.ContainsFunc(p.Marks, func(m Mark) bool { return m.Value < 1e-7 })
	if logarithmic {
		p.Unit += ", log scale"
	}
	f := newFigure(p.Title, "file size, MB", p.Unit)
	for _, m := range p.Marks {
		if logarithmic {
			m.Low = below(m.Value, m.Value-m.Low)
		}
		f.addMark(m, fileGlyph(slices.Index(names, m.Name)))
	}
	spreadAtLeast(&f.X, f.X.Max/10)
	pad(&f.X, 0.1)
	if y := p.Original; y != nil {
		f.Add(&plotter.Line{XYs: plotter.XYs{{X: f.X.Min, Y: *y}, {X: f.X.Max, Y: *y}}, LineStyle: originalLine})
	}
	if !logarithmic {
		f.Y.Scale, f.Y.Tick.Marker = plot.LinearScale{}, linearTicks{}
		spreadAtLeast(&f.Y, max(f.Y.Max/100, 1e-4))
	}
	pad(&f.Y, 0.1)
	return f
}

// addMark adds a point with a bar, whose caps keep it readable on top of another one.
func (f *figure) addMark(m Mark, glyph draw.GlyphStyle) {
	x := float64(m.Bytes) / 1e6
	f.include(x, m.Low)
	f.include(x, m.High)
	f.Add(painter(func(c draw.Canvas, at func(x, y float64) vg.Point) {
		if m.Low < m.High {
			low, high, half := at(x, m.Low), at(x, m.High), vg.Point{X: 2.5}
			c.StrokeLines(draw.LineStyle{Color: glyph.Color, Width: 0.6}, []vg.Point{low, high},
				[]vg.Point{low.Sub(half), low.Add(half)}, []vg.Point{high.Sub(half), high.Add(half)})
		}
		c.DrawGlyph(glyph, at(x, m.Value))
	}))
}

// spreadAtLeast widens a linear axis whose range is less than least.
func spreadAtLeast(axis *plot.Axis, least float64) {
	if axis.Max-axis.Min < least {
		axis.Min, axis.Max = axis.Min-least/2, axis.Max+least/2
	}
}
