package space

import (
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
)

// quantUnits adds the linear modules with their bit widths.
func quantUnits(s *search.Space, c model.Config, job jobs.Run) error {
	bits := slices.Clone(job.Bits)
	slices.Sort(bits)
	slices.Reverse(bits)
	var levels []level.Level
	for _, b := range bits {
		name := fmt.Sprintf("%s-%db", job.QuantMethod, b)
		l, err := level.Parse(name) // a method without groups, such as squeeze
		if err != nil {
			l, err = level.Parse(fmt.Sprintf("%s-g%d", name, job.Group))
		}
		if err != nil {
			return fmt.Errorf("space: --quant-method: %w", err)
		}
		levels = append(levels, l)
	}
	for _, m := range c.Modules() {
		u := search.Unit{Name: m.Name, Params: int64(m.Rows) * int64(m.Cols)}
		for _, l := range levels {
			u.Levels = append(u.Levels, search.Choice{Name: l.String(), Bytes: l.Bytes(m.Rows, m.Cols)})
		}
		s.Units = append(s.Units, u)
	}
	return nil
}
