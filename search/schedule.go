package search

import (
	"fmt"
	"slices"
)

// Schedule determines the number of candidates and windows in each stage of a search.
type Schedule struct {
	// Initial is the stage that picks the first parent: Keep is the number of random candidates. It
	// is skipped if only one candidate meets the target.
	Initial Stage `json:"initial"`
	// Offspring is the number of distinct children per generation.
	Offspring int `json:"offspring"`
	// Stages are the stages of selection, each on a new random minibatch. The last one keeps 1.
	Stages []Stage `json:"stages"`
	// Flips is the maximum number of level switches in a mutation, which makes min(U, U) of them,
	// with U uniform in 1 to Flips.
	Flips int `json:"flips"`
	// Exchange allows mutations across groups if the size stays exactly the same, such as one large
	// module a level up for several small ones a level down.
	Exchange bool `json:"exchange,omitempty"`
	// Merge adds candidates to the survivors of the first stage: for each number k, one that
	// combines the changes of the k best candidates, as far as they concern different units.
	// EvoPress has no such step.
	Merge []int `json:"merge,omitempty"`
	// Generations is the maximum number of generations; 0 means that only the budget limits them.
	Generations int `json:"generations,omitempty"`
}

// Stage is one round of scoring on Windows windows, after which Keep candidates remain.
type Stage struct {
	Keep    int `json:"keep"`
	Windows int `json:"windows"`
}

// Validate returns an error if the schedule is invalid.
func (s Schedule) Validate() error {
	switch {
	case s.Offspring < 1 || s.Offspring > 1<<16:
		return fmt.Errorf("search: a schedule of %d offspring, want 1 to %d", s.Offspring, 1<<16)
	case len(s.Stages) == 0 || len(s.Stages) > 64:
		return fmt.Errorf("search: a schedule of %d stages, want 1 to 64", len(s.Stages))
	case s.Stages[len(s.Stages)-1].Keep != 1:
		return fmt.Errorf("search: the last stage keeps %d candidates, want 1", s.Stages[len(s.Stages)-1].Keep)
	case s.Flips < 1 || s.Flips > 1<<10:
		return fmt.Errorf("search: a schedule of %d flips, want 1 to %d", s.Flips, 1<<10)
	case s.Initial.Keep < 1 || s.Initial.Keep > 1<<16 || s.Initial.Windows < 1:
		return fmt.Errorf("search: an initial stage of %d candidates on %d windows, want at least 1 of both", s.Initial.Keep, s.Initial.Windows)
	case s.Generations < 0:
		return fmt.Errorf("search: a schedule of %d generations", s.Generations)
	case s.windows() > maxText:
		return fmt.Errorf("search: a schedule of %d windows, want at most %d", s.windows(), maxText)
	case len(s.Merge) > 64:
		return fmt.Errorf("search: a schedule of %d merges, want at most 64", len(s.Merge))
	}
	for _, k := range s.Merge {
		if k < 2 || k > s.Offspring {
			return fmt.Errorf("search: a schedule merges the %d best of %d", k, s.Offspring)
		}
	}
	entering := s.Offspring
	for i, st := range s.Stages {
		if st.Keep < 1 || st.Keep > entering {
			return fmt.Errorf("search: stage %d keeps %d of %d candidates", i+1, st.Keep, entering)
		}
		if st.Windows < 1 {
			return fmt.Errorf("search: stage %d is scored on %d windows", i+1, st.Windows)
		}
		entering = st.Keep
		if i == 0 {
			entering += len(s.Merge)
		}
	}
	return nil
}

// windows returns the largest number of windows in any stage.
func (s Schedule) windows() int {
	n := s.Initial.Windows
	for _, st := range s.Stages {
		n = max(n, st.Windows)
	}
	return n
}

// cost returns the maximum number of window evaluations in a generation.
func (s Schedule) cost() int64 {
	var n int64
	entering := s.Offspring
	for i, st := range s.Stages {
		if i == len(s.Stages)-1 {
			entering++ // the parent
		}
		if i == 1 {
			entering += len(s.Merge)
		}
		n += int64(entering) * int64(st.Windows)
		entering = st.Keep
	}
	return n
}

// clamp returns the schedule with at most the given number of windows in each stage.
func (s Schedule) clamp(windows int) Schedule {
	s.Merge, s.Stages = slices.Clone(s.Merge), slices.Clone(s.Stages)
	s.Initial.Windows = min(s.Initial.Windows, windows)
	for i, st := range s.Stages {
		s.Stages[i].Windows = min(st.Windows, windows)
	}
	return s
}

// scaled lists schedules by budget in window evaluations, the smallest first. They were tuned on
// additive models of quantization, sparsity and drop with the noise of 512-token windows. With a
// small budget, many cheap generations beat a few careful ones, since the comparisons within a
// stage are paired.
var scaled = []struct {
	below    int64 // window evaluations
	schedule Schedule
}{
	{120, Schedule{Initial: Stage{4, 1}, Offspring: 8, Merge: []int{3}, Stages: []Stage{{1, 1}, {1, 2}}}},
	{600, Schedule{Initial: Stage{8, 1}, Offspring: 16, Merge: []int{3, 6}, Stages: []Stage{{2, 1}, {1, 2}}}},
	{2_000, Schedule{Initial: Stage{12, 1}, Offspring: 24, Merge: []int{4, 8}, Stages: []Stage{{2, 1}, {1, 2}}}},
	{10_000, Schedule{Initial: Stage{16, 1}, Offspring: 32, Merge: []int{4, 8}, Stages: []Stage{{2, 1}, {1, 4}}}},
	{100_000, Schedule{Initial: Stage{32, 2}, Offspring: 64, Merge: []int{8, 16}, Stages: []Stage{{4, 1}, {1, 16}}}},
	{1 << 62, Schedule{Initial: Stage{64, 4}, Offspring: 64, Merge: []int{8, 16}, Stages: []Stage{{8, 2}, {2, 16}, {1, 64}}}},
}

// ScheduleFor returns a schedule for a kind of space and a budget of tokens, given the number of
// tokens per window and the number of windows. It scales EvoPress's schedules (see
// [PublishedSchedule]) down to minutes on a CPU, and adds exchanges between groups to the mutation
// and a merge of the best children to the selection. In drop spaces, where single changes matter
// most, the initial stage has twice as many candidates and the last stage twice as many windows. A
// budget that is too small for one generation is an error.
func ScheduleFor(space string, budget int64, seqLen, windows int) (Schedule, error) {
	if seqLen < 1 || windows < 1 {
		return Schedule{}, fmt.Errorf("search: %d windows of %d tokens to score candidates on, want at least 1 of both", windows, seqLen)
	}
	k, err := kindOf(space)
	if err != nil {
		return Schedule{}, err
	}
	var s Schedule
	for _, sc := range scaled {
		if s = sc.schedule; budget/int64(seqLen) < sc.below {
			break
		}
	}
	s.Flips = 3
	s.Exchange = k.removes != removesUnits
	s = s.clamp(windows)
	if last := len(s.Stages) - 1; k.removes == removesUnits {
		s.Initial.Keep *= 2
		s.Stages[last].Windows = min(2*s.Stages[last].Windows, windows)
	}
	if err := s.afford(budget, seqLen); err != nil {
		return Schedule{}, err
	}
	return s, nil
}

// afford returns an error if a budget is too small for the first generation.
func (s Schedule) afford(budget int64, seqLen int) error {
	if need := (s.Initial.cost() + s.cost()) * int64(seqLen); budget < need {
		return fmt.Errorf("search: a budget of %d tokens is too small: the first generation on windows of %d takes %d", budget, seqLen, need)
	}
	return nil
}

// cost returns the number of window evaluations in an initial stage.
func (s Stage) cost() int64 { return int64(s.Keep) * int64(s.Windows) }
