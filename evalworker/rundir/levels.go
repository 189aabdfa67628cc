package rundir

import (
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/space"
)

// Assignment returns the levels of a candidate that fits the space. An empty candidate stands for
// the dense model.
func (r *Run) Assignment(c search.Candidate) level.Assignment {
	levels := level.Assignment{}
	for u, i := range c {
		if l := r.Levels[u][i]; !l.Dense() {
			for _, module := range r.Space.Parts(c, u) {
				levels[module] = l
			}
		}
	}
	return levels
}

// Needed returns the levels that come from the bank for the candidates [from,to) of an ask, all if
// both are 0, or, if it has no name, for all candidates of the space, by module.
func (r *Run) Needed(ask string, only [2]int) (map[string][]level.Level, error) {
	if ask == "" {
		need, _ := space.InBank(r.Space, r.Levels, r.Job)
		return need, nil
	}
	a, err := r.ReadAsk(ask)
	if err != nil {
		return nil, err
	}
	if only == ([2]int{}) {
		only[1] = len(a.Trials)
	}
	if only[0] < 0 || only[0] > only[1] || only[1] > len(a.Trials) {
		return nil, fault.Mark(fault.ErrCandidate, fmt.Errorf("evalworker: candidates %v of %s, which has %d", only, ask, len(a.Trials)))
	}
	return r.NeededFor(a.Trials[only[0]:only[1]])
}

// NeededFor returns the levels that come from the bank for some trials, by module.
func (r *Run) NeededFor(trials []search.Trial) (map[string][]level.Level, error) {
	need := map[string][]level.Level{}
	for _, t := range trials {
		if len(t.Candidate) == 0 { // the dense model
			continue
		}
		if err := r.Space.Check(t.Candidate); err != nil {
			return nil, fault.Mark(fault.ErrCandidate, err)
		}
		for module, l := range r.Assignment(t.Candidate) {
			if space.FromBank(r.Job, l) && !slices.Contains(need[module], l.Weights()) {
				need[module] = append(need[module], l.Weights())
			}
		}
	}
	return need, nil
}

// BlockOf returns the block in which a module is built. Embeddings and head come after the last
// one.
func (r *Run) BlockOf(module string) int {
	if block, ok := model.BlockOf(module); ok {
		return block
	}
	return r.Prepared.Blocks
}

// Size returns what a candidate costs without evaluating it.
func (r *Run) Size(c search.Candidate) objective.Size {
	s := objective.Size{Bytes: r.Space.Bytes(c), Times: r.timesOf(c)}
	for u, i := range c {
		unit, l := &r.Space.Units[u], r.Levels[u][i]
		weights := unit.Params
		if l.Narrower() {
			weights = unit.Levels[i].Bytes / level.DenseBytes // the weights that are left
		}
		s.MACs += r.Space.Remaining(c, u, l.MACs(weights))
	}
	return s
}
