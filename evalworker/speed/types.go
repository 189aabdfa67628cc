package speed

import (
	"github.com/paretopress/paretopress/internal/device"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/search"
)

// Reads says how much of a model a token passes, which is all that its time on a device needs of it.
// It is the content of the speed.json of a run with a device.
type Reads struct {
	Blocks int           `json:"blocks"`
	Units  []device.Rate `json:"units"`  // weights that a token is multiplied with, in the order of the space
	Places []Place       `json:"places"` // of the same units
}

// matrixReads returns the weights of each matrix that a token is multiplied with. It passes some
// experts of a stack, only looks up embeddings that are not the head too, and does not reach a head for
// multi-token prediction. Of a prompt only the last token passes the head.
func matrixReads(c model.Config) map[string]device.Rate {
	reads, idle := map[string]device.Rate{}, c.Idle()
	for _, m := range c.Matrices() {
		n := float64(m.Rows) * float64(m.Cols)
		if isExperts(c, m) {
			n = n * float64(c.Experts.Used) / float64(m.Count)
		}
		switch {
		case idle[m.Name]:
		case m.Name == c.HeadUnit():
			reads[m.Name] = device.Rate{Decode: n}
		case m.Block >= 0 && m.Block < c.Layers:
			reads[m.Name] = device.Rate{Decode: n, Prefill: n}
		}
	}
	return reads
}

// OfTypes returns the times of a model on a device, given ggml's name of the type of each matrix.
func OfTypes(d device.Table, c model.Config, kind func(model.Module) string) objective.Times {
	sum, reads := d.Fixed(c.Layers), matrixReads(c)
	for _, m := range c.Matrices() {
		sum = plus(sum, d.Time(kind(m), reads[m.Name]))
	}
	return sum
}

// ReadsOf returns what a token reads of the units of a space, which are a model's matrices.
func ReadsOf(c model.Config, s *search.Space) Reads {
	out, reads, places := Reads{Blocks: c.Layers}, matrixReads(c), map[string]Place{}
	for _, m := range c.Matrices() {
		if places[m.Name] = (Place{Block: m.Block, Experts: isExperts(c, m)}); m.Name == c.HeadUnit() {
			places[m.Name] = Place{Block: c.Layers}
		}
	}
	for _, unit := range s.Units {
		read, ok := reads[unit.Name]
		if !ok {
			places[unit.Name] = Place{Block: -1}
		}
		out.Units, out.Places = append(out.Units, read), append(out.Places, places[unit.Name])
	}
	return out
}

func isExperts(c model.Config, m model.Module) bool { return m.Count > 1 && m.Count == c.Experts.Count }
