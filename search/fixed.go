package search

import "slices"

// This file has what differs for a fitness that does not depend on the windows: see [Job.Fixed].

// FixedOffspring is the default number of candidates in a generation of such a search. It does not
// follow the number of workers, which must not change a result, and keeps up to 32 of them busy.
const FixedOffspring = 32

// fixedSchedule has one stage, since a second score of a candidate would say nothing new.
func (j Job) fixedSchedule() (Schedule, error) {
	s := Schedule{Offspring: FixedOffspring, Stages: []Stage{{1, 1}}, Flips: 3, Exchange: !j.Space.drops()}
	s.Initial = Stage{s.Offspring, 1}
	if j.Settings.Offspring > 0 {
		s.Initial.Keep = j.Settings.Offspring
	}
	return j.withSettings(s)
}

// FirstPick returns the candidate for the job's target with the least sum of costs in the job's
// table, which must have one.
func (j Job) FirstPick() (Candidate, error) {
	g, err := j.Space.goal(j.Target)
	if err != nil {
		return nil, err
	}
	return j.Space.cheapest(g, j.Table.Costs(), knapsackStates), nil
}

// picks returns up to n distinct candidates for a goal: the knapsack's by the table, the uniform
// one, and the knapsack's when each unit counts from a quarter to four times as much. Those differ
// in many units, and are still far better than random ones.
func (s *Space) picks(g goal, table *Table, n int, rng *generator) []Candidate {
	out := []Candidate{s.cheapest(g, table.Costs(), knapsackStates)}
	for next, tries := s.even(g), 2*n; len(out) < n && tries > 0; tries-- {
		if !slices.ContainsFunc(out, next.Equal) {
			out = append(out, next)
		}
		costs := table.Costs()
		for _, unit := range costs {
			weight := float64(int(1)<<rng.Intn(5)) / 4
			for l := range unit {
				unit[l] *= weight
			}
		}
		next = s.cheapest(g, costs, knapsackStates)
	}
	return out
}
