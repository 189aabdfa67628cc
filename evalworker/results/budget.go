package results

import (
	"cmp"
	"maps"
	"math/bits"
	"slices"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/price"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/search"
)

// Measuring what a run is worth takes no more tokens than the run itself has taken, or as many as a
// small model is through in seconds, so that a short search is not followed by minutes of numbers.
// Tokens stand for time here, since results must not depend on the machine.
const (
	leastHeldOut    = 1 << 14 // tokens
	leastWork       = 1 << 38 // multiply-adds; twice that for a whole front, which has many points
	gradientForward = 3       // forward passes that take as long as a gradient
)

// runBudget returns the number of tokens that the finalists may be measured on, given those
// that the search has spent.
func runBudget(r *rundir.Run, searched int64) int64 {
	return TokenBudget(r.Job, r.Space, len(r.Prepared.Calibration), searched)
}

// TokenBudget returns the number of tokens that a job may measure its finalists on, given the
// windows that it calibrates on and the tokens that its search has spent.
func TokenBudget(job jobs.Run, space *search.Space, calibration int, searched int64) int64 {
	windows := calibration
	if job.NeedsCosts() {
		windows += gradientForward * min(price.WholeWindows, calibration)
	}
	spent := int64(windows*job.SeqLen) + searched
	if job.Heal != "" {
		spent += int64(job.HealSteps) * healedTokens
	}
	least := int64(leastWork)
	switch {
	case job.IsDemo(): // This is enough for the front and a few presets.
		least = least * 2 / 5
	case job.Target == "":
		least *= 2
	}
	return max(spent, leastHeldOut, least/max(space.Params(), 1))
}

// healedTokens is about what a step of healing trains on.
const healedTokens = 4096

// BuiltTokens is the number of tokens that take about as long to measure as all matrices to round,
// on a CPU without matrix units.
const BuiltTokens = 1 << 13

// limit leaves out the least important candidates and some of the windows, so that the others take
// at most the given number of tokens, with the time to build their levels. The dense model and the
// answers stay in any case. It returns the baselines that are left out, and orders the candidates
// in groups: the answers with the dense model, those whose levels the search has built, what an
// answer is compared with, and the rest. groups has the number of candidates in each.
func (f *finalBuilder) limit(tokens int64) (left Final, groups []int) {
	rank, found := make([]int, len(f.final.Trials)), make([]bool, len(f.final.Trials))
	for i := range rank {
		rank[i] = rankOther
	}
	for _, r := range f.final.Roles {
		rank[r.Trial] = min(rank[r.Trial], f.rank(r))
		found[r.Trial] = found[r.Trial] || r.Role == RolePoint
	}
	order := make([]int, len(rank))
	wanted := 0
	there := levelSet{}
	for i, n := range rank {
		if order[i] = i; n <= rankKnown {
			wanted++
		}
		if found[i] {
			f.lacks(i, there)
		}
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(rank[a], rank[b]) })
	seqLen := int64(f.run.Prepared.SeqLen)
	n := int(min(tokens/(seqLen*int64(wanted)), int64(len(f.windows))))
	if n < len(f.windows) { // a power of two, so that runs for several sizes share their scores
		n = max(1<<bits.Len(uint(n))/2, jobs.MinWindows)
	}
	windows := corpus.Spread(len(f.windows), n)
	var kept [4][]int
	var out []int
	for _, i := range order {
		with := maps.Clone(there)
		built := int64(f.lacks(i, with) * BuiltTokens)
		if tokens -= seqLen*int64(len(windows)) + built; tokens < 0 && rank[i] != rankAnswer {
			tokens += seqLen*int64(len(windows)) + built
			out = append(out, i)
			continue
		}
		there = with
		group := 3
		switch {
		case rank[i] == rankAnswer:
			group = 0
		case built == 0:
			group = 1
		case rank[i] == rankCompared:
			group = 2
		}
		kept[group] = append(kept[group], i)
	}
	compared := map[int]bool{}
	for _, r := range f.final.Roles {
		compared[r.Trial] = compared[r.Trial] || r.Role != RolePoint
	}
	left = f.take(slices.DeleteFunc(out, func(i int) bool { return !compared[i] }), windows)
	left.Roles = slices.DeleteFunc(left.Roles, func(r Role) bool { return r.Role == RolePoint })
	f.final = f.take(slices.Concat(kept[:]...), windows)
	for _, g := range kept {
		if len(g) > 0 {
			groups = append(groups, len(g))
		}
	}
	return left, groups
}

// levelSet is a set of levels of units.
type levelSet map[[2]string]bool

// lacks adds the levels of a trial to a set and returns the share of the model's weights whose
// levels were not in it. It is 0 for a run that built all levels at its beginning.
func (f *finalBuilder) lacks(trial int, there levelSet) (share float64) {
	if !f.run.Prepared.OnDemand() {
		return 0
	}
	for u, l := range f.final.Trials[trial].Candidate {
		unit := &f.run.Space.Units[u]
		if key := [2]string{unit.Name, unit.Levels[l].Name}; !there[key] {
			there[key] = true
			share += float64(unit.Params)
		}
	}
	return share / float64(f.run.Space.Params())
}

// take returns the final ask with only the given trials, in that order, on some windows.
func (f *finalBuilder) take(trials, windows []int) Final {
	out, at := f.final, map[int]int{} // new index by old
	out.Trials, out.Roles = nil, nil
	for i, old := range trials {
		t := f.final.Trials[old]
		t.ID, t.Windows, at[old] = i, windows, i
		out.Trials = append(out.Trials, t)
	}
	for _, r := range f.final.Roles {
		if i, ok := at[r.Trial]; ok {
			r.Trial = i
			out.Roles = append(out.Roles, r)
		}
	}
	return out
}

// Ranks of candidates, the most important first.
const (
	rankAnswer   = iota // of the job's target or sizes, and the dense model
	rankCompared        // what an answer is compared with
	rankWanted          // the rest of the front
	rankKnown           // the presets that people know best, beside a whole front
	rankOther
)

// rank returns how important it is to measure a candidate in a role.
func (f *finalBuilder) rank(r Role) int {
	answer := func() bool {
		return slices.Contains(f.answers, front.PointID(f.run.Phenotype(f.final.Trials[r.Trial].Candidate)))
	}
	switch {
	case f.run.Job.Measures(), r.Role == RoleDense, r.Role == RolePoint && answer():
		return rankAnswer
	case r.Role == RoleUniform && slices.Contains(f.answers, r.Of), export.PresetOf(r.Role) != "" && f.run.Job.Target != "":
		return rankCompared
	case slices.Contains(knownPresets, r.Role):
		return rankKnown
	case r.Role == RolePoint && r.Of == "":
		return rankWanted
	}
	return rankOther
}

// answersOf returns the ids of the candidates that the run is asked for: the search's answers for a
// target, or the largest of those that fit each size. A search of the whole front has none.
func answersOf(r *rundir.Run, incumbents []search.Candidate) (ids []string) {
	if r.Job.Target != "" {
		for _, c := range incumbents {
			ids = append(ids, front.PointID(r.Space.Phenotype(c)))
		}
		return ids
	}
	for _, t := range r.Sizes() {
		var best search.Candidate
		for _, c := range incumbents {
			if n := r.Space.Bytes(c); float64(n) <= t.Value && (best == nil || n > r.Space.Bytes(best)) {
				best = c
			}
		}
		if best != nil {
			ids = append(ids, front.PointID(r.Space.Phenotype(best)))
		}
	}
	return ids
}
