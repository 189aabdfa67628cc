package search

import (
	"encoding/json"
	"fmt"
	"slices"
)

// evoPress is the (1+λ) search of EvoPress (Sieberling, Kuznedelev, Kurtic and Alistarh, 2024,
// arXiv:2410.14649) at one target, or at several in turn.
//
// A generation makes λ children of the parent by level-switch mutation. They pass through stages of
// selection, each on a new random minibatch of windows: first many candidates on few windows, then
// fewer on more. The parent enters only the last stage, whose best candidate is the next parent.
//
// Without a target, the search has several rungs: targets spread over the sizes of the space, from
// large to small. They take turns. A rung begins with the solution of the one before, adapted to
// its size.
type evoPress struct {
	space *Space
	moves *mover
	goals []goal // of the rungs
	evoState
}

// evoState is the content of [Optimizer.State].
type evoState struct {
	Method     string     `json:"method"`
	Space      string     `json:"space"` // digest
	SeqLen     int        `json:"seq_len"`
	Windows    int        `json:"windows"`
	Schedule   Schedule   `json:"schedule"`
	Turn       int        `json:"turn"` // generations at a rung before the next one's turn
	Rungs      []rung     `json:"rungs"`
	On         int        `json:"on"` // index of the current rung
	RNG        *generator `json:"rng"`
	NextID     int        `json:"next_id"`
	Tokens     int64      `json:"tokens"`
	Generation int        `json:"generation"`
	// Stage is the selection stage of Round or, if there is no Round, the one that Pool enters
	// next: 0 to len(Stages)-1, or initialStage if the rung has no parent yet. Pool is empty
	// between generations.
	Stage int         `json:"stage"`
	Pool  []Candidate `json:"pool,omitempty"`
	Round *round      `json:"round,omitempty"`
	First []Candidate `json:"first,omitempty"` // replaces the starts of the first rung, until asked for
}

const initialStage = -1

// rung is the search at one target.
type rung struct {
	Target      Target    `json:"target"`
	Parent      Candidate `json:"parent,omitempty"`
	Best        float64   `json:"best"` // loss of the parent when it was last scored
	Generations int       `json:"generations"`
	Alone       bool      `json:"alone,omitempty"` // the parent has no neighbours, so nothing is left to try
}

// newEvoPress returns a search for targets that candidates of the space can meet.
func newEvoPress(job Job, schedule Schedule, targets []Target, turn int) (*evoPress, error) {
	e := &evoPress{space: job.Space, evoState: evoState{
		Method: methodEvoPress, Space: job.Space.Digest(), SeqLen: job.SeqLen, Windows: job.Windows,
		Schedule: schedule, Turn: turn, RNG: newGenerator(job.Seed, 1), Stage: initialStage,
	}}
	for _, t := range targets {
		e.Rungs = append(e.Rungs, rung{Target: t})
	}
	err := e.prepare()
	if err == nil && job.Fixed && job.Table != nil {
		e.First = e.space.picks(e.goals[0], job.Table, schedule.Initial.Keep, e.RNG)
	}
	return e, err
}

// prepare sets the fields that are not part of the state.
func (e *evoPress) prepare() (err error) {
	e.moves = newMover(e.space, e.Schedule.Flips, e.Schedule.Exchange)
	e.goals = make([]goal, len(e.Rungs))
	for i, r := range e.Rungs {
		if e.goals[i], err = e.space.goalFrom(r.Target, r.Parent); err != nil {
			return err
		}
	}
	return nil
}

// Ask implements [Optimizer].
func (e *evoPress) Ask(budget int64) []Trial {
	for e.Round == nil {
		if !e.next(budget) {
			return nil
		}
	}
	return e.Round.open()
}

// next advances the search by one step towards an open round. It returns false if the budget or the
// schedule is exhausted.
func (e *evoPress) next(budget int64) bool {
	r := &e.Rungs[e.On]
	switch {
	case e.Stage > 0:
		e.enter(e.Pool)
	case e.Stage == initialStage:
		first := e.Schedule.Initial
		if !e.affords(first.cost(), budget) {
			return false
		}
		if starts := e.starts(); len(starts) > 1 {
			e.open(starts, first.Windows)
		} else {
			r.Parent, e.Stage = starts[0], 0
		}
	case e.ended(*r):
		return e.turn()
	case !e.affords(e.Schedule.cost(), budget):
		return false
	default:
		if pool := breed(r.Parent, e.Schedule.Offspring, e.goals[e.On], e.moves, e.RNG.Rand); len(pool) > 0 {
			e.enter(pool)
			break
		}
		r.Alone = true
		// An answer needs a score, but this one has none yet if there was nothing to compare it
		// with.
		if r.Best == 0 {
			only := r.Parent
			r.Parent, e.Stage = nil, initialStage
			e.open([]Candidate{only}, e.Schedule.Stages[len(e.Schedule.Stages)-1].Windows)
		}
	}
	return true
}

// ended reports whether a rung has nothing left to do.
func (e *evoPress) ended(r rung) bool {
	return r.Alone || e.Schedule.Generations > 0 && r.Generations >= e.Schedule.Generations
}

// turn switches to the next rung that has not ended, and reports whether there is one.
func (e *evoPress) turn() bool {
	for k := 1; k < len(e.Rungs); k++ {
		if on := (e.On + k) % len(e.Rungs); !e.ended(e.Rungs[on]) {
			e.on(on)
			return true
		}
	}
	return false
}

// on makes rung i the current one.
func (e *evoPress) on(i int) {
	e.On, e.Stage = i, 0
	if e.Rungs[i].Parent == nil {
		e.Stage = initialStage
	}
}

// affords reports whether the budget of tokens allows the given number of further window
// evaluations.
func (e *evoPress) affords(windows, budget int64) bool {
	return e.Tokens+windows*int64(e.SeqLen) <= budget
}

// starts returns the candidates for the first parent of a rung. These are the uniform candidate and
// random ones, most of which have a random level for each group in a loose space. On later rungs
// they are random adaptations of the solution of the rung before. If only one candidate meets the
// target, it returns that one.
func (e *evoPress) starts() []Candidate {
	if first := e.First; first != nil {
		e.First = nil
		return first
	}
	g := e.goals[e.On]
	goals, err := e.space.goalsOf(e.Rungs[e.On].Target)
	if err != nil || e.On > 0 {
		goals = []goal{g}
	}
	if only, ok := e.space.onlyCandidate(g); ok && e.On == 0 && len(goals) == 1 && !e.space.Loose {
		return []Candidate{only}
	}
	var out []Candidate
	seen := map[string]bool{}
	for _, g := range goals {
		even := e.space.even(g)
		out, seen[even.String()] = append(out, even), true
	}
	for tries := 50 * e.Schedule.Initial.Keep; len(out) < e.Schedule.Initial.Keep && tries > 0; tries-- {
		var c Candidate
		switch {
		case e.On > 0:
			c = e.Rungs[e.On-1].Parent.Clone()
			e.space.fit(g, c, e.RNG.shuffled)
		case e.space.Loose && tries%4 > 0:
			c = e.space.byGroups(g, e.RNG)
		default:
			c = e.space.fill(goals[tries%len(goals)], e.RNG.shuffled)
		}
		if key := c.String(); !seen[key] {
			seen[key] = true
			out = append(out, c)
		}
	}
	return out
}

// enter opens a round in the current selection stage for a pool of children, the best first.
func (e *evoPress) enter(pool []Candidate) {
	parent := e.Rungs[e.On].Parent
	pool = slices.Clone(pool)
	if e.Stage == len(e.Schedule.Stages)-1 {
		pool = append(pool, parent)
	}
	e.open(pool, e.Schedule.Stages[e.Stage].Windows)
}

// merge adds to the pool the combinations of the first stage's best candidates that the schedule
// asks for.
func (e *evoPress) merge(first *round) {
	for _, k := range e.Schedule.Merge {
		best := survivors(first, k, e.RNG.Rand)
		c := merge(e.Rungs[e.On].Parent, best, e.moves, e.RNG.Rand)
		if !slices.ContainsFunc(e.Pool, c.Equal) && e.space.meets(e.goals[e.On], c) {
			e.Pool = append(e.Pool, c)
		}
	}
}

func (e *evoPress) open(candidates []Candidate, windows int) {
	e.Round = newRound(e.NextID, e.RNG.minibatch(windows, e.Windows), candidates)
	e.NextID += len(candidates)
	e.Pool = nil
}

// Tell implements [Optimizer].
func (e *evoPress) Tell(results []Result) error {
	complete, err := e.Round.tell(results)
	if err != nil || !complete {
		return err
	}
	round := e.Round
	e.Round = nil
	e.Tokens += round.tokens(e.SeqLen)
	switch {
	case e.Stage == initialStage:
		e.selectParent(round)
		e.Stage = 0
	case e.Stage < len(e.Schedule.Stages)-1:
		keep := e.Schedule.Stages[e.Stage].Keep
		e.Pool = survivors(round, keep, e.RNG.Rand)
		if e.Stage == 0 {
			e.merge(round)
		}
		e.Stage++
	default:
		e.selectParent(round)
		e.Stage = 0
		e.Generation++
		r := &e.Rungs[e.On]
		r.Generations++
		if len(e.Rungs) > 1 && r.Generations%e.Turn == 0 {
			e.on((e.On + 1) % len(e.Rungs))
		}
	}
	return nil
}

// selectParent makes the best candidate of a round the parent of the rung. If all failed, the
// parent stays.
func (e *evoPress) selectParent(round *round) {
	r := &e.Rungs[e.On]
	best := survivors(round, 1, e.RNG.Rand)[0]
	for i, c := range round.Candidates {
		if !c.Equal(best) {
			continue
		}
		if res := round.Results[i]; !res.Failed {
			r.Parent, r.Best = best, res.Loss()
		} else if r.Parent == nil {
			r.Parent = best
		}
	}
	if g, err := e.space.goalFrom(r.Target, r.Parent); err == nil {
		e.goals[e.On] = g
	}
}

// Progress implements [Optimizer].
func (e *evoPress) Progress() Progress {
	p := Progress{Generation: e.Generation, Tokens: e.Tokens, Best: e.Rungs[e.On].Best, Stage: "initial"}
	if e.Stage != initialStage {
		p.Stage = fmt.Sprintf("stage %d of %d", e.Stage+1, len(e.Schedule.Stages))
	}
	if len(e.Rungs) > 1 {
		p.Stage += " at " + e.Rungs[e.On].Target.String()
	}
	alone, ended := true, true
	for _, r := range e.Rungs {
		if r.Parent != nil {
			p.Incumbents = append(p.Incumbents, r.Parent.Clone())
		}
		alone, ended = alone && r.Alone, ended && e.ended(r)
	}
	switch {
	case e.Round != nil: // the only candidate is being scored
	case alone:
		p.Ended = endedNothing
	case ended:
		p.Ended = fmt.Sprintf("all %d generations of the schedule are done", e.Schedule.Generations)
	}
	return p
}

// State implements [Optimizer].
func (e *evoPress) State() ([]byte, error) { return json.Marshal(e.evoState) }

// restoreEvoPress reads and validates an untrusted state.
func restoreEvoPress(space *Space, state []byte) (Optimizer, error) {
	e := &evoPress{space: space}
	if err := json.Unmarshal(state, &e.evoState); err != nil {
		return nil, fmt.Errorf("search: reading a state: %w", err)
	}
	if err := checkState(space, e.Space, e.RNG, e.SeqLen, e.Windows, e.NextID, e.Tokens); err != nil {
		return nil, err
	}
	switch {
	case e.Turn < 1:
		return nil, fmt.Errorf("search: state has numbers out of range")
	case len(e.Rungs) == 0 || e.On < 0 || e.On >= len(e.Rungs):
		return nil, fmt.Errorf("search: state is at target %d of %d", e.On, len(e.Rungs))
	}
	if err := e.Schedule.Validate(); err != nil {
		return nil, err
	}
	if e.Stage < initialStage || e.Stage >= len(e.Schedule.Stages) || e.Stage > 0 && e.Round == nil && len(e.Pool) == 0 {
		return nil, fmt.Errorf("search: state is at stage %d of %d with %d candidates", e.Stage, len(e.Schedule.Stages), len(e.Pool))
	}
	if (e.Stage == initialStage) != (e.Rungs[e.On].Parent == nil) {
		return nil, fmt.Errorf("search: state is at stage %d and its parent does not fit that", e.Stage)
	}
	if err := e.Round.check(space, e.Windows); err != nil {
		return nil, err
	}
	cands := slices.Concat(e.Pool, e.First)
	for i, r := range e.Rungs {
		if r.Parent != nil {
			cands = append(cands, r.Parent)
		} else if i < e.On {
			return nil, fmt.Errorf("search: state is at target %d and has no solution at target %d", e.On, i)
		}
	}
	if err := space.checkAll(cands); err != nil {
		return nil, err
	}
	return e, e.prepare()
}
