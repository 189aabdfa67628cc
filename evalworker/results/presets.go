package results

import (
	"cmp"
	"context"
	"slices"

	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/space"
)

// knownPresets are the presets that people compare with first. A run that has no time for all of
// them measures these.
var knownPresets = []string{"Q4_K_M", "Q3_K_M", "Q2_K", "Q5_K_M", "Q6_K", "IQ4_XS", "IQ3_XXS", "IQ2_XXS", "Q8_0", "4bit", "mixed_3_4", "mixed_4_6", "3bit", "6bit", "8bit"}

// addPresets adds the candidates that have the types of the runtime's presets, in roles of their
// names. They are rounded as all candidates are, so that only the choice of the types differs, and
// also have types that the job leaves out. With a target, only the presets next to it in size are
// added, one below and two above.
func addPresets(ctx context.Context, h *host.Host, f *finalBuilder) error {
	s, err := h.Slot(ctx, f.run)
	if err != nil {
		return err
	}
	defer h.Pool.Release(s)
	all, err := space.Presets(s.Checkpoint, f.run.Job)
	if err != nil {
		return fault.Mark(fault.ErrJob, err)
	}
	list := presets(f.run, s.Config(), all)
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

// presetLevels are the levels of the matrices in a preset.
type presetLevels struct {
	name   string
	levels map[string]search.Choice // by unit
	bytes  int64                    // of the file
}

// presets returns the presets whose levels a run can have: the bank of a run that built all levels
// of its space at its beginning gets no others.
func presets(r *rundir.Run, c model.Config, all []space.Preset) (list []presetLevels) {
	idle := c.Idle()
	for _, p := range all {
		n, whole := presetLevels{p.Name, map[string]search.Choice{}, r.Space.FixedBytes}, true
		for _, u := range r.Space.Units {
			if u.Params == 0 { // a sub-block
				continue
			}
			l, ok := p.Levels[u.Name]
			if idle[u.Name] { // as in the run's own files, or a preset could win by starving it
				l, ok = u.Levels[0], true
			}
			whole = whole && ok && (r.Prepared.OnDemand() || l.Name == search.LevelDense || u.Level(l.Name) >= 0)
			n.levels[u.Name], n.bytes = l, n.bytes+l.Bytes
		}
		if whole {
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
