package search

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
)

// guided is a search by gradients at one target, or at several at once.
//
// It begins with the candidate that a knapsack picks from a [Table], without evaluating anything.
// Where the KL divergence is small, no search finds a better one; where it is large, the sum of the
// costs is no longer true, and the search takes steps. A step needs two stages: first the slope of
// the KL divergence at the parent, towards every level of every unit, then a comparison of the
// parent with the candidates that a knapsack picks by slope and curvature, each farther away than
// the one before. So it is a trust-region method (Conn, Gould and Toint, Trust-Region Methods,
// 2000) whose region is measured in units that change.
//
// Several targets share their windows. They take turns in their steps, and after each step all of
// them try what a table gives that is corrected by the slopes of their neighbours: a table that
// misjudges a unit misjudges it at every size.
type guided struct {
	space  *Space
	table  *Table
	slopes slopes
	goals  []goal // of the rungs
	guidedState
}

// guidedState is the content of [Optimizer.State].
type guidedState struct {
	Method     string       `json:"method"`
	Space      string       `json:"space"` // digest
	Table      string       `json:"table"` // digest
	SeqLen     int          `json:"seq_len"`
	Windows    int          `json:"windows"`
	Rungs      []guidedRung `json:"rungs"`
	RNG        *generator   `json:"rng"`
	Unused     []int        `json:"unused"` // windows that have not had their turn yet
	NextID     int          `json:"next_id"`
	Tokens     int64        `json:"tokens"`
	Generation int          `json:"generation"` // completed steps
	Phase      string       `json:"phase"`      // of the open round, or of the next one
	Round      *round       `json:"round,omitempty"`
	Of         []int        `json:"of,omitempty"`    // rung of each candidate in Round
	Times      [][]int64    `json:"times,omitempty"` // see [Pace]
}

// Phases of a step.
const (
	phaseStart   = "start"   // the picks of the table and of other methods are compared
	phaseSlope   = "slope"   // parents get their slopes
	phaseCompare = "compare" // parents are compared with the candidates that their slopes suggest
)

// guidedRung is the search at one target.
type guidedRung struct {
	Target    Target      `json:"target"`
	Limit     int64       `json:"limit,omitempty"` // of the sum of a candidate's times; 0: none
	Parent    Candidate   `json:"parent,omitempty"`
	Best      float64     `json:"best"`   // KL of the parent when it was last scored
	Scored    bool        `json:"scored"` // false until the parent has a score
	Slope     [][]float32 `json:"slope,omitempty"`
	Weight    float64     `json:"weight,omitempty"`    // windows that Slope is the mean of
	Size      float64     `json:"size"`                // units that the middle proposal changes
	Compare   float64     `json:"compare"`             // windows of a comparison
	Losses    int         `json:"losses,omitempty"`    // comparisons in a row that the parent has won
	Proposals []Candidate `json:"proposals,omitempty"` // to be compared next
	Factors   []float64   `json:"factors,omitempty"`   // curvature of each, relative to the table's
	Corrected Candidate   `json:"corrected,omitempty"` // the last pick of the corrected table
	Path      Candidate   `json:"path,omitempty"`      // the larger candidate from which the target is approached next
	Stage     int         `json:"stage,omitempty"`     // of the approach that Path belongs to, from 1 on
	Measured  *correction `json:"measured,omitempty"`  // by the slopes at this target
}

// Parameters of the steps, in windows and units, found with SmolLM2-135M on one book.
//
// A comparison on few windows is noisy, but more windows do not pay: on a synthetic space with such
// noise, comparing until the difference was clear ended at 1.017 to 1.019 times the optimum, and
// this at 1.015 for as many tokens. Below smallKL, steps found nothing among GPTQ's levels, where
// the sum of the table's costs is nearly true. Among ggml's types refined by coordinate descent
// they lowered a KL of 0.065 by 7 % and one of 0.12 by a third, so that searches go on down to
// tinyKL, with less patience.
const (
	compareWindows = 4   // for a comparison at first
	compareMost    = 8   // for a comparison after some that the parent won
	priorWindows   = 2   // that the table's own slope counts as
	memoryWindows  = 32  // that earlier slopes count as at most
	memoryDecay    = 0.8 // of that count in a step
	firstSize      = 16
	maxLosses      = 6    // comparisons in a row without a better candidate that end the search
	smallKL        = 0.1  // KL below which half as many end it
	tinyKL         = 0.01 // KL by the table below which steps have found next to nothing
)

// active reports whether steps may still find something better for a rung. The measured KL includes
// how far the model itself is from another teacher, which no step changes; the table's does not.
func (g *guided) active(rung int) bool {
	r := &g.Rungs[rung]
	if r.Scored && g.table.Alone {
		return false
	}
	if !r.Scored || r.Best >= smallKL {
		return r.Losses < maxLosses
	}
	return r.Losses < maxLosses/2 && g.table.estimate(r.Parent) >= tinyKL
}

// proposalSizes are the sizes of a step's proposals, relative to the rung's size.
var proposalSizes = []float64{0.4, 1, 2.5}

// frontTargets is the number of targets of a search for the whole front.
const frontTargets = 12

func newGuided(job Job) (*guided, error) {
	if job.Table == nil {
		return nil, fmt.Errorf("search: method %s needs a table of costs", methodGuided)
	}
	if err := job.Table.Validate(job.Space); err != nil {
		return nil, err
	}
	g := &guided{space: job.Space, table: job.Table, guidedState: guidedState{
		Method: methodGuided, Space: job.Space.Digest(), Table: job.Table.Digest(), SeqLen: job.SeqLen, Windows: job.Windows,
		RNG: newGenerator(job.Seed, 5), Phase: phaseStart,
	}}
	targets, asked := []Target{job.Target}, 1
	if job.Target == (Target{}) {
		targets, asked = append(job.Space.spread(frontTargets), job.Sizes...), len(job.Sizes)
	}
	for _, t := range targets {
		g.Rungs = append(g.Rungs, guidedRung{Target: t, Size: firstSize, Compare: compareWindows})
	}
	if err := g.prepare(); err != nil {
		return nil, err
	}
	costs := g.table.Costs()
	if job.Pace != nil {
		return g, g.pace(*job.Pace, costs, asked)
	}
	for i := range g.Rungs {
		goals, err := g.space.goalsOf(g.Rungs[i].Target)
		if err != nil {
			return nil, err
		}
		g.Rungs[i].Parent, g.goals[i] = g.space.cheapestOf(goals, costs)
	}
	return g, nil
}

// prepare sets what follows from the space, the table and the targets.
func (g *guided) prepare() error {
	g.slopes = slopesOf(g.space, g.table)
	g.goals = make([]goal, len(g.Rungs))
	for i, r := range g.Rungs {
		var err error
		if g.goals[i], err = g.space.goalFrom(r.Target, r.Parent); err != nil {
			return err
		}
	}
	return nil
}

// Ask implements [Optimizer].
func (g *guided) Ask(budget int64) []Trial {
	if g.Round == nil && !g.open(budget) {
		return nil
	}
	return g.Round.open()
}

// open opens the next round. It returns false if the budget does not suffice or nothing is left to
// do.
func (g *guided) open(budget int64) bool {
	var cands []Candidate
	windows, slope := compareWindows, false
	g.Of = nil
	add := func(rung int, list ...Candidate) {
		for _, c := range list {
			cands, g.Of = append(cands, c), append(g.Of, rung)
		}
	}
	left := budget - g.Tokens
	switch g.Phase {
	case phaseStart:
		for i := range g.Rungs {
			add(i, g.starts(i)...)
		}
		if int64(windows*len(cands)*g.SeqLen) > left {
			return false
		}
	case phaseSlope:
		most, need := 0.0, 0
		slope = g.slopes.gradient()
		price := 1
		if slope {
			price = slopeCost
		}
		for i, r := range g.Rungs {
			if !g.active(i) || !g.turn(i) {
				continue
			}
			var list []Candidate
			list, windows = g.aroundParent(r)
			add(i, list...)
			if r.Path != nil {
				need += len(list)*windows + 2*int(r.Compare)
				continue
			}
			most = max(most, r.Compare)
			need += price*len(list)*windows +
				int(most)*(2+len(proposalSizes)+g.slopes.variations()) // with the parent and the pick of the corrected table
		}
		if len(g.Rungs) > 1 {
			need += 2 * len(g.Rungs) * int(most) // the others compare what the slopes suggest to them
		}
		if len(cands) == 0 || int64(need)*int64(g.SeqLen) > left {
			return false
		}
	case phaseCompare:
		most := 0.0
		for i, r := range g.Rungs {
			if len(r.Proposals) > 0 {
				add(i, r.Parent)
				add(i, r.Proposals...)
				most = max(most, r.Compare)
			}
		}
		windows = int(most)
	}
	g.Round = newRound(g.NextID, g.take(windows), cands)
	g.Round.Slope = slope
	g.NextID += len(cands)
	return true
}

// aroundParent returns the candidates, the first of them the parent or the path so far, and the number
// of windows that a rung's slope is read from.
func (g *guided) aroundParent(r guidedRung) ([]Candidate, int) {
	at := r.Parent
	if r.Path != nil {
		at = r.Path
	}
	beside, windows := g.slopes.ask(at)
	return append([]Candidate{at}, beside...), windows
}

// turns is the number of steps in which each of several targets has its turn once.
const turns = 3

// turn reports whether a rung takes part in this step. If none of those whose turn it is can take
// steps, all others do.
func (g *guided) turn(rung int) bool {
	mine := func(i int) bool { return i%turns == g.Generation%turns }
	if len(g.Rungs) <= turns || mine(rung) {
		return true
	}
	for i := range g.Rungs {
		if mine(i) && g.active(i) {
			return false
		}
	}
	return true
}

// starts returns the candidates that a rung begins with: the pick of the table and, to be no worse
// than these, the uniform candidate and, if there is only one target, the picks of other estimates.
// Where the levels of all these would have to be built first, or where they may be too slow, the pick
// is alone.
func (g *guided) starts(rung int) []Candidate {
	goal := g.goals[rung]
	if g.table.Sampled || g.Times != nil {
		return []Candidate{g.Rungs[rung].Parent}
	}
	all := []Candidate{g.Rungs[rung].Parent, g.space.even(goal)}
	if len(g.Rungs) == 1 && !g.space.SubBlocks() {
		all = append(all, g.space.cheapest(goal, g.table.Squares, knapsackStates), g.space.cheapest(goal, g.table.Errors, knapsackStates))
	}
	if goals, err := g.space.goalsOf(g.Rungs[rung].Target); err == nil && len(goals) > 1 {
		for _, other := range goals {
			all = append(all, g.space.cheapest(other, g.table.Costs(), knapsackStates))
		}
	}
	if g.space.joint() {
		for _, factor := range dropFactors {
			all = append(all, g.space.cheapest(goal, g.space.scaleDrops(g.table.Costs(), factor), knapsackStates))
		}
	}
	var out []Candidate
	for _, c := range all {
		if !slices.ContainsFunc(out, c.Equal) {
			out = append(out, c)
		}
	}
	return out
}

// take returns the next n windows in random order, so that all windows have their turn before one
// comes again.
func (g *guided) take(n int) []int {
	var out []int
	for n = min(n, g.Windows); len(out) < n; {
		if len(g.Unused) == 0 {
			g.Unused = g.RNG.Perm(g.Windows)
		}
		w := g.Unused[0]
		g.Unused = g.Unused[1:]
		if !slices.Contains(out, w) {
			out = append(out, w)
		}
	}
	slices.Sort(out)
	return out
}

// Tell implements [Optimizer].
func (g *guided) Tell(results []Result) error {
	if g.Round != nil && g.Round.Slope {
		for _, r := range results {
			if r.ok() && !g.shaped(r.Slope, g.slopes.given) {
				return fmt.Errorf("search: told a slope for trial %d that does not fit the space", r.ID)
			}
		}
	}
	complete, err := g.Round.tell(results)
	if err != nil || !complete {
		return err
	}
	round := g.Round
	g.Round = nil
	g.Tokens += round.tokens(g.SeqLen)
	for i := range g.Rungs {
		cands, scores := g.trialsOf(round, i)
		if len(cands) == 0 {
			continue
		}
		switch g.Phase {
		case phaseStart:
			g.begin(i, cands, scores)
		case phaseSlope:
			if g.Rungs[i].Path != nil {
				g.approach(i, scores)
			} else {
				g.propose(i, scores, float64(len(round.Windows)))
			}
		case phaseCompare:
			g.choose(i, cands, scores)
		}
	}
	g.Of = nil
	switch g.Phase {
	case phaseSlope:
		g.correct()
		if slices.ContainsFunc(g.Rungs, func(r guidedRung) bool { return len(r.Proposals) > 0 }) {
			g.Phase = phaseCompare
		}
	case phaseCompare:
		g.Generation++
		g.Phase = phaseSlope
	default:
		g.Phase = phaseSlope
	}
	return nil
}

// trialsOf returns the candidates of a round that are for a rung, and their results so far.
func (g *guided) trialsOf(round *round, rung int) (cands []Candidate, scores []*Result) {
	for k, of := range g.Of {
		if of == rung {
			cands, scores = append(cands, round.Candidates[k]), append(scores, round.Results[k])
		}
	}
	return cands, scores
}

// shaped reports whether a slope has finite numbers for each unit, as many as numbers says for its
// levels.
func (g *guided) shaped(slope [][]float32, numbers func(levels int) int) bool {
	if len(slope) != len(g.space.Units) {
		return false
	}
	for u, row := range slope {
		if len(row) != numbers(len(g.space.Units[u].Levels)) {
			return false
		}
		for _, x := range row {
			if math.IsNaN(float64(x)) || math.IsInf(float64(x), 0) {
				return false
			}
		}
	}
	return true
}

// best returns the index of the lowest KL divergence, the first of several; 0 if all failed.
func best(scores []*Result) int {
	at := 0
	for i, r := range scores {
		if !r.Failed && (scores[at].Failed || r.KL < scores[at].KL) {
			at = i
		}
	}
	return at
}

// clearly is the factor by which another candidate must be below the table's pick to take its
// place: on few windows, a difference of 5 % can be noise.
const clearly = 0.9

// begin makes the table's pick the parent, or another of the first candidates that is clearly
// better.
func (g *guided) begin(rung int, cands []Candidate, scores []*Result) {
	r, at := &g.Rungs[rung], best(scores)
	if !scores[0].Failed && scores[at].KL > float64(clearly*scores[0].KL) {
		at = 0
	}
	if !scores[at].Failed {
		r.Parent, r.Best, r.Scored = cands[at], scores[at].KL, true
	}
	if goal, err := g.space.goalFrom(r.Target, r.Parent); err == nil {
		g.goals[rung] = goal
	}
	if len(g.Rungs) == 1 && !g.slopes.gradient() {
		r.Stage = 1
		r.Path = g.space.cheapest(g.space.partOf(g.goals[rung], 1.0/approachStages), g.table.Costs(), knapsackStates)
	}
}

// approachStages is the number of stages in which a search without gradients comes to its target.
const approachStages = 3

// approach takes the next stage on the way to the target, given the scores of single switches at the
// path so far. What sub-blocks cost depends much on which others are missing, more than any table of
// single ones can say. The last stage gives a candidate to compare the parent with.
func (g *guided) approach(rung int, scores []*Result) {
	r := &g.Rungs[rung]
	if scores[0].Failed {
		r.Path, r.Stage = nil, 0
		return
	}
	slope := g.slopes.read(r.Path, scores)
	r.Stage++
	next := g.space.cheapest(g.space.partOf(g.goals[rung], float64(r.Stage)/approachStages),
		g.table.each(func(u, i int) float64 { return float64(slope[u][i]) }), knapsackStates)
	if r.Stage < approachStages {
		r.Path = next
		return
	}
	r.Path, r.Stage = nil, 0
	r.Proposals, r.Factors, r.Corrected = nil, nil, nil
	if !next.Equal(r.Parent) {
		r.Proposals, r.Factors, r.Corrected = []Candidate{next}, []float64{0}, next // no slope is known there
	}
}

// propose takes the slope at the parent and finds the candidates to compare the parent with.
func (g *guided) propose(rung int, scores []*Result, fresh float64) {
	r := &g.Rungs[rung]
	r.Proposals, r.Factors = nil, nil
	if scores[0].Failed {
		r.Losses++
		return
	}
	r.Best, r.Scored = scores[0].KL, true
	measured := g.slopes.read(r.Parent, scores)
	if r.Slope == nil {
		r.Slope, r.Weight = g.prior(r.Parent, measured), priorWindows
	}
	old, total := r.Weight, r.Weight+fresh
	slope := g.table.each(func(u, i int) float64 {
		return (float64(old*float64(r.Slope[u][i])) + float64(fresh*float64(measured[u][i]))) / total
	})
	r.Slope, r.Weight = rounded(slope), min(total, memoryWindows)
	if g.slopes.gradient() {
		r.Measured = r.Measured.add(g.space, g.table, r.Parent, measured)
	}
	curve := g.slopes.curvature(r.Parent, slope)
	add := func(slope [][]float64, size float64) {
		c, factor := g.step(rung, slope, curve, max(1, int(float64(r.Size*size)+0.5)))
		if c != nil && !slices.ContainsFunc(r.Proposals, c.Equal) {
			r.Proposals, r.Factors = append(r.Proposals, c), append(r.Factors, factor)
		}
	}
	for _, size := range proposalSizes {
		add(slope, size)
	}
	for range g.slopes.variations() {
		add(g.table.each(func(u, i int) float64 {
			return slope[u][i] + float64(curve[u][i]*(2*g.RNG.Float64()-1))
		}), proposalSizes[0])
	}
	if len(r.Proposals) == 0 {
		r.Losses = maxLosses // no other candidate has the size, or none is better by the slopes
	}
}

// prior returns the table's own slope at the parent, scaled to match a measured one.
func (g *guided) prior(parent Candidate, measured [][]float32) [][]float32 {
	own, curve := g.slopes.predict(parent), g.table.curvature(parent)
	var xy, xx float64
	for u := range own {
		if g.space.differentiable(parent, u) {
			regress(&xy, &xx, own[u], curve[u], measured[u], parent[u])
		}
	}
	scale := 0.0
	if xx > 0 {
		scale = max(0, xy/xx)
	}
	return rounded(g.table.each(func(u, i int) float64 { return float64(scale * own[u][i]) }))
}

// rounded converts to float32, which a state holds exactly.
func rounded(rows [][]float64) [][]float32 {
	out := make([][]float32, len(rows))
	for u, row := range rows {
		for _, x := range row {
			out[u] = append(out[u], float32(x))
		}
	}
	return out
}

// stepStates is the number of sizes that the knapsacks distinguish that look for the right
// curvature.
const stepStates = 1 << 12

// step returns the cheapest candidate by slope and curvature, with the curvature scaled such that
// about n units change, and that scale. It returns nil if no unit changes at any scale.
func (g *guided) step(rung int, slope, curve [][]float64, n int) (Candidate, float64) {
	parent := g.Rungs[rung].Parent
	pick := func(factor float64, states int64) (Candidate, int) {
		costs := g.table.each(func(u, i int) float64 { return slope[u][i] + float64(factor*curve[u][i]) })
		c := g.cheapest(rung, g.space.keepDrops(costs, parent), states)
		return c, c.Distance(parent)
	}
	low, high, factor, off := 1e-3, 1e3, 0.0, math.MaxInt
	for range 10 {
		mid := math.Sqrt(low * high)
		_, changed := pick(mid, stepStates)
		if d := max(changed-n, n-changed); changed > 0 && d < off {
			off, factor = d, mid
		}
		if changed > n {
			low = mid
		} else {
			high = mid
		}
	}
	if factor == 0 {
		return nil, 0
	}
	c, changed := pick(factor, knapsackStates)
	if changed == 0 {
		return nil, 0
	}
	return c, factor
}

// choose makes the best of the compared candidates the parent and adapts the size of the next step.
func (g *guided) choose(rung int, cands []Candidate, scores []*Result) {
	r, at := &g.Rungs[rung], best(scores)
	if !scores[at].Failed {
		r.Best = scores[at].KL
	}
	stepped := slices.ContainsFunc(cands[1:], func(c Candidate) bool { return !c.Equal(r.Corrected) })
	switch {
	case at == 0 || scores[at].Failed:
		if stepped {
			r.Size = max(g.slopes.least(), r.Size/2)
			r.Compare = min(compareMost, float64(1.3*r.Compare))
			r.Losses++
		}
	case cands[at].Equal(r.Corrected): // too far away for the slope at the old parent
		r.Parent, r.Slope, r.Losses = cands[at], nil, 0
	default:
		g.move(r, cands[at], r.Factors[at-1])
		r.Size = max(g.slopes.least(), math.Sqrt(float64(r.Size*float64(cands[at].Distance(r.Parent)))))
		r.Parent, r.Losses = cands[at], 0
	}
	r.Proposals, r.Factors = nil, nil
}

// move adapts the slope of a rung to a new parent.
func (g *guided) move(r *guidedRung, next Candidate, factor float64) {
	slope := g.table.each(func(u, i int) float64 { return float64(r.Slope[u][i]) })
	r.Slope = rounded(g.slopes.move(slope, r.Parent, next, factor))
	r.Weight = float64(memoryDecay * r.Weight)
}

// Progress implements [Optimizer].
func (g *guided) Progress() Progress {
	p := Progress{Generation: g.Generation, Tokens: g.Tokens, Stage: g.Phase, Ended: endedNoGain}
	if g.table.Alone {
		p.Ended = endedNoSlopes
	}
	for i, r := range g.Rungs {
		if g.active(i) {
			p.Ended = ""
		}
		p.Incumbents = append(p.Incumbents, r.Parent.Clone())
		p.Best = r.Best
	}
	return p
}

// State implements [Optimizer].
func (g *guided) State() ([]byte, error) { return json.Marshal(g.guidedState) }

// restoreGuided reads and validates an untrusted state.
func restoreGuided(space *Space, table *Table, state []byte) (Optimizer, error) {
	g := &guided{space: space, table: table}
	if err := json.Unmarshal(state, &g.guidedState); err != nil {
		return nil, fmt.Errorf("search: reading a state: %w", err)
	}
	if err := checkState(space, g.Space, g.RNG, g.SeqLen, g.Windows, g.NextID, g.Tokens); err != nil {
		return nil, err
	}
	if table == nil {
		return nil, fmt.Errorf("search: a state of method %s needs its table of costs", methodGuided)
	}
	if err := table.Validate(space); err != nil {
		return nil, err
	}
	switch {
	case g.Table != table.Digest():
		return nil, fmt.Errorf("search: the state belongs to a table %.16q, this is %s", g.Table, table.Digest())
	case len(g.Rungs) == 0:
		return nil, fmt.Errorf("search: state has numbers out of range")
	case !slices.Contains([]string{phaseStart, phaseSlope, phaseCompare}, g.Phase):
		return nil, fmt.Errorf("search: state is in phase %q", g.Phase)
	}
	if g.Times != nil || slices.ContainsFunc(g.Rungs, func(r guidedRung) bool { return r.Limit != 0 }) {
		if err := validateTimes(space, g.Times); err != nil {
			return nil, err
		}
	}
	if len(g.Unused) > 0 {
		sorted := slices.Sorted(slices.Values(g.Unused))
		if err := checkWindows(sorted, g.Windows); err != nil {
			return nil, err
		}
	}
	if err := g.Round.check(space, g.Windows); err != nil {
		return nil, err
	}
	if g.Round != nil && (len(g.Of) != len(g.Round.Candidates) || slices.Min(g.Of) < 0 || slices.Max(g.Of) >= len(g.Rungs)) {
		return nil, fmt.Errorf("search: state does not say which target each candidate is for")
	}
	for _, r := range g.Rungs {
		if err := g.checkRung(r); err != nil {
			return nil, err
		}
	}
	if err := g.prepare(); err != nil {
		return nil, err
	}
	return g, g.checkRound()
}

// checkRound returns an error unless the open round has what its phase needs of each rung.
func (g *guided) checkRound() error {
	if g.Round == nil {
		return nil
	}
	bad := fmt.Errorf("search: state has a stage that does not fit its phase %q", g.Phase)
	if g.Round.Slope != (g.Phase == phaseSlope && g.slopes.gradient()) {
		return bad
	}
	for i, r := range g.Rungs {
		got, scores := g.trialsOf(g.Round, i)
		for _, res := range scores {
			if g.Round.Slope && res != nil && res.ok() && !g.shaped(res.Slope, g.slopes.given) {
				return bad
			}
		}
		var want []Candidate
		switch g.Phase {
		case phaseSlope:
			want, _ = g.aroundParent(r)
		case phaseCompare:
			want = append([]Candidate{r.Parent}, r.Proposals...)
		default:
			continue
		}
		if len(got) > 0 && !slices.EqualFunc(got, want, Candidate.Equal) {
			return bad
		}
	}
	return nil
}

func (g *guided) checkRung(r guidedRung) error {
	m := r.Measured
	if len(r.Factors) != len(r.Proposals) || r.Slope != nil && !g.shaped(r.Slope, func(levels int) int { return levels }) || m != nil && (len(m.XX) != len(g.space.Units) || len(m.XY) != len(m.XX)) {
		return fmt.Errorf("search: state of target %s is incomplete", r.Target)
	}
	if !(r.Size >= 1 && r.Size <= maxUnits && r.Compare >= 1 && r.Compare <= maxText && r.Weight >= 0) {
		return fmt.Errorf("search: state of target %s has numbers out of range", r.Target)
	}
	all := append([]Candidate{r.Parent}, r.Proposals...)
	for _, c := range []Candidate{r.Corrected, r.Path} {
		if c != nil {
			all = append(all, c)
		}
	}
	if err := g.space.checkAll(all); err != nil {
		return err
	}
	if r.Slope == nil && slices.ContainsFunc(r.Proposals, func(c Candidate) bool { return !c.Equal(r.Corrected) }) {
		return fmt.Errorf("search: state of target %s has no slope to its proposals", r.Target)
	}
	return nil
}
