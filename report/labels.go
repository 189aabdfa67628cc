package report

import (
	"image/color"
	"math"
	"slices"

	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
)

// room is the area of a plot with what labels must not cover.
type room struct {
	area  vg.Rectangle
	taken []vg.Rectangle
}

// take keeps labels at a distance from a straight line, or from a point if its ends are the same.
func (r *room) take(from, to vg.Point, distance vg.Length) {
	steps := max(1, int(math.Hypot(float64(to.X-from.X), float64(to.Y-from.Y))/3))
	for i := range steps + 1 {
		at, d := from.Add(to.Sub(from).Scale(vg.Length(i)/vg.Length(steps))), vg.Point{X: distance, Y: distance}
		r.taken = append(r.taken, vg.Rectangle{Min: at.Sub(d), Max: at.Add(d)})
	}
}

// free reports whether a box lies within the area and covers nothing.
func (r *room) free(box vg.Rectangle) bool {
	return box.Min.X >= r.area.Min.X && box.Max.X <= r.area.Max.X && box.Min.Y >= r.area.Min.Y && box.Max.Y <= r.area.Max.Y &&
		!slices.ContainsFunc(r.taken, func(t vg.Rectangle) bool {
			return box.Min.X < t.Max.X && t.Min.X < box.Max.X && box.Min.Y < t.Max.Y && t.Min.Y < box.Max.Y
		})
}

// nearest is the distance of a label from its point, in points, where there is room.
const nearest = 8

// place takes the free box of a size that is nearest to a point, and returns it with the spot on
// its edge that faces the point. ok is false if there is none within two centimetres.
func (r *room) place(at, size vg.Point) (box vg.Rectangle, edge vg.Point, ok bool) {
	for distance := vg.Length(nearest); distance < 2*vg.Centimeter; distance += 5 {
		for _, d := range []vg.Point{{X: 1}, {X: 1, Y: 1}, {X: -1}, {Y: 1}, {X: 1, Y: -1}, {X: -1, Y: 1}, {X: -1, Y: -1}, {Y: -1}} {
			edge = at.Add(d.Scale(distance / vg.Length(math.Hypot(float64(d.X), float64(d.Y)))))
			box.Min = edge.Add(vg.Point{X: (d.X - 1) * size.X / 2, Y: (d.Y - 1) * size.Y / 2})
			if box.Max = box.Min.Add(size); r.free(box) {
				r.taken = append(r.taken, box)
				return box, edge, true
			}
		}
	}
	return box, edge, false
}

// label draws the name of a point where it covers nothing, with a line to the point, since others
// may be as near. Without such a place it draws nothing.
func (r *room) label(c draw.Canvas, at vg.Point, name string, ink color.Color) {
	style := sans(labelSize)
	style.Color = ink
	box, edge, ok := r.place(at, vg.Point{X: style.Width(name) + 2, Y: labelSize + 1})
	if !ok {
		return
	}
	c.FillText(style, box.Min.Add(box.Size().Scale(0.5)), name)
	way := edge.Sub(at)
	from := at.Add(way.Scale(3 / vg.Length(math.Hypot(float64(way.X), float64(way.Y)))))
	c.StrokeLines(draw.LineStyle{Color: ink, Width: 0.3}, []vg.Point{from, edge})
	r.take(from, edge, 0.5)
}
