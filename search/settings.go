package search

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Settings replace numbers of a search that would follow from its budget or from [Job.Schedule].
// A zero field replaces nothing. They have the names of EvoPress's arguments.
type Settings struct {
	Generations int   // at most
	Offspring   int   // of a generation
	Survivors   []int // of each stage of selection; the last is 1
	Tokens      []int // that each stage scores a candidate on, rounded up to whole windows
	Mutations   int   // level switches in a child, at most

	Population int // of nsga2 and linas, which have only Generations of the others: even, and at least 4
}

// apply returns a schedule with the settings, for windows of seqLen tokens.
func (set Settings) apply(s Schedule, seqLen int) (Schedule, error) {
	s.Generations, s.Offspring, s.Flips = cmp.Or(set.Generations, s.Generations), cmp.Or(set.Offspring, s.Offspring), cmp.Or(set.Mutations, s.Flips)
	s.Stages = slices.Clone(s.Stages)
	if set.Survivors != nil && set.Tokens != nil {
		s.Stages = make([]Stage, len(set.Survivors))
	}
	for _, list := range [][]int{set.Survivors, set.Tokens} {
		if list != nil && len(list) != len(s.Stages) {
			return s, fmt.Errorf("search: %v for a schedule of %d stages; for another number of stages, give as many survivors as tokens", list, len(s.Stages))
		}
	}
	for i, n := range set.Survivors {
		s.Stages[i].Keep = n
	}
	for i, n := range set.Tokens {
		s.Stages[i].Windows = (n + seqLen - 1) / seqLen
	}
	s.Merge = slices.DeleteFunc(slices.Clone(s.Merge), func(k int) bool { return k > s.Offspring || len(s.Stages) < 2 })
	return s, nil
}

// Plan says what an evolutionary search will do, for those who must report it.
type Plan struct {
	Method string `json:"method"`
	// Published says that the search is the algorithm of its paper, with whatever numbers.
	Published bool `json:"published"`
	SeqLen    int  `json:"seq_len"` // tokens of a window

	Schedule *Schedule `json:"schedule,omitempty"` // of evopress
	// Wanted is that schedule before the windows of its stages were limited to those that the text
	// has; nil if none was.
	Wanted *Schedule `json:"wanted,omitempty"`

	Fixed bool `json:"fixed,omitempty"` // see [Job.Fixed]

	Population int `json:"population,omitempty"` // of nsga2 and linas
	Windows    int `json:"windows,omitempty"`    // that these score a candidate on
}

// PlanOf returns the plan of a search that [New] accepts; nil for guided and random, which are not
// evolutionary.
func PlanOf(method string, job Job) (*Plan, error) {
	p := &Plan{Method: method, SeqLen: job.SeqLen, Fixed: job.Fixed}
	switch method {
	case methodNSGA2, methodLINAS: // which begin with a knapsack's picks
		n, err := newNSGA2(method, job)
		if err != nil {
			return nil, err
		}
		p.Population, p.Windows = n.Size, len(n.Minibatch)
		return p, nil
	case methodEvoPress:
		s, err := job.schedule()
		if err != nil {
			return nil, err
		}
		p.Schedule, p.Published = &s, !job.Fixed && !s.Exchange && len(s.Merge) == 0 && job.Target != (Target{})
		job.Windows = maxText
		if wanted, _ := job.schedule(); len(wanted.Stages) > 0 && !slices.Equal(wanted.Stages, s.Stages) { // the budget may not afford it
			p.Wanted = &wanted
		}
		return p, nil
	}
	return nil, nil
}

// String describes the plan in one line.
func (p Plan) String() string {
	s := p.Schedule
	switch {
	case p.Fixed && s == nil:
		return fmt.Sprintf("a variant of %s that begins with the configurations of lowest estimated KL cost: a population of %d, each measured once", p.Method, p.Population)
	case p.Fixed:
		return fmt.Sprintf("a variant of EvoPress that begins with the configurations of lowest "+
			"estimated KL cost: %d offspring of up to %d mutations, each measured once", s.Offspring, s.Flips)
	case s == nil:
		return fmt.Sprintf("a variant of %s that begins with the configurations of lowest "+
			"estimated KL cost: a population of %d, each scored on %d tokens", p.Method, p.Population, p.Windows*p.SeqLen)
	}
	text := "EvoPress's algorithm"
	if !p.Published {
		var more []string
		if s.Exchange {
			more = append(more, "exchanges between matrices of different sizes")
		}
		if len(s.Merge) > 0 {
			more = append(more, "merged candidates")
		}
		text = "a variant of EvoPress, with " + cmp.Or(strings.Join(more, " and "), "several targets in turn")
	}
	generations := "as many generations as the budget allows"
	if s.Generations > 0 {
		generations = fmt.Sprintf("up to %d generations", s.Generations)
	}
	survivors, tokens := p.stages(s)
	text += fmt.Sprintf(": %s, %d offspring of up to %d mutations, survivors %s on %s tokens", generations, s.Offspring, s.Flips, survivors, tokens)
	if p.Wanted != nil {
		_, tokens = p.stages(p.Wanted)
		text += fmt.Sprintf(", since the text is too short for %s", tokens)
	}
	return text
}

// stages lists the survivors and the tokens of a schedule's stages.
func (p Plan) stages(s *Schedule) (survivors, tokens string) {
	var keep, windows []string
	for _, st := range s.Stages {
		keep, windows = append(keep, fmt.Sprint(st.Keep)), append(windows, fmt.Sprint(st.Windows*p.SeqLen))
	}
	return strings.Join(keep, ","), strings.Join(windows, ",")
}
