package space

import (
	"cmp"
	"slices"

	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
)

// gridForms are the types and layouts whose grids are looked for beside the default types, which
// leave them out because other types of their size round ordinary weights better.
var gridForms = map[string][]string{
	jobs.DeployableGGUF:         {"q4_0"},
	jobs.DeployableVLLM:         {"4b-g32-sym", "4b-g64-sym"},
	jobs.DeployableTransformers: {"4b-g32-sym", "4b-g64-sym"},
}

// gridLevels returns the levels for the grids that a job may keep. A user who names types gets no
// others.
func gridLevels(job jobs.Run) (levels []level.Level) {
	forms := job.Types
	if slices.Equal(forms, jobs.DefaultTypes(job.Deployable)) {
		forms = slices.Concat(forms, gridForms[job.Deployable])
	}
	for _, form := range forms {
		if l, ok := level.Grid(form); ok {
			levels = append(levels, l)
		}
	}
	return levels
}

// findGrids returns, for each unit of a deployable job whose weights lie on a grid, the smallest
// level that keeps it.
func findGrids(ck *model.Checkpoint, job jobs.Run, sizes Sizes) (map[string]search.Choice, error) {
	units := map[string][]model.Module{}
	switch c := ck.Config(); {
	case sizes.GGUF != nil:
		for _, m := range c.Matrices() {
			if sizes.idle[m.Name].Name != search.LevelDense { // which is copied as it is
				units[m.Name] = []model.Module{m}
			}
		}
	case sizes.HF != nil:
		_, units = fusedModules(sizes.HF, job)
	}
	levels, found := gridLevels(job), map[string]search.Choice{}
	for name, modules := range units {
		left := slices.Clone(levels)
		for _, m := range modules {
			t, err := ck.Tensor(m.Name)
			if err != nil {
				return nil, err
			}
			sample := level.GridSample(t.Weights())
			stored, quantized := packed.ParseGGMLType(t.Type)
			left = slices.DeleteFunc(left, func(l level.Level) bool {
				// Some other types lie on these grids too, as mxfp4 on q5_0's, but are smaller.
				kind, ggml := l.GGML()
				larger := quantized && ggml && kind.BlockBytes()*stored.Block() > stored.BlockBytes()*kind.Block()
				return larger || !l.Holds(sample)
			})
		}
		var fit []search.Choice
		for _, l := range left {
			if bytes, ok := sizes.bytesAt(modules, l); ok {
				fit = append(fit, search.Choice{Name: l.String(), Bytes: bytes})
			}
		}
		if len(fit) > 0 {
			found[name] = slices.MinFunc(fit, func(a, b search.Choice) int { return cmp.Compare(a.Bytes, b.Bytes) })
		}
	}
	return found, nil
}

// storedInMXFP4 returns the level that copies each matrix which a listed model stores in MXFP4, as
// mixtures that were trained in that type do. Any other type of its size would round it again.
func storedInMXFP4(ck *model.Checkpoint, job jobs.Run, sizes Sizes) map[string]search.Choice {
	kept := map[string]search.Choice{}
	if sizes.GGUF == nil || !ck.Config().GGUFLayout() || !slices.Contains(job.Types, packed.MXFP4.String()) {
		return kept
	}
	for _, m := range ck.Config().Matrices() {
		if t, err := ck.Tensor(m.Name); err == nil && t.Type == "MXFP4" {
			kept[m.Name] = search.Choice{Name: search.LevelDense, Bytes: sizes.GGUF.Assigned(m.Name)}
		}
	}
	return kept
}

// bytesAt returns the size of some modules at a level in the runtime's file. ok is false if the
// file cannot have the level.
func (s Sizes) bytesAt(modules []model.Module, l level.Level) (sum int64, ok bool) {
	t, ggml := l.GGML()
	for _, m := range modules {
		var n int64
		var err error
		switch {
		case ggml != (s.GGUF != nil):
			return 0, false
		case ggml:
			n, err = s.GGUF.Unit(m.Name, t)
		default:
			n, err = s.HF.Level(m, l)
		}
		if err != nil {
			return 0, false
		}
		sum += n
	}
	return sum, true
}

// keepGrids gives each unit that lies on a grid the level that keeps it, in place of all levels of
// its size or more: these cannot be closer to the weights.
func keepGrids(s *search.Space, grids map[string]search.Choice) {
	for i := range s.Units {
		u := &s.Units[i]
		if grid, ok := grids[u.Name]; ok {
			smaller := slices.DeleteFunc(u.Levels, func(l search.Choice) bool { return l.Bytes >= grid.Bytes })
			u.Levels = append([]search.Choice{grid}, smaller...)
		}
	}
}

// withinGrids returns a target of bits a weight as the size of the largest candidate, if it asks
// for more. The levels that it would take were left out for grids, which the user cannot know.
func withinGrids(s *search.Space, t search.Target) search.Target {
	if largest := make(search.Candidate, len(s.Units)); t.Kind == search.TargetBits && t.Value > s.BitsPerWeight(largest) {
		return search.Target{Kind: search.TargetSize, Value: float64(s.Bytes(largest))}
	}
	return t
}

// Kept describes some matrices that a space treats in a way of their own.
type Kept struct {
	Matrices int
	Forms    []string // their types or layouts, such as q4_0, or dense; the most frequent first
	Bytes    int64    // of all of them in these forms
}

// OnGrids describes the matrices of a space that lie on a grid, and returns the number of all.
func OnGrids(s *search.Space) (on Kept, all int) {
	for _, u := range s.Units {
		if u.Params > 0 {
			all += len(u.Parts())
		}
	}
	return describe(s, func(_ search.Unit, largest level.Level) bool { return largest.OnGrid() }), all
}

// describe describes the units of a space that match, at their largest levels.
func describe(s *search.Space, match func(u search.Unit, largest level.Level) bool) (k Kept) {
	count := map[string]int{}
	for _, u := range s.Units {
		l, err := level.Parse(u.Levels[0].Name)
		if err != nil || !match(u, l) {
			continue
		}
		form := l.String()
		if t, ok := l.GGML(); ok {
			form = t.String()
		} else if layout, ok := l.Integers(); ok {
			form = layout.String()
		}
		if count[form] == 0 {
			k.Forms = append(k.Forms, form)
		}
		count[form] += len(u.Parts())
		k.Matrices += len(u.Parts())
		k.Bytes += u.Levels[0].Bytes
	}
	slices.SortStableFunc(k.Forms, func(a, b string) int { return cmp.Compare(count[b], count[a]) })
	return k
}
