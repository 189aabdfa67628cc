package results

import (
	"cmp"
	"context"
	"slices"

	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/space"
)

// knownPresets are the presets that people compare with first. A run that has no time for all of
// them measures these.
var knownPresets = []string{"Q4_K_M", "Q3_K_M", "Q2_K", "Q5_K_M", "Q6_K", "IQ4_XS", "IQ3_XXS", "IQ2_XXS", "Q8_0"}

// addPresets adds the candidates that have the types of llama.cpp's presets, in roles of their
// names. They are rounded as all candidates are, so that only the choice of the types differs, and
// also have types that the job leaves out. With a target, only the presets next to it in size are
// added, one below and two above.
func addPresets(ctx context.Context, h *host.Host, f *finalBuilder) error {
	s, err := h.Slot(ctx, f.run)
	if err != nil {
		return err
	}
	defer h.Pool.Release(s)
	sizes, err := export.GGUFBytes(s.Checkpoint, nil, export.GGUFOptions{})
	if err != nil {
		return fault.Mark(fault.ErrJob, err)
	}
	list := presets(f.run, s.Config(), sizes)
	slices.SortStableFunc(list, func(a, b presetLevels) int { return cmp.Compare(a.bytes, b.bytes) })
	if f.run.Job.Target != "" && len(f.finals) > 0 {
		size := f.run.Space.Bytes(f.finals[len(f.finals)-1])
		above := 0
		for above < len(list) && list[above].bytes <= size {
			above++
		}
		list = list[max(0, above-1):min(len(list), above+2)]
	} else {
		place := func(p presetLevels) int {
			at := slices.Index(knownPresets, p.name)
			return cmp.Or(at+1, len(knownPresets)+1)
		}
		slices.SortStableFunc(list, func(a, b presetLevels) int { return cmp.Compare(place(a), place(b)) })
	}
	for _, p := range list {
		f.add(f.with(p.levels), p.name, "")
	}
	return nil
}

// presetLevels are the levels of the matrices in one of llama.cpp's presets.
type presetLevels struct {
	name   string
	levels map[string]search.Choice // by unit
	bytes  int64                    // of the file
}

// presets returns the levels of llama.cpp's presets for the run's model. Those are left out whose
// levels cannot be had: the bank of a run that built all levels of its space at its beginning gets
// no others.
func presets(r *rundir.Run, c model.Config, sizes export.GGUFSizes) (list []presetLevels) {
	idle := c.Idle()
	for _, p := range export.Presets(c) {
		n := presetLevels{p.Name, map[string]search.Choice{}, sizes.Fixed}
		for _, m := range c.Matrices() {
			at := slices.IndexFunc(r.Space.Units, func(u search.Unit) bool { return u.Name == m.Name })
			if at >= 0 && idle[m.Name] { // as in the run's own files, or a preset could win by starving it
				l := r.Space.Units[at].Levels[0]
				n.levels[m.Name], n.bytes = l, n.bytes+l.Bytes
				continue
			}
			l, err := space.GGUFLevel(r.Job, m, p.Types[m.Name])
			if err != nil || l.Fits(m.Rows, m.Cols) != nil {
				break
			}
			if at < 0 || !r.Prepared.OnDemand() && l.Stored() && r.Space.Units[at].Level(l.String()) < 0 {
				break
			}
			bytes, err := sizes.Unit(m.Name, p.Types[m.Name])
			if err != nil {
				break
			}
			n.levels[m.Name], n.bytes = search.Choice{Name: l.String(), Bytes: bytes}, n.bytes+bytes
		}
		if len(n.levels) == len(p.Types) {
			list = append(list, n)
		}
	}
	return list
}

// with returns the candidate with the given levels. Those that the space lacks are put beside it.
func (f *finalBuilder) with(levels map[string]search.Choice) search.Candidate {
	missing := map[string][]search.Choice{}
	for _, u := range f.run.Space.Units {
		if l, ok := levels[u.Name]; ok && u.Level(l.Name) < 0 {
			missing[u.Name] = []search.Choice{l}
			if f.final.Beside == nil {
				f.final.Beside = map[string][]search.Choice{}
			}
			f.final.Beside[u.Name] = append(f.final.Beside[u.Name], l)
		}
	}
	if err := f.run.Widen(missing); err != nil {
		panic(err) // cannot happen: the names come from levels
	}
	c := make(search.Candidate, len(f.run.Space.Units))
	for i, u := range f.run.Space.Units {
		if l, ok := levels[u.Name]; ok { // else a sub-block, whose first level keeps it
			c[i] = u.Level(l.Name)
		}
	}
	return c
}
