package report

import (
	"fmt"
	"image/color"
	"math"
	"strconv"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/font"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/text"
	"gonum.org/v1/plot/vg"
)

// grey is the colour of baselines.
var grey = color.RGBA{110, 118, 126, 255}

// otherInk is the colour of files that are not a run's.
var otherInk = color.RGBA{123, 50, 148, 255}

// palette has colours that people with any colour vision tell apart (Okabe and Ito, Color Universal
// Design, 2008).
var palette = []color.Color{
	color.RGBA{0, 114, 178, 255}, color.RGBA{213, 94, 0, 255}, color.RGBA{0, 158, 115, 255},
	color.RGBA{204, 121, 167, 255}, color.RGBA{230, 159, 0, 255}, color.RGBA{86, 180, 233, 255}, color.RGBA{60, 60, 60, 255},
}

// Width and height of a plot.
const (
	plotWidth  = 16 * vg.Centimeter
	plotHeight = 10 * vg.Centimeter
)

// newPlot returns an empty plot with a grid and a logarithmic y axis.
func newPlot(title, x, y string) *plot.Plot {
	p := plot.New()
	for _, style := range []*text.Style{&p.Title.TextStyle, &p.X.Label.TextStyle, &p.Y.Label.TextStyle, &p.X.Tick.Label, &p.Y.Tick.Label, &p.Legend.TextStyle} {
		style.Font.Variant = "Sans"
	}
	p.Title.Text, p.X.Label.Text, p.Y.Label.Text = title, x, y
	p.Title.TextStyle.Font.Size, p.Title.Padding = font.Points(13), vg.Points(8)
	p.Y.Scale, p.Y.Tick.Marker = plot.LogScale{}, logTicks{}
	p.X.Padding, p.Y.Padding = vg.Points(6), vg.Points(6)
	p.Legend.Padding = vg.Points(3)
	p.Add(plotter.NewGrid())
	return p
}

// widen gives room to a single value, around which gonum/plot would go below 0.
func widen(axis *plot.Axis) {
	if axis.Min == axis.Max {
		axis.Min, axis.Max = axis.Min/2, axis.Max*2
	}
}

// logTicks marks as many round numbers on a logarithmic axis as have room for their labels.
type logTicks struct{}

func (logTicks) Ticks(low, high float64) []plot.Tick {
	var times []float64 // of each power of ten
	switch ratio := high / low; {
	case ratio < 5: // which may hold no more than two of the others
		return linearTicks{}.Ticks(low, high)
	case ratio < 30:
		times = []float64{1, 2, 3, 5, 7}
	case ratio < 1e3:
		times = []float64{1, 2, 5}
	case ratio < 1e5:
		times = []float64{1, 3}
	default:
		times = []float64{1}
	}
	var ticks []plot.Tick
	for exponent := int(math.Floor(math.Log10(low))); math.Pow10(exponent) <= high; exponent++ {
		for _, m := range times {
			if v := m * math.Pow10(exponent); v >= low*0.999 && v <= high*1.001 {
				ticks = append(ticks, plot.Tick{Value: v, Label: short(v)})
			}
		}
	}
	return ticks
}

// linearTicks marks three to eight multiples of 1, 2 or 5 times a power of ten.
type linearTicks struct{}

func (linearTicks) Ticks(low, high float64) []plot.Tick {
	if !(high > low) {
		return nil
	}
	exponent := int(math.Floor(math.Log10((high - low) / 8)))
	step := math.Pow10(exponent)
	for _, times := range []float64{2, 2.5, 2} {
		if high-low >= 8*step {
			step *= times
		}
	}
	decimals := max(0, -int(math.Floor(math.Log10(step)+1e-9)))
	var ticks []plot.Tick
	for i := int64(math.Ceil(low / step)); float64(i)*step <= high; i++ {
		v := float64(i) * step
		label := strconv.FormatFloat(v, 'f', decimals, 64)
		if step >= max(1000, high/100) { // short has three digits
			label = short(v)
		}
		ticks = append(ticks, plot.Tick{Value: v, Label: label})
	}
	return ticks
}

// short formats a number with a suffix for thousands and millions.
func short(v float64) string {
	switch {
	case v >= 1e6:
		return fmt.Sprintf("%.3gM", v/1e6)
	case v >= 1e3:
		return fmt.Sprintf("%.3gk", v/1e3)
	}
	return fmt.Sprintf("%.3g", v)
}
