package space

import (
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
)

// dropUnits adds the attention and MLP sub-blocks, with the levels dense and drop.
func dropUnits(s *search.Space, c model.Config) {
	for _, br := range c.Branches() {
		var params int64
		for _, m := range br.Modules {
			params += int64(m.Rows) * int64(m.Cols)
		}
		group := "attn"
		if br.Sub == model.MLP {
			group = "mlp"
		}
		s.Units = append(s.Units, search.Unit{
			Name: br.Name, Group: group, Params: params,
			Levels: []search.Choice{{Name: search.LevelDense, Bytes: level.DenseBytes * params}, {Name: search.LevelDrop, Cost: 1}},
		})
	}
}
