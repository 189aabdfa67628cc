package report

import (
	"io"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
)

// Accuracy is a file that was scored on a task. All scores range from 0 to 1.
type Accuracy struct {
	Bytes             int64
	Validation, Test  float64
	Low, High         float64 // the 95 % confidence interval of Test
	OnFront, Selected bool
}

// WriteAccuracy writes a plot of size against accuracy as svg, pdf or png, for files in ascending
// order of size. metric labels the vertical axis. Without files, the error is [ErrNoSizes].
func WriteAccuracy(w io.Writer, format, title, metric string, files []Accuracy) error {
	if len(files) == 0 {
		return ErrNoSizes
	}
	f := newFigure(title, "file size, MB", metric+", %")
	f.Y.Scale, f.Y.Tick.Marker = plot.LinearScale{}, linearTicks{}
	test := &plotter.Scatter{GlyphStyle: draw.GlyphStyle{Color: palette[0], Radius: 3, Shape: draw.CircleGlyph{}}}
	validation := &plotter.Scatter{GlyphStyle: draw.GlyphStyle{Color: grey, Radius: 3, Shape: draw.SquareGlyph{}}}
	selected := &plotter.Scatter{GlyphStyle: draw.GlyphStyle{Color: palette[1], Radius: 5, Shape: draw.CircleGlyph{}}}
	front := &plotter.Line{LineStyle: draw.LineStyle{Color: grey, Width: 1, Dashes: []vg.Length{4, 3}}}
	f.name("test, 95 % CI", test)
	f.name("validation", validation)
	f.name("Pareto front", front)
	for _, file := range files {
		at := func(score float64) plotter.XY { return plotter.XY{X: float64(file.Bytes) / 1e6, Y: 100 * score} }
		bar := plotter.XYs{at(file.Low), at(file.High)}
		f.Add(&plotter.Line{XYs: bar, LineStyle: draw.LineStyle{Color: test.Color, Width: 1}})
		test.XYs = append(test.XYs, at(file.Test))
		validation.XYs = append(validation.XYs, at(file.Validation))
		if file.OnFront {
			front.XYs = append(front.XYs, at(file.Validation))
		}
		if file.Selected {
			selected.XYs = append(selected.XYs, at(file.Test))
			f.name("selected file", selected)
		}
	}
	f.Add(front, validation, test, selected)
	pad(&f.Y, 0.08)
	f.X.Min, f.X.Max = 0, 1.08*f.X.Max
	f.Y.Min, f.Y.Max = max(0, f.Y.Min), min(100, f.Y.Max)
	return f.write(w, format, plotHeight)
}
