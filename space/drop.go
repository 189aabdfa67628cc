package space

import (
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
)

// subGroups names the groups of the two kinds of sub-blocks.
var subGroups = [...]string{model.Attention: "attn", model.MLP: "mlp"}

// dropUnits adds the attention and MLP sub-blocks, with the levels dense and drop.
func dropUnits(s *search.Space, c model.Config) {
	weights := map[string]int64{}
	for _, br := range c.Branches() {
		weights[br.Name] += weightsOf(br)
	}
	for _, name := range c.SubBlocks() {
		u := search.Unit{Name: name, Group: subGroups[model.SubOf(name)], Params: weights[name]}
		addDroppable(s, u, true)
	}
}

// layerUnits adds the runs of whole layers, with the level dense and, where possible, drop. The
// error is that of layerRuns.
func layerUnits(s *search.Space, c model.Config) error {
	runs, err := layerRuns(c)
	tensors := c.Tensors()
	for _, run := range runs {
		u := run.unit(c)
		u.Params = run.parameters(c, tensors)
		addDroppable(s, u, run.droppable)
	}
	s.FixedBytes = level.DenseBytes * (c.Parameters() - s.Params())
	return err
}

// addDroppable adds a unit of one or more sub-blocks with its levels.
func addDroppable(s *search.Space, u search.Unit, droppable bool) {
	u.Levels = []search.Choice{{Name: search.LevelDense, Bytes: level.DenseBytes * u.Params}}
	if droppable {
		drop := search.Choice{Name: search.LevelDrop}
		if s.Kind == search.Drop {
			drop.Cost = int64(len(u.Parts()))
		}
		u.Levels = append(u.Levels, drop)
	}
	s.Units = append(s.Units, u)
}

// weightsOf returns the number of weights in the modules of a branch.
func weightsOf(br model.Branch) (n int64) {
	for _, m := range br.Modules {
		n += int64(m.Rows) * int64(m.Cols)
	}
	return n
}
