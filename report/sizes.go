package report

import (
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/font"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	"gonum.org/v1/plot/vg/vgimg"

	"github.com/paretopress/paretopress/objective"
)

// Size is a file of a collection, as [WriteSizes] draws it.
type Size struct {
	Name  string // such as Q4_K_M
	Bytes int64
	KL    objective.Mean // nats per token
}

// ErrNoSizes is the error of [WriteSizes] if no file has a KL divergence above 0.
var ErrNoSizes = errors.New("report: there is no file to draw")

// sharpDPI gives a picture about 1400 pixels, twice the width of the column on a model's page.
const sharpDPI = 224

// WriteSizes writes a PNG picture of size against KL divergence, with standard errors, for files in
// ascending order of size. Each has its name beside it. The axis is logarithmic, so a file with a
// divergence of 0 is left out.
func WriteSizes(w io.Writer, title string, sizes []Size) error {
	sizes = slices.DeleteFunc(slices.Clone(sizes), func(s Size) bool { return !(s.KL.Value > 0) })
	if len(sizes) == 0 {
		return ErrNoSizes
	}
	unit, bytes := "MB", 1e6
	if sizes[len(sizes)-1].Bytes >= 1e9 {
		unit, bytes = "GB", 1e9
	}
	// A long label on a logarithmic axis makes gonum/plot shrink the plot, so the title explains
	// it.
	p := newPlot("KL divergence from the original: lower is better", "file size, "+unit, "KL")
	face := font.DefaultCache.Lookup(p.Title.TextStyle.Font, p.Title.TextStyle.Font.Size).Face
	lacksGlyph := func(r rune) bool {
		glyph, err := face.GlyphIndex(nil, r)
		return err != nil || glyph == 0
	}
	if !strings.ContainsFunc(title, lacksGlyph) { // A Chinese name, for one, would be drawn as boxes.
		p.Title.Text = title + "\n" + p.Title.Text
	}
	p.X.Tick.Marker, p.Y.Tick.Marker = linearTicks{}, sparseLogTicks{}
	var points struct {
		plotter.XYs
		plotter.YErrors
	}
	for _, s := range sizes {
		points.XYs = append(points.XYs, plotter.XY{X: float64(s.Bytes) / bytes, Y: s.KL.Value})
		// A bar reaches less far down than the value, since the axis is logarithmic.
		points.YErrors = append(points.YErrors, struct{ Low, High float64 }{min(s.KL.Error, 0.9*s.KL.Value), s.KL.Error})
	}
	bars, errBars := plotter.NewYErrorBars(points)
	line, dots, errLine := plotter.NewLinePoints(points)
	if err := errors.Join(errBars, errLine); err != nil {
		return fmt.Errorf("report: %w", err)
	}
	ink := palette[0]
	bars.Color, line.Color, line.Width = ink, ink, vg.Points(1.5)
	dots.Color, dots.Shape, dots.Radius = ink, draw.CircleGlyph{}, vg.Points(3)
	p.Add(line, bars, dots)
	room := max(p.X.Max-p.X.Min, p.X.Max/10)
	p.X.Min, p.X.Max, p.Y.Min, p.Y.Max = p.X.Min-room/20, p.X.Max+room/8, p.Y.Min/1.6, p.Y.Max*1.6

	var names plotter.XYLabels
	for i, at := range points.XYs {
		// Names that would cover each other share a label.
		if last := len(names.XYs) - 1; last >= 0 && at.X-names.XYs[last].X < room/10 &&
			math.Abs(math.Log(at.Y/names.XYs[last].Y)) < math.Log(p.Y.Max/p.Y.Min)/25 {
			names.Labels[last] += ", " + sizes[i].Name
			continue
		}
		names.XYs, names.Labels = append(names.XYs, at), append(names.Labels, sizes[i].Name)
	}
	labels, err := plotter.NewLabels(names)
	if err != nil {
		return fmt.Errorf("report: %w", err)
	}
	for i := range labels.TextStyle {
		labels.TextStyle[i].Font.Variant, labels.TextStyle[i].Font.Size = "Sans", font.Points(10)
	}
	labels.Offset = vg.Point{X: vg.Points(6), Y: vg.Points(3)}
	p.Add(labels)
	if p.Y.Min < objective.AsGood && objective.AsGood < p.Y.Max {
		bound := plotter.NewFunction(func(float64) float64 { return objective.AsGood })
		bound.Color, bound.Width, bound.Dashes = palette[2], vg.Points(1.2), []vg.Length{vg.Points(4), vg.Points(3)}
		p.Add(bound)
		p.Y.Max = max(p.Y.Max, objective.AsGood*math.Pow(p.Y.Max/p.Y.Min, 0.12)) // room for the legend
		p.Legend.Top, p.Legend.TextStyle.Font.Size = true, font.Points(10)
		p.Legend.Add("below: "+objective.Closeness(0), bound)
	}
	canvas := vgimg.NewWith(vgimg.UseWH(plotWidth, plotHeight), vgimg.UseDPI(sharpDPI))
	margin := vg.Points(6)
	p.Draw(draw.Crop(draw.New(canvas), margin, -margin, margin, -margin))
	_, err = vgimg.PngCanvas{Canvas: canvas}.WriteTo(w)
	return err
}

// sparseLogTicks marks 1, 2 and 5 times the powers of ten, written without exponents.
// Over more than four of them it marks the powers alone.
type sparseLogTicks struct{}

func (sparseLogTicks) Ticks(low, high float64) []plot.Tick {
	var ticks []plot.Tick
	for exponent := int(math.Floor(math.Log10(low))); math.Pow10(exponent) <= high; exponent++ {
		for _, times := range []float64{1, 2, 5} {
			if v := times * math.Pow10(exponent); v >= low && v <= high && (times == 1 || high < 1e4*low) {
				ticks = append(ticks, plot.Tick{Value: v, Label: strconv.FormatFloat(v, 'f', max(0, -exponent), 64)})
			}
		}
	}
	return ticks
}
