package report

import (
	"errors"
	"fmt"
	"image/color"
	"io"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
)

// Heights in a map of layers, in points: of a row, and of the scale of colours with its text.
const (
	cellHeight  = 15
	scaleHeight = 34
)

// WriteMap writes a figure of the levels in the model [Run.Best] of each run, with a column for each
// block and a row for each part of a block, in a format: svg, png or pdf. It shows bits per weight,
// sparsity or the share that is kept, whichever the runs chose, on one scale. It is 16 cm wide, and
// a PNG has 300 dots an inch. It is an error if a run has not measured that model, or if the runs
// chose different things.
func WriteMap(w io.Writer, format string, runs []Run) error {
	if all := distinct(runs, Run.quantity); len(all) != 1 {
		return fmt.Errorf("report: one map cannot show %s", strings.Join(all, " and "))
	}
	scale := colourScale{title: runs[0].quantity(), low: math.Inf(1), high: math.Inf(-1)}
	var maps []layerMap
	height, names := vg.Length(2*margin+scaleHeight), namesOf(runs)
	for i, run := range runs {
		m, err := mapOf(run)
		if err != nil {
			return err
		}
		if len(runs) > 1 {
			m.title = names[i] + ": " + m.title
		} else {
			m.title = subject(run.Model, run.Target) + ": " + m.title
		}
		for _, c := range m.cells {
			if scale.dropped = scale.dropped || c.dropped; !c.dropped {
				scale.low, scale.high = min(scale.low, c.value), max(scale.high, c.value)
			}
		}
		maps, height = append(maps, m), height+m.height()
	}
	return writePicture(w, format, height, func(c draw.Canvas) {
		c = draw.Crop(c, margin, -margin, margin, -margin)
		var left vg.Length
		for _, m := range maps {
			left = max(left, sans(labelSize).Width(strings.Join(m.parts, "\n"))+margin, sans(labelSize).Width("block")+margin)
		}
		for _, m := range maps {
			m.draw(c, left, scale)
			c.Max.Y -= m.height()
		}
		scale.draw(draw.Crop(c, left, 0, 0, 0))
	})
}

// quantity returns what a map of layers shows of the run.
func (r Run) quantity() string {
	switch {
	case r.Quantized:
		return "bits per weight"
	case r.Sparse:
		return "% sparsity"
	}
	return "% kept"
}

// layerMap is the levels of a model by block.
type layerMap struct {
	title  string
	parts  []string // names of the rows
	blocks int
	cells  []cell
}

// cell is a unit in a block.
type cell struct {
	block, part int
	value       float64 // see [Run.quantity]
	text        string
	dropped     bool
}

// inBlock matches the block and the part in the name of a unit: Hugging Face's in the Llama family,
// and ggml's in all others.
var inBlock = regexp.MustCompile(`^(?:model\.layers|blk)\.(\d+)\.(.+?)(?:\.weight)?$`)

// wholeLayers matches the name of a unit that drops a layer or several, and their number.
var wholeLayers = regexp.MustCompile(`\.(?:layer|(\d)_layers)$`)

// encloses reports whether a unit is the sub-block of another, as blk.0.ffn is of blk.0.ffn_up.
func (u Unit) encloses(other Unit) bool {
	return strings.HasPrefix(other.Name, u.Name+".") || strings.HasPrefix(other.Name, u.Name+"_")
}

// mapOf returns the map of a run's best model. Its title lists the levels outside the blocks.
func mapOf(run Run) (out layerMap, err error) {
	at := slices.IndexFunc(run.Models, func(m Model) bool { return m.ID == run.Best && m.Levels != nil })
	if at < 0 && len(run.Models) == 0 {
		return out, errUnmeasured
	} else if at < 0 {
		return out, fmt.Errorf("report: run %s has not measured the model %s", run.ID, run.Best)
	}
	m := run.Models[at]
	out.title = fmt.Sprintf("%s, KL %#.3g", sizeAxisOf([]Run{{}}, []Model{m}).text(m), m.KL.Value)
	if m.Kinds != nil {
		out.title = m.label() + ", " + out.title
	}
	for u, unit := range run.Units {
		if u+1 < len(run.Units) && (unit.encloses(run.Units[u+1]) || run.Quantized && wholeLayers.MatchString(unit.Name)) { // a sub-block, which its units show
			continue
		}
		var level Level // of a unit in a sub-block that was dropped
		if m.Levels[u] >= 0 {
			level = unit.Levels[m.Levels[u]]
		}
		place := inBlock.FindStringSubmatch(unit.Name)
		if place == nil {
			out.title += fmt.Sprintf("; %s in %s", strings.TrimPrefix(unit.Name, "model."), level.Name)
			continue
		}
		layers := 1
		if whole := wholeLayers.FindStringSubmatch(unit.Name); whole != nil && whole[1] != "" {
			layers, place[2] = int(whole[1][0]-'0'), "layer"
		}
		if !slices.Contains(out.parts, place[2]) {
			out.parts = append(out.parts, place[2])
		}
		c := cell{part: slices.Index(out.parts, place[2]), value: 100 * level.Kept, dropped: level.Kept == 0}
		if c.block, err = strconv.Atoi(place[1]); err != nil {
			return out, fmt.Errorf("report: unit %s: %w", unit.Name, err)
		}
		decimals := 0
		switch {
		case run.Quantized:
			c.value, decimals = level.Kept, 1
		case run.Sparse:
			c.value, c.dropped = math.Round(10*(100-c.value))/10, false // units differ by a weight at one level
		}
		c.text = strconv.FormatFloat(c.value, 'f', decimals, 64)
		for range layers {
			out.cells, out.blocks = append(out.cells, c), max(out.blocks, c.block+1)
			c.block++
		}
	}
	if len(out.cells) == 0 {
		return out, errors.New("report: there is nothing to draw, because none of the model's units belongs to a layer")
	}
	return out, nil
}

// height returns the height of the map with its title, the numbers of the blocks and a gap.
func (m layerMap) height() vg.Length {
	title := sans(titleSize).Height(wrap(sans(titleSize), m.title, plotWidth-2*margin))
	return title + 2*margin + vg.Length(len(m.parts)+1)*cellHeight
}

// draw draws the map at the top of a canvas, with left points for the names of the rows.
func (m layerMap) draw(c draw.Canvas, left vg.Length, scale colourScale) {
	c = drawTitle(c, m.title)
	size := vg.Point{X: (c.Size().X - left) / vg.Length(m.blocks), Y: cellHeight}
	middle := func(block, part int) vg.Point {
		return vg.Point{X: c.Min.X + left + (vg.Length(block)+0.5)*size.X, Y: c.Max.Y - (vg.Length(part)+1.5)*size.Y}
	}
	style := sans(labelSize)
	every := 1
	if style.Width(strconv.Itoa(m.blocks-1))+2 > size.X {
		every = 5
	}
	for block := 0; block < m.blocks; block += every {
		c.FillText(style, middle(block, -1), strconv.Itoa(block))
	}
	style.XAlign = draw.XRight
	for i, name := range append([]string{"block"}, m.parts...) {
		c.FillText(style, vg.Point{X: c.Min.X + left - margin, Y: middle(0, i-1).Y}, name)
	}
	style = sans(labelSize)
	var widest vg.Length
	for _, x := range m.cells {
		widest = max(widest, style.Width(x.text))
	}
	style.Font.Size = min(labelSize, labelSize*(size.X-2.5)/widest)
	for _, x := range m.cells {
		at, half := middle(x.block, x.part), size.Sub(vg.Point{X: 0.7, Y: 0.7}).Scale(0.5)
		box := vg.Rectangle{Min: at.Sub(half), Max: at.Add(half)}
		if x.dropped {
			fill(c, box, color.Gray{Y: 240})
			c.DrawGlyph(draw.GlyphStyle{Color: grey, Radius: min(3, size.X/2), Shape: draw.CrossGlyph{}}, at)
			continue
		}
		share := scale.share(x.value)
		fill(c, box, viridis(share))
		if style.Color = color.White; share > 0.55 {
			style.Color = color.Black
		}
		if style.Font.Size >= 5 && scale.low < scale.high { // smaller numbers cannot be read on paper
			c.FillText(style, at, x.text)
		}
	}
}

func fill(c draw.Canvas, box vg.Rectangle, ink color.Color) {
	c.SetColor(ink)
	c.Fill(box.Path())
}

// colourScale says what the colours of maps stand for.
type colourScale struct {
	title     string
	low, high float64
	dropped   bool // some cells are
}

// share returns the place of a value on the scale, from 0 to 1.
func (s colourScale) share(v float64) float64 {
	if !(s.low < s.high) {
		return 0.3
	}
	return (v - s.low) / (s.high - s.low)
}

// draw draws the scale at the top left of a canvas.
func (s colourScale) draw(c draw.Canvas) {
	const steps, thick = 64, 8
	width, top, style := 6*vg.Centimeter, c.Max.Y-margin, sans(labelSize)
	title := s.title
	if !(s.low < s.high) { // a single colour
		width, title = 2*thick, fmt.Sprintf("%.3g %s", s.low, s.title)
	}
	if s.dropped {
		title += "; ×: dropped"
	}
	for i := range steps { // each lies over the rest of the one before, so that no seams show
		box := vg.Rectangle{Min: vg.Point{X: c.Min.X + width*vg.Length(i)/steps, Y: top - thick}, Max: vg.Point{X: c.Min.X + width, Y: top}}
		fill(c, box, viridis(s.share(s.low+float64((s.high-s.low)*(float64(i)+0.5)/steps))))
	}
	for _, t := range (linearTicks{}).Ticks(s.low, s.high) {
		x := c.Min.X + width*vg.Length(s.share(t.Value))
		c.StrokeLine2(draw.LineStyle{Color: color.Black, Width: 0.5}, x, top-thick, x, top-thick-2)
		c.FillText(style, vg.Point{X: x, Y: top - thick - labelSize}, t.Label)
	}
	style.XAlign = draw.XLeft
	c.FillText(style, vg.Point{X: c.Min.X + width + margin, Y: top - thick/2}, title)
}

// viridis returns the colour at a share, from 0 to 1, of the scale of that name (van der Walt and
// Smith, 2015), which the HTML report has too. It stays in order when it is printed in grey.
func viridis(share float64) color.Color {
	stops := []color.RGBA{{68, 1, 84, 255}, {59, 82, 139, 255}, {33, 145, 140, 255}, {94, 201, 98, 255}, {253, 231, 37, 255}}
	at := share * float64(len(stops)-1)
	i := min(int(at), len(stops)-2)
	return blend(stops[i], stops[i+1], at-float64(i))
}
