package space

import (
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/search"
)

// FromBank reports whether a run of the job takes a level from its bank: one that needs calibration
// or, for a search by gradients, which uses every level again and again, any that takes long to
// build.
func FromBank(job jobs.Run, l level.Level) bool {
	return l.Calibrated() || job.NeedsCosts() && l.Stored()
}

// BankLevels returns the levels of a space that come from the bank, see [FromBank]: for each
// module, and all in one list, by unit.
func BankLevels(s *search.Space, job jobs.Run) (need map[string][]level.Level, all []level.Level, err error) {
	levels, err := Levels(s)
	if err != nil {
		return nil, nil, err
	}
	need, all = InBank(s, levels, job)
	return need, all, nil
}

// InBank is [BankLevels] for a space whose levels have been parsed by [Levels].
func InBank(s *search.Space, levels [][]level.Level, job jobs.Run) (need map[string][]level.Level, all []level.Level) {
	need = map[string][]level.Level{}
	for i, u := range s.Units {
		for _, l := range levels[i] {
			if !FromBank(job, l) {
				continue
			}
			l = l.Weights()
			all = append(all, l)
			for _, part := range u.Parts() {
				if !slices.Contains(need[part], l) {
					need[part] = append(need[part], l)
				}
			}
		}
	}
	return need, all
}

// Levels returns the levels of a space as values, by unit and index. Spaces store names, since they
// are plain data; this is where those are read. A name that this version does not know is an error.
func Levels(s *search.Space) ([][]level.Level, error) {
	all := make([][]level.Level, len(s.Units))
	for u, unit := range s.Units {
		for _, choice := range unit.Levels {
			l, err := level.Parse(choice.Name)
			if err != nil {
				return nil, fmt.Errorf("space: unit %s: %w", unit.Name, err)
			}
			all[u] = append(all[u], l)
		}
	}
	return all, nil
}
