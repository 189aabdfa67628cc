package space

import (
	"slices"

	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
)

// encloseSubBlocks adds the attention and MLP sub-blocks around their modules. A dropped one leaves
// the given number of bytes.
func encloseSubBlocks(s *search.Space, c model.Config, left map[string]int64) {
	for _, br := range c.Branches() {
		enclose(s, search.Unit{Name: br.Name, Group: "sub-blocks"}, left[br.Name], func(module string) bool {
			return slices.ContainsFunc(br.Modules, func(m model.Module) bool { return m.Name == module })
		})
	}
}

// encloseLayers adds the runs of layers that can be dropped around their modules.
func encloseLayers(s *search.Space, c model.Config) error {
	runs, err := layerRuns(c)
	for _, run := range runs {
		enclose(s, run.unit(c), 0, func(module string) bool {
			block, inside := model.BlockOf(module)
			return inside && run.droppable && run.has(block)
		})
	}
	return err
}

// enclose inserts a unit that drops some modules before the first of them, and moves the others
// there too. Without such modules it does nothing.
func enclose(s *search.Space, outer search.Unit, left int64, has func(module string) bool) {
	outer.Levels = []search.Choice{{Name: search.LevelDense}, {Name: search.LevelDrop, Bytes: left}}
	inside := func(u search.Unit) bool { return has(u.Parts()[0]) }
	units := []search.Unit{outer}
	for _, u := range s.Units {
		if inside(u) {
			u.Within = len(units)
			units = append(units, u)
		}
	}
	if at := slices.IndexFunc(s.Units, inside); at >= 0 {
		s.Units = slices.Insert(slices.DeleteFunc(s.Units, inside), at, units...)
	}
}
