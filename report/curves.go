package report

import (
	"cmp"
	"errors"
	"fmt"
	"image/color"
	"io"
	"slices"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
)

// Curve is a line of a plot.
type Curve struct {
	Name string // curves of one name have one colour and one entry in the legend
	// X and Y are positive numbers, as many of both. A baseline has no X and one Y, and is drawn
	// across the plot unless it is more than twice as high as all curves and the first baseline.
	X, Y []float64
	// Error has the standard error of each Y, for a band around the line; nil: there is no band.
	Error []float64
}

// dashes tell baselines apart.
var dashes = [][]vg.Length{{6, 3}, {1.2, 2}, {8, 2, 1.2, 2}, {3, 3}, nil}

// WriteCurves writes a figure of curves with logarithmic axes in the format of a file name: .svg,
// .png or .pdf. A curve that ends before the others goes on as a thin line at its last value. Other
// names, and numbers that are not positive, are errors.
func WriteCurves(w io.Writer, name, title, x, y string, curves []Curve) error {
	format, err := FormatOf(name)
	if err != nil {
		return fmt.Errorf("report: %w", err)
	}
	f := newFigure(title, x, y)
	f.X.Scale, f.X.Tick.Marker = plot.LogScale{}, logTicks{}
	var names []string
	var baselines []Curve
	var lines []plot.Plotter // above all bands
	end := 0.0
	for _, c := range curves {
		if len(c.Y) != max(len(c.X), 1) || slices.ContainsFunc(slices.Concat(c.X, c.Y), func(v float64) bool { return !(v > 0) }) {
			return fmt.Errorf("report: curve %s cannot be drawn on logarithmic axes: %v against %v", c.Name, c.Y, c.X)
		}
		end = slices.Max(append([]float64{end}, c.X...))
	}
	for _, c := range curves {
		if len(c.X) == 0 {
			baselines = append(baselines, c)
			continue
		}
		if !slices.Contains(names, c.Name) {
			names = append(names, c.Name)
		}
		lines = append(lines, f.addCurve(c, slices.Index(names, c.Name), end)...)
	}
	if len(names) == 0 {
		return errors.New("report: there is no curve to draw")
	}
	f.addBaselines(baselines)
	f.Add(lines...)
	pad(&f.X, 0.03)
	pad(&f.Y, 0.06)
	return f.write(w, format, plotHeight)
}

// addCurve adds the band and the name of the nth curve to the figure, and returns its lines,
// which go on to x = end.
func (f *figure) addCurve(c Curve, n int, end float64) []plot.Plotter {
	ink := palette[n%len(palette)]
	var points, lower, upper plotter.XYs
	for i, x := range c.X {
		points = append(points, plotter.XY{X: x, Y: c.Y[i]})
		if i < len(c.Error) {
			lower, upper = append(lower, plotter.XY{X: x, Y: below(c.Y[i], c.Error[i])}), append(upper, plotter.XY{X: x, Y: c.Y[i] + c.Error[i]})
		}
	}
	var edges []plot.Plotter
	if len(upper) > 0 {
		// Bands are opaque, since many printers refuse transparency; their edges show where one
		// lies below another.
		edge := draw.LineStyle{Color: tint(ink, 0.5), Width: 0.4}
		edges = []plot.Plotter{&plotter.Line{XYs: slices.Clone(lower), LineStyle: edge}, &plotter.Line{XYs: upper, LineStyle: edge}}
		slices.Reverse(lower)
		f.Add(&plotter.Polygon{XYs: []plotter.XYs{slices.Concat(upper, lower)}, Color: tint(ink, 0.2)})
	}
	line := &plotter.Line{XYs: points, LineStyle: draw.LineStyle{Color: ink, Width: 1.5}}
	dots := &plotter.Scatter{XYs: points, GlyphStyle: draw.GlyphStyle{Color: ink, Radius: 2.4, Shape: shapes[n%len(shapes)]}}
	f.name(c.Name, line, dots)
	last := points[len(points)-1]
	rest := &plotter.Line{XYs: plotter.XYs{last, {X: end, Y: last.Y}}, LineStyle: draw.LineStyle{Color: ink, Width: 0.6}}
	f.include(c.X[0], slices.Min(c.Y))
	f.include(end, slices.Max(c.Y))
	return append(edges, rest, line, dots)
}

// addBaselines adds a line across the figure for each baseline, and its value to the legend. One
// that is far above the curves and the first baseline would flatten them, and is only in the legend.
func (f *figure) addBaselines(list []Curve) {
	if len(list) == 0 {
		return
	}
	limit, drawn := 2*max(f.Y.Max, list[0].Y[0]), 0
	slices.SortStableFunc(list, func(a, b Curve) int { return cmp.Compare(b.Y[0], a.Y[0]) }) // as they lie in the plot
	for _, c := range list {
		y := c.Y[0]
		name := fmt.Sprintf("%s: %#.3g", c.Name, y)
		if y > limit {
			f.name(name + " (off-scale)")
			continue
		}
		line := plotter.NewFunction(func(float64) float64 { return y })
		line.Samples, line.Color, line.Width, line.Dashes = 2, color.Gray{Y: 70}, 0.9, dashes[drawn%len(dashes)]
		f.include(f.X.Min, y)
		f.name(name, line)
		f.Add(line)
		drawn++
	}
}

// tint returns a share of a colour, from 0 to 1, on white.
func tint(ink color.Color, share float64) color.Color { return blend(color.White, ink, share) }

// blend returns the colour at a share of the way, from 0 to 1, between two others.
func blend(from, to color.Color, share float64) color.Color {
	r0, g0, b0, _ := from.RGBA()
	r1, g1, b1, _ := to.RGBA()
	mix := func(a, b uint32) uint8 { return uint8((float64(a) + float64(share*(float64(b)-float64(a)))) / 257) }
	return color.RGBA{mix(r0, r1), mix(g0, g1), mix(b0, b1), 255}
}
