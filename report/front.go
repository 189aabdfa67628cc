package report

import (
	"cmp"
	"errors"
	"fmt"
	"image/color"
	"io"
	"math"
	"slices"
	"strconv"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/font"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"

	"github.com/paretopress/paretopress/objective"
)

// grey is the colour of baselines.
var grey = color.RGBA{130, 138, 146, 255}

// otherInk is the colour of files that are not a run's.
var otherInk = color.RGBA{123, 50, 148, 255}

// WriteFront writes a plot of size against KL divergence, with standard errors, of what runs found
// and of their baselines, in a format: svg, png or pdf.
func WriteFront(w io.Writer, format string, runs []Run) error {
	title := runs[0].Model
	if len(runs) > 1 {
		title = ""
	}
	unit, bytes := "MB", 1e6
	for _, run := range runs {
		if slices.ContainsFunc(run.Models, func(m Model) bool { return m.Bytes >= 1e9 }) {
			unit, bytes = "GB", 1e9
		}
	}
	p := newPlot(title, "size, "+unit, "KL, nats per token")
	p.X.Tick.Marker = linearTicks{}
	p.Legend.Top = true
	var named []string // in the legend
	// add adds the models of a run that want has and that have a KL divergence above 0, whose
	// logarithm exists.
	add := func(run Run, name string, ink color.Color, shape draw.GlyphDrawer, joined bool, want func(Model) bool) error {
		var list measured
		for _, m := range run.Models {
			if want(m) && m.KL.Value > 0 {
				list = append(list, point{float64(m.Bytes) / bytes, m.KL})
			}
		}
		if len(list) == 0 {
			return nil
		}
		bars, err := plotter.NewYErrorBars(list)
		if err != nil {
			return err
		}
		line, dots, err := plotter.NewLinePoints(list)
		if err != nil {
			return err
		}
		bars.Color, line.Color, line.Width = ink, ink, vg.Points(1.5)
		dots.Color, dots.Shape, dots.Radius = ink, shape, vg.Points(2.8)
		p.Add(bars, dots)
		if ink == grey {
			line.Width, line.Dashes = vg.Points(0.8), []vg.Length{vg.Points(3), vg.Points(3)}
		}
		if joined {
			p.Add(line)
		}
		if !slices.Contains(named, name) {
			p.Legend.Add(name, dots)
			named = append(named, name)
		}
		return nil
	}
	uniform := func(m Model) bool { return slices.Contains(m.Kinds, "uniform") }
	var presets plotter.XYLabels
	last := int64(0) // size of the last preset with a label
	for _, m := range runs[0].Models {
		if len(runs) == 1 && len(m.Presets) > 0 && m.KL.Value > 0 && float64(m.Bytes) > 1.03*float64(last) { // else the labels would overlap
			last = m.Bytes
			presets.XYs = append(presets.XYs, plotter.XY{X: float64(m.Bytes) / bytes, Y: m.KL.Value})
			presets.Labels = append(presets.Labels, m.Presets[0])
		}
	}
	others := len(presets.Labels) // index of the first
	for _, m := range runs[0].Models {
		if m.Name != "" && m.KL.Value > 0 {
			presets.XYs = append(presets.XYs, plotter.XY{X: float64(m.Bytes) / bytes, Y: m.KL.Value})
			presets.Labels = append(presets.Labels, m.Name)
		}
	}
	labels, err := plotter.NewLabels(presets)
	if err != nil {
		return fmt.Errorf("report: %w", err)
	}
	for i := range labels.TextStyle {
		style := &labels.TextStyle[i]
		style.Font.Variant, style.Font.Size, style.Color = "Sans", font.Points(8), grey
		if i >= others {
			style.Color = otherInk
		}
	}
	labels.Offset = vg.Point{X: vg.Points(5), Y: vg.Points(2)}
	p.Add(labels)
	for i, run := range runs {
		name := "paretopress"
		if len(runs) > 1 {
			name = run.ID
		}
		ink := palette[i%len(palette)]
		err := add(run, "uniform levels", grey, draw.RingGlyph{}, true, uniform)
		if err == nil {
			err = add(run, "presets of "+cmp.Or(run.PresetsOf, "llama.cpp"), grey, draw.BoxGlyph{}, false, func(m Model) bool { return len(m.Presets) > 0 && !uniform(m) })
		}
		if err == nil {
			err = add(run, "other baselines", grey, draw.CrossGlyph{}, false, func(m Model) bool { return m.Kinds != nil && len(m.Presets) == 0 && !uniform(m) && m.Name == "" })
		}
		if err == nil {
			err = add(run, "other files", otherInk, draw.BoxGlyph{}, false, func(m Model) bool { return m.Name != "" })
		}
		if err == nil {
			err = add(run, name, ink, draw.CircleGlyph{}, true, func(m Model) bool { return m.Kinds == nil && m.Parent == "" })
		}
		if err == nil {
			err = add(run, name+", healed", ink, draw.PyramidGlyph{}, false, func(m Model) bool { return m.Parent != "" })
		}
		if err != nil {
			return fmt.Errorf("report: run %s: %w", run.ID, err)
		}
	}
	if len(named) == 0 {
		return errors.New("report: nothing is measured yet, as after run --quick; run --resume measures")
	}
	p.Y.Max *= math.Pow(p.Y.Max/p.Y.Min, 0.07*float64(len(named))) // room for the legend
	return writePlot(w, p, format)
}

// measured are points of a plot of size against KL divergence.
type measured []point

type point struct {
	size float64
	kl   objective.Mean
}

func (l measured) Len() int { return len(l) }

func (l measured) XY(i int) (x, y float64) { return l[i].size, l[i].kl.Value }

// YError returns the standard error in both directions. Below it stays less than the value, since
// the axis is logarithmic.
func (l measured) YError(i int) (below, above float64) {
	return min(l[i].kl.Error, 0.9*l[i].kl.Value), l[i].kl.Error
}

// linearTicks are the default ones with as many digits as tell them apart.
type linearTicks struct{}

func (linearTicks) Ticks(low, high float64) []plot.Tick {
	ticks := plot.DefaultTicks{}.Ticks(low, high)
	for i, t := range ticks {
		if t.Label != "" {
			ticks[i].Label = strconv.FormatFloat(t.Value, 'g', 4, 64)
		}
	}
	return ticks
}
