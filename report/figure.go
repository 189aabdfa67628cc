package report

import (
	"image/color"
	"io"
	"math"
	"slices"
	"strings"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/font"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/text"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
)

// Sizes of text and the space around a figure, in points on paper.
const (
	titleSize = 10
	textSize  = 9
	labelSize = 8
	margin    = 6
)

// figure is a plot for print. Its legend stands to the right, where it covers nothing. It draws the
// titles of the axes itself, since gonum/plot shrinks a logarithmic plot to make room for them.
type figure struct {
	*plot.Plot
	title, x, y string
	legend      plot.Legend
	named       []string // in the legend
}

// newFigure returns an empty figure with a grid, a linear x axis and a logarithmic y axis.
func newFigure(title, x, y string) *figure {
	f := &figure{Plot: plot.New(), title: title, x: x, y: y, legend: plot.NewLegend()}
	f.BackgroundColor = nil
	f.X.Tick.Marker, f.Y.Tick.Marker, f.Y.Scale = linearTicks{}, logTicks{}, plot.LogScale{}
	for _, axis := range []*plot.Axis{&f.X, &f.Y} {
		axis.Tick.Label.Font, axis.Tick.Length, axis.Padding = sans(textSize).Font, 4, 0
	}
	f.legend.TextStyle.Font = sans(textSize).Font
	f.legend.Top, f.legend.Left, f.legend.Padding, f.legend.ThumbnailWidth = true, true, 4, 18
	grid := plotter.NewGrid()
	grid.Vertical.Color, grid.Horizontal.Color = color.Gray{Y: 215}, color.Gray{Y: 215}
	f.Add(grid)
	return f
}

// sans returns the style of black text that is centred on its place.
func sans(size vg.Length) text.Style {
	return text.Style{Color: color.Black, Font: font.Font{Typeface: "Liberation", Variant: "Sans", Size: size},
		XAlign: draw.XCenter, YAlign: draw.YCenter, Handler: plot.DefaultTextHandler}
}

// name adds an entry to the legend, unless it has one of that name.
func (f *figure) name(name string, marks ...plot.Thumbnailer) {
	if slices.Contains(f.named, name) {
		return
	}
	f.named = append(f.named, name)
	for i, line := range strings.Split(wrap(f.legend.TextStyle, name, plotWidth/4), "\n") {
		if i > 0 {
			marks = nil
		}
		f.legend.Add(line, marks...)
	}
}

// write writes the figure in a format: svg, pdf or png.
func (f *figure) write(w io.Writer, format string, height vg.Length) error {
	return writePicture(w, format, height, f.paintOn)
}

// paintOn draws the figure on a canvas.
func (f *figure) paintOn(c draw.Canvas) {
	c = drawTitle(draw.Crop(c, margin, -margin, margin, -margin), f.title)
	if len(f.named) > 0 {
		width := f.legend.Rectangle(c).Size().X
		f.legend.Draw(draw.Crop(c, c.Size().X-width, 0, 0, 0))
		c.Max.X -= width + margin
	}
	style, inner := sans(textSize), draw.Crop(c, 0, 0, 1.7*textSize, 0)
	if f.y != "" {
		inner.Min.X += 1.7 * textSize
	}
	f.Draw(inner)
	middle := f.DataCanvas(inner).Rectangle
	c.FillText(style, vg.Point{X: (middle.Min.X + middle.Max.X) / 2, Y: c.Min.Y + textSize/2}, f.x)
	style.Rotation = math.Pi / 2
	c.FillText(style, vg.Point{X: c.Min.X + textSize/2, Y: (middle.Min.Y + middle.Max.Y) / 2}, f.y)
}

// drawTitle draws a title at the top of a canvas, and returns what is left below it.
func drawTitle(c draw.Canvas, title string) draw.Canvas {
	if title == "" {
		return c
	}
	style := sans(titleSize)
	style.XAlign, style.YAlign = draw.XLeft, draw.YTop
	title = wrap(style, title, c.Size().X)
	c.FillText(style, vg.Point{X: c.Min.X, Y: c.Max.Y}, title)
	c.Max.Y -= style.Height(title) + margin
	return c
}

// wrap breaks a text between words into lines of at most a width, as far as its words allow.
func wrap(style text.Style, s string, width vg.Length) string {
	var lines []string
	for word := range strings.FieldsSeq(s) {
		if last := len(lines) - 1; last >= 0 && style.Width(lines[last]+" "+word) <= width {
			lines[last] += " " + word
		} else {
			lines = append(lines, word)
		}
	}
	return strings.Join(lines, "\n")
}

// pad adds a share of its range to both ends of an axis, so that no mark lies on its edge.
func pad(axis *plot.Axis, share float64) {
	widen(axis)
	if _, log := axis.Scale.(plot.LogScale); log {
		more := math.Pow(axis.Max/axis.Min, share)
		axis.Min, axis.Max = axis.Min/more, axis.Max*more
		return
	}
	more := share * (axis.Max - axis.Min)
	axis.Min, axis.Max = axis.Min-more, axis.Max+more
}

// below returns the lower end of a bar of errors. It stays above 0, for a logarithmic axis.
func below(value, stderr float64) float64 { return max(value-stderr, value/10) }

// shapes tell series apart where there is no colour.
var shapes = []draw.GlyphDrawer{draw.CircleGlyph{}, draw.BoxGlyph{}, draw.PyramidGlyph{}, draw.PlusGlyph{}}

// painter draws into the area of a plot's data. at returns the place of a point there.
type painter func(c draw.Canvas, at func(x, y float64) vg.Point)

// Plot implements [plot.Plotter].
func (paint painter) Plot(c draw.Canvas, p *plot.Plot) {
	placeX, placeY := p.Transforms(&c)
	paint(c, func(x, y float64) vg.Point { return vg.Point{X: placeX(x), Y: placeY(y)} })
}

// include widens the axes of the figure to hold a point.
func (f *figure) include(x, y float64) {
	f.X.Min, f.X.Max, f.Y.Min, f.Y.Max = min(f.X.Min, x), max(f.X.Max, x), min(f.Y.Min, y), max(f.Y.Max, y)
}
