package report

import (
	"cmp"
	"errors"
	"fmt"
	"image/color"
	"io"
	"regexp"
	"slices"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"

	"github.com/paretopress/paretopress/objective"
)

var errUnmeasured = errors.New("report: nothing is measured yet, as is usual after run --quick; " +
	"use run --resume to measure the result")

// WriteFront writes a figure of size against KL divergence, with standard errors, of what runs found
// and of their baselines, in a format: svg, png or pdf. It is 16 cm wide, and a PNG has 300 dots an
// inch. Sparsity stands for size where the runs chose sparsities. The models of one target would lie
// on top of each other, so each gets a row instead, unless others' files or the presets of a single
// run bring other sizes. Runs that all went by another fitness show that in place of KL. It is an
// error if no model has a divergence above 0.
func WriteFront(w io.Writer, format string, runs []Run) error {
	var all []Model
	for _, run := range runs {
		all = append(all, run.drawn()...)
	}
	if len(all) == 0 {
		return errUnmeasured
	}
	size := sizeAxisOf(runs, all)
	alike := len(distinct(runs, func(r Run) string { return subject(r.Model, r.Target) })) == 1
	spread := slices.ContainsFunc(all, func(m Model) bool { return m.Name != "" || len(runs) == 1 && len(m.Presets) > 0 })
	fitness := runs[0].Fitness
	if len(distinct(runs, func(r Run) string { return string(r.Fitness) })) > 1 || slices.ContainsFunc(all, func(m Model) bool { return m.Name != "" }) {
		fitness = ""
	}
	if alike && runs[0].Target != "" && !spread && fitness == "" {
		return writeRows(w, format, runs, size)
	}
	f := &frontFigure{figure: newFigure(titleOf(runs), size.title(), klTitle(all)), size: size, fitness: fitness}
	if fitness != "" {
		f.y, f.Y.Scale, f.Y.Tick.Marker = fitness.Name(), plot.LinearScale{}, linearTicks{}
		if fitness.OnText() {
			f.y = "perplexity"
		}
	}
	names := namesOf(runs)
	for i, run := range runs {
		style := draw.GlyphStyle{Color: palette[i%len(palette)], Radius: 2.8, Shape: draw.CircleGlyph{}}
		f.add(run, names[i], style, run.Target == "", func(m Model) bool { return m.Kinds == nil && m.Parent == "" })
		style.Shape = draw.PyramidGlyph{}
		f.add(run, names[i]+", healed", style, false, func(m Model) bool { return m.Parent != "" })
	}
	for _, run := range runs {
		preset := func(m Model) bool { return len(m.Presets) > 0 }
		uniform := func(m Model) bool { return slices.Contains(m.Kinds, kindUniform) }
		level := func(m Model) bool { return slices.Contains(m.Kinds, kindLevel) }
		mark := func(shape draw.GlyphDrawer) draw.GlyphStyle {
			return draw.GlyphStyle{Color: grey, Radius: 2.6, Shape: shape}
		}
		f.add(run, "uniform levels", mark(draw.RingGlyph{}), run.Target == "", func(m Model) bool { return uniform(m) || level(m) })
		f.add(run, "presets of "+cmp.Or(run.PresetsOf, "llama.cpp"), mark(draw.BoxGlyph{}), false, preset)
		f.add(run, "other baselines", mark(draw.CrossGlyph{}), false, func(m Model) bool {
			return m.Kinds != nil && m.Name == "" && !preset(m) && !uniform(m) && !level(m)
		})
		f.add(run, "other files", draw.GlyphStyle{Color: otherInk, Radius: 2.8, Shape: draw.BoxGlyph{}}, false, func(m Model) bool { return m.Name != "" })
	}
	spreadAtLeast(&f.X, f.X.Max/10) // Models of one size differ by some bytes.
	pad(&f.X, 0.07)
	pad(&f.Y, 0.06)
	f.Add(painter(f.paint))
	return f.write(w, format, plotHeight)
}

// drawn returns the models of a run that figures show: those with a KL divergence above 0, whose
// logarithm exists. A run with a target has many of nearly one size, of which these are its answer,
// before and after healing, and the best baseline of each kind.
func (r Run) drawn() []Model {
	list := slices.DeleteFunc(slices.Clone(r.Models), func(m Model) bool { return !(m.KL.Value > 0) })
	at := slices.IndexFunc(list, func(m Model) bool { return m.Answer })
	if r.Target == "" || at < 0 {
		return list
	}
	answer := list[at]
	return bestOfKinds(slices.DeleteFunc(list, func(m Model) bool {
		return m.Kinds == nil && !m.Answer && m.Parent == "" && m.ID != answer.Parent
	}))
}

// bestOfKinds leaves out each baseline that has the name and the size of a better one.
func bestOfKinds(list []Model) (best []Model) {
	for _, m := range list {
		at := slices.IndexFunc(best, func(n Model) bool {
			return m.Kinds != nil && n.label() == m.label() && objective.SameSize(n.Bytes, m.Bytes)
		})
		switch {
		case at < 0:
			best = append(best, m)
		case m.KL.Value < best[at].KL.Value:
			best[at] = m
		}
	}
	return best
}

// klTitle returns the title of an axis of KL divergences, which says what text they are of.
func klTitle(models []Model) string {
	if slices.ContainsFunc(models, func(m Model) bool { return m.Searched }) {
		return "KL, nats per token (not all on held-out text)"
	}
	return "KL, nats per token"
}

// sizeAxis is how a figure says how far a model is compressed.
type sizeAxis struct {
	unit  string
	bytes float64 // in the unit; 0 for sparsity
}

func sizeAxisOf(runs []Run, all []Model) sizeAxis {
	switch {
	case !slices.ContainsFunc(runs, func(r Run) bool { return !r.Sparse }) && !slices.ContainsFunc(all, func(m Model) bool { return m.Levels == nil }):
		return sizeAxis{"%", 0}
	case slices.ContainsFunc(all, func(m Model) bool { return m.Bytes >= 1e9 }):
		return sizeAxis{"GB", 1e9}
	}
	return sizeAxis{"MB", 1e6}
}

func (a sizeAxis) title() string {
	if a.bytes == 0 {
		return "sparsity, %"
	}
	return "size, " + a.unit
}

func (a sizeAxis) of(m Model) float64 {
	if a.bytes == 0 {
		return 100 * m.Sparsity
	}
	return float64(m.Bytes) / a.bytes
}

func (a sizeAxis) text(m Model) string { return fmt.Sprintf("%.3g %s", a.of(m), a.unit) }

// frontFigure is a figure of size against KL divergence.
type frontFigure struct {
	*figure
	size    sizeAxis
	fitness objective.Fitness // that takes the place of KL, on a linear axis
	series  []series
}

// height returns where a model lies on the vertical axis, with the ends of its bar of errors.
func (f *frontFigure) height(m Model) (low, y, high float64) {
	switch {
	case f.fitness == "":
		return below(m.KL.Value, m.KL.Error), m.KL.Value, m.KL.Value + m.KL.Error
	case f.fitness.OnText():
		p := perplexity(m.NLL)
		return p.Value - p.Error, p.Value, p.Value + p.Error
	}
	y = m.Numbers[f.fitness.Name()]
	return y, y, y
}

// series is the models of an entry of the legend in one run.
type series struct {
	models []Model
	mark   draw.GlyphStyle
	line   draw.LineStyle // that joins them; none if it has no width
	target bool           // of the run
}

// add adds the models of a run that want has.
func (f *frontFigure) add(run Run, name string, mark draw.GlyphStyle, joined bool, want func(Model) bool) {
	s := series{models: slices.DeleteFunc(run.drawn(), func(m Model) bool { return !want(m) }), mark: mark, target: run.Target != ""}
	if len(s.models) == 0 {
		return
	}
	for _, m := range s.models {
		low, _, high := f.height(m)
		f.include(f.size.of(m), low)
		f.include(f.size.of(m), high)
	}
	if joined {
		if s.line = (draw.LineStyle{Color: mark.Color, Width: 1.3}); mark.Color == grey {
			s.line.Width, s.line.Dashes = 0.7, []vg.Length{3, 3}
		}
	}
	f.name(name, &plotter.Line{LineStyle: s.line}, &plotter.Scatter{GlyphStyle: mark})
	f.series = append(f.series, s)
}

// manyLabels is the number of labels beyond which they hide a front.
const manyLabels = 12

// lesserPreset matches the presets of llama.cpp that give way when there are many labels.
var lesserPreset = regexp.MustCompile(`^I?Q\d_(K_S|K_L|1|S|NL)$|^IQ[23]_(XS|M)$`)

// labelled returns the models whose names stand beside them: others' files, which choose their
// places first, presets and, for a target, all baselines.
func (f *frontFigure) labelled() (list []Model) {
	for _, s := range f.series {
		for _, m := range s.models {
			if m.Name != "" || len(m.Presets) > 0 || m.Kinds != nil && s.target {
				list = append(list, m)
			}
		}
	}
	if list = bestOfKinds(list); len(list) > manyLabels { // runs share baselines
		list = slices.DeleteFunc(list, func(m Model) bool { return m.Name == "" && lesserPreset.MatchString(m.label()) })
	}
	slices.SortStableFunc(list, func(a, b Model) int { return cmp.Compare(len(b.Name), len(a.Name)) })
	return list
}

// paint draws the series, the runs' own on top, and then their labels.
func (f *frontFigure) paint(c draw.Canvas, at func(x, y float64) vg.Point) {
	r := &room{area: c.Rectangle}
	for _, s := range slices.Backward(f.series) {
		var line []vg.Point
		for i, m := range s.models {
			x := f.size.of(m)
			least, y, most := f.height(m)
			low, high := at(x, least), at(x, most)
			line = append(line, at(x, y))
			c.StrokeLines(draw.LineStyle{Color: s.mark.Color, Width: 0.7}, []vg.Point{low, high})
			c.DrawGlyph(s.mark, line[i])
			r.take(low, high, 1)
			r.take(line[i], line[i], s.mark.Radius+1)
			if i > 0 && s.line.Width > 0 {
				r.take(line[i-1], line[i], 1)
			}
		}
		c.StrokeLines(s.line, line)
	}
	for _, m := range f.labelled() {
		var ink color.Color = color.Gray{Y: 70}
		if m.Name != "" {
			ink = otherInk
		}
		_, y, _ := f.height(m)
		r.label(c, at(f.size.of(m), y), m.label(), ink)
	}
}
