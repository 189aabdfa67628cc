package speed

import (
	"github.com/paretopress/paretopress/internal/device"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/search"
)

// Reads says how much of a model a token passes, which is all that its time on a device needs of it.
// It is the content of the speed.json of a run with a device.
type Reads struct {
	Blocks int           `json:"blocks"`
	Units  []device.Rate `json:"units"` // weights that a token is multiplied with, in the order of the space
}

// matrixReads returns the weights of each matrix that a token is multiplied with. It passes some
// experts of a stack, only looks up embeddings that are not the head too, and does not reach a head for
// multi-token prediction. Of a prompt only the last token passes the head.
func matrixReads(c model.Config) map[string]device.Rate {
	reads, mtp := map[string]device.Rate{}, c.MTP()
	for _, m := range c.Matrices() {
		n := float64(m.Rows) * float64(m.Cols)
		if m.Count > 1 && m.Count == c.Experts.Count {
			n = n * float64(c.Experts.Used) / float64(m.Count)
		}
		switch {
		case mtp[m.Name]:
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
	out, reads := Reads{Blocks: c.Layers, Units: make([]device.Rate, len(s.Units))}, matrixReads(c)
	for u, unit := range s.Units {
		out.Units[u] = reads[unit.Name]
	}
	return out
}

// On returns the times of levels on a device. levels lists them by unit. Table.Dense is the part
// of the time that no level changes.
func (r Reads) On(d device.Table, levels [][]level.Level) *Table {
	t := &Table{Dense: d.Fixed(r.Blocks), Levels: make([][]objective.Times, len(levels))}
	for u, of := range levels {
		for _, l := range of {
			kind := device.Dense
			if k, ok := l.GGML(); ok {
				kind = k.String()
			}
			t.Levels[u] = append(t.Levels[u], d.Time(kind, r.Units[u]))
		}
	}
	return t
}

// Pace returns the times of generated tokens for a search, with the limit that a speed in tokens a
// second sets; 0: none. The table must come from [Reads.On].
func (t *Table) Pace(speed float64) search.Pace {
	p := search.Pace{Times: make([][]int64, len(t.Levels))}
	for u, of := range t.Levels {
		for _, l := range of {
			p.Times[u] = append(p.Times[u], l.Decode)
		}
	}
	if speed > 0 {
		p.Limit = max(1, int64(1e9/speed)-t.Dense.Decode)
	}
	return p
}
