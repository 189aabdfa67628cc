package jobs

import (
	"slices"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/search"
)

// Evolution returns the numbers of its search that the job sets.
func (j Run) Evolution() search.Settings {
	s := search.Settings{Generations: j.Generations, Offspring: j.Offspring, Mutations: j.Mutations, Population: j.Population}
	s.Survivors, s.Tokens = append(s.Survivors, j.Survivors...), append(s.Tokens, j.StageTokens...) // nil if empty
	return s
}

// evoPressKeys returns the keys of the job that only evopress has, with their numbers.
func (j Run) evoPressKeys() (keys []string, values [][]int) {
	add := func(key string, list ...int) {
		if len(list) > 0 && !slices.Equal(list, []int{0}) {
			keys, values = append(keys, key), append(values, list)
		}
	}
	add("offspring", j.Offspring)
	add("survivors", j.Survivors...)
	add("stage-tokens", j.StageTokens...)
	add("mutations", j.Mutations)
	return keys, values
}

// validateEvolution checks each setting by itself. Whether they make a schedule depends on the
// space and the text, and is for package search to say.
func (j Run) validateEvolution() error {
	keys, values := j.evoPressKeys()
	for i, key := range keys {
		if j.Method != MethodEvoPress {
			return fault.Setting(key, "this setting needs --method %s", MethodEvoPress)
		}
		if n := slices.Min(values[i]); n < 1 {
			return fault.Setting(key, "%d, want at least 1", n)
		}
	}
	switch n := len(j.Survivors); {
	case j.Generations != 0 && (j.Method == MethodGuided || j.Method == MethodRandom):
		return fault.Setting("generations", "this setting needs --method %s, %s or %s", MethodEvoPress, MethodNSGA2, MethodLINAS)
	case j.Generations < 0:
		return fault.Setting("generations", "%d, want at least 1", j.Generations)
	case n > 0 && j.Survivors[n-1] != 1:
		return fault.Setting("survivors", "the last stage must keep exactly one candidate, which becomes the next parent, as in 8,2,1")
	case j.Population != 0 && j.Method != MethodNSGA2 && j.Method != MethodLINAS:
		return fault.Setting("population", "this setting needs --method %s or %s", MethodNSGA2, MethodLINAS)
	}
	return nil
}
