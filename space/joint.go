package space

import (
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
)

// enclose adds the attention and MLP sub-blocks around their modules. A dropped one leaves the
// given number of bytes.
func enclose(s *search.Space, c model.Config, left map[string]int64) {
	subOf := map[string]string{}
	for _, m := range c.Modules() {
		subOf[m.Name] = m.Part
	}
	var units []search.Unit
	within, around := 0, ""
	for _, u := range s.Units {
		sub := subOf[u.Parts()[0]]
		if sub == "" { // an embedding
			units = append(units, u)
			continue
		}
		if sub != around {
			within, around = 0, sub
			units = append(units, search.Unit{Name: sub, Group: "sub-blocks",
				Levels: []search.Choice{{Name: search.LevelDense}, {Name: search.LevelDrop, Bytes: left[sub]}}})
		}
		within++
		u.Within = within
		units = append(units, u)
	}
	s.Units = units
}
