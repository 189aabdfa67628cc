package search

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"slices"

	"github.com/MaxHalford/eaopt"
)

// nsga2 searches the whole front of size and KL divergence by NSGA-II: Deb, Pratap, Agarwal and
// Meyarivan, A Fast and Elitist Multiobjective Genetic Algorithm, IEEE Transactions on Evolutionary
// Computation, 2002. Genes are categories, not numbers: a crossover takes each unit's level from
// one of two parents, and a mutation gives a unit any other level. It needs no gradients; if there
// is a table of costs, its picks at sizes spread over the space are among the first population.
//
// All candidates are scored on the same windows, so that parents keep their scores.
type nsga2 struct {
	space *Space
	ended string // see [Progress]
	nsga2State
}

// nsga2State is the content of [Optimizer.State].
type nsga2State struct {
	Method      string       `json:"method"`
	Space       string       `json:"space"` // digest
	SeqLen      int          `json:"seq_len"`
	Windows     int          `json:"windows"`
	Minibatch   []int        `json:"minibatch"`             // windows that every trial is scored on
	Size        int          `json:"size"`                  // of the population
	Generations int          `json:"generations,omitempty"` // after the first population, at most; 0: no limit
	Population  []individual `json:"population,omitempty"`
	RNG         *generator   `json:"rng"`
	NextID      int          `json:"next_id"`
	Tokens      int64        `json:"tokens"`
	Generation  int          `json:"generation"`
	First       []Candidate  `json:"first,omitempty"` // the first population, until it is asked for
	Picks       []Candidate  `json:"picks,omitempty"` // the table's, until there is a population
	Round       *round       `json:"round,omitempty"`
	// For method linas:
	Scored    []individual `json:"scored,omitempty"`    // all candidates so far
	Estimates []float64    `json:"estimates,omitempty"` // for the candidates of Round
	Agreement string       `json:"agreement,omitempty"` // of the last estimates with the scores, for display
}

// individual is a scored candidate.
type individual struct {
	Candidate Candidate `json:"candidate"`
	Loss      float64   `json:"kl"` // see [Result.Loss]
}

const (
	nsga2Generations = 20      // that the population and its windows are sized for
	nsga2Most        = 64      // candidates of a population
	nsga2Limit       = 1 << 12 // of a population that a job asks for
	nsga2Least       = 8
	nsga2Crossover   = 0.9 // probability, as published
)

func newNSGA2(method string, job Job) (*nsga2, error) {
	if job.Target != (Target{}) {
		return nil, fmt.Errorf("search: method %s searches the whole front and takes no target", method)
	}
	evaluations := job.Budget / int64(job.SeqLen)
	n := &nsga2{space: job.Space, nsga2State: nsga2State{
		Method: method, Space: job.Space.Digest(), SeqLen: job.SeqLen, Windows: job.Windows, RNG: newGenerator(job.Seed, 7),
		Size: int(min(max(evaluations/nsga2Generations, nsga2Least), nsga2Most)) / 2 * 2,
	}}
	if n.Generations = job.Settings.Generations; job.Fixed {
		n.Size, n.Windows = FixedOffspring, 1
	}
	if size := job.Settings.Population; size != 0 {
		if n.Size = size; size < 4 || size > nsga2Limit || size%2 != 0 {
			return nil, fmt.Errorf("search: a population of %d, want an even number from 4 to %d", size, nsga2Limit)
		}
	}
	windows := evaluations / nsga2Generations / int64(n.Size)
	n.Minibatch = n.RNG.minibatch(int(min(max(windows, 1), 16)), n.Windows)
	add := func(c Candidate) {
		if !slices.ContainsFunc(n.First, c.Equal) {
			n.First = append(n.First, c)
		}
	}
	moves, each := newMover(job.Space, 1, !job.Space.drops()), 2 // candidates of a size
	if job.Table != nil {
		each++
	}
	for _, t := range job.Space.spread(n.Size / each) {
		g, err := job.Space.goal(t)
		if err != nil {
			return nil, err
		}
		if job.Table != nil {
			n.Picks = append(n.Picks, job.Space.cheapest(g, job.Table.Costs(), knapsackStates))
			add(n.Picks[len(n.Picks)-1])
		}
		add(job.Space.even(g))
		add(job.Space.random(g, moves, n.RNG))
	}
	return n, nil
}

// Ask implements [Optimizer].
func (n *nsga2) Ask(budget int64) []Trial {
	if n.Round == nil {
		if n.Generations > 0 && n.Generation > n.Generations {
			n.ended = fmt.Sprintf("all %d generations are done", n.Generations)
			return nil
		}
		next, before := n.First, *n.RNG.pcg
		switch {
		case next != nil:
		case n.Method == methodLINAS:
			next, n.Estimates = n.predicted()
		default:
			next = n.offspring()
		}
		if len(next) == 0 {
			n.ended = endedNothing
			return nil
		}
		if n.cost(next) > budget-n.Tokens {
			*n.RNG.pcg = before // so that a larger budget gives the same children
			return nil
		}
		n.Round, n.First = newRound(n.NextID, n.Minibatch, next), nil
		n.NextID += len(next)
	}
	return n.Round.open()
}

// cost returns the tokens that scoring candidates takes.
func (n *nsga2) cost(list []Candidate) int64 {
	return int64(len(list)) * int64(len(n.Minibatch)) * int64(n.SeqLen)
}

// offspring returns up to Size children that are not in the population.
func (n *nsga2) offspring() []Candidate {
	order := n.rank(n.Population)
	seen := map[string]bool{}
	for _, p := range n.Population {
		seen[p.Candidate.String()] = true
	}
	// In the order of rank and crowding, the lower index wins a tournament.
	contest := func() Candidate {
		return n.Population[order[min(n.RNG.Intn(len(order)), n.RNG.Intn(len(order)))]].Candidate.Clone()
	}
	var out []Candidate
	for tries := 20 * n.Size; len(out) < n.Size && tries > 0; tries -= 2 {
		a, b := contest(), contest()
		if n.RNG.Float64() < nsga2Crossover && len(a) > 2 {
			eaopt.CrossGNXInt(a, b, 2, n.RNG.Rand)
		}
		for _, c := range []Candidate{a, b} {
			n.mutate(c)
			n.space.normalize(c)
			if key := c.String(); !seen[key] && len(out) < n.Size {
				seen[key] = true
				out = append(out, c)
			}
		}
	}
	return out
}

// mutate gives each unit another level with a probability of one over their number.
func (n *nsga2) mutate(c Candidate) {
	for u := range c {
		if levels := len(n.space.Units[u].Levels); levels > 1 && n.RNG.Intn(len(c)) == 0 {
			c[u] = (c[u] + 1 + n.RNG.Intn(levels-1)) % levels
		}
	}
}

// Tell implements [Optimizer].
func (n *nsga2) Tell(results []Result) error {
	complete, err := n.Round.tell(results)
	if err != nil || !complete {
		return err
	}
	n.Tokens += n.Round.tokens(n.SeqLen)
	all := n.Population
	for i, r := range n.Round.Results {
		if !r.Failed {
			all = append(all, individual{n.Round.Candidates[i], r.Loss()})
		}
	}
	if n.Method == methodLINAS {
		n.Scored = append(n.Scored, all[len(n.Population):]...)
		n.judge(n.Round.Results)
	}
	if len(all) == 0 { // nothing of the first population has a score: the same again would not either
		all = append(all, individual{n.Round.Candidates[0], math.MaxFloat64})
	}
	n.Round, n.Picks = nil, nil
	n.survive(all)
	n.Generation++
	return nil
}

// survive makes the best individuals the population.
func (n *nsga2) survive(all []individual) {
	n.Population = nil
	for _, i := range n.rank(all)[:min(n.Size, len(all))] {
		n.Population = append(n.Population, all[i])
	}
}

// rank returns the indices of individuals by non-domination rank, and within a rank by crowding
// distance, the loneliest first.
func (n *nsga2) rank(all []individual) []int {
	points := make([][]float64, len(all))
	for i, x := range all {
		points[i] = []float64{float64(n.space.Bytes(x.Candidate)), x.Loss}
	}
	left := indices(len(all))
	var out []int
	for len(left) > 0 {
		var front, rest []int
		for _, i := range left {
			if slices.ContainsFunc(left, func(j int) bool { return dominates(points[j], points[i]) }) {
				rest = append(rest, i)
			} else {
				front = append(front, i)
			}
		}
		lonely := crowding(points, front)
		slices.SortStableFunc(front, func(i, j int) int { return cmp.Or(cmp.Compare(lonely[j], lonely[i]), cmp.Compare(i, j)) })
		out, left = append(out, front...), rest
	}
	return out
}

// crowding returns the crowding distance of each point of a front: the perimeter of the box between
// its neighbours, relative to the box around the whole front; infinite at the ends.
func crowding(points [][]float64, front []int) map[int]float64 {
	distance := make(map[int]float64, len(front))
	for k := range points[front[0]] {
		order := slices.Clone(front)
		slices.SortStableFunc(order, func(i, j int) int { return cmp.Compare(points[i][k], points[j][k]) })
		last := len(order) - 1
		span := points[order[last]][k] - points[order[0]][k]
		distance[order[0]], distance[order[last]] = math.Inf(1), math.Inf(1)
		for i := 1; i < last && span > 0; i++ {
			distance[order[i]] += (points[order[i+1]][k] - points[order[i-1]][k]) / span
		}
	}
	return distance
}

// Progress implements [Optimizer]. The answers are spread over the non-dominated part of the
// population; before there is one, they are the picks of the table.
func (n *nsga2) Progress() Progress {
	p := Progress{Generation: n.Generation, Tokens: n.Tokens, Stage: fmt.Sprintf("population of %d", n.Size) + n.Agreement, Ended: n.ended}
	for _, c := range n.Picks {
		p.Incumbents = append(p.Incumbents, c.Clone())
	}
	size := func(x individual) float64 { return float64(n.space.Bytes(x.Candidate)) }
	order := slices.Clone(n.Population)
	slices.SortStableFunc(order, func(x, y individual) int { return cmp.Or(cmp.Compare(size(x), size(y)), cmp.Compare(x.Loss, y.Loss)) })
	var front []individual
	var points [][]float64
	for _, x := range order { // from small to large: each must be better than all before it
		if len(front) == 0 || x.Loss < front[len(front)-1].Loss {
			front, points = append(front, x), append(points, []float64{size(x), x.Loss})
		}
	}
	picked := indices(len(front))
	if len(front) > frontTargets {
		picked = spread(points, frontTargets)
	}
	for k, i := range picked {
		p.Incumbents = append(p.Incumbents, front[i].Candidate.Clone())
		if k == 0 || front[i].Loss < p.Best {
			p.Best = front[i].Loss
		}
	}
	return p
}

// State implements [Optimizer].
func (n *nsga2) State() ([]byte, error) { return json.Marshal(n.nsga2State) }

// restoreNSGA2 reads and validates an untrusted state.
func restoreNSGA2(space *Space, state []byte) (Optimizer, error) {
	n := &nsga2{space: space}
	if err := json.Unmarshal(state, &n.nsga2State); err != nil {
		return nil, fmt.Errorf("search: reading a state: %w", err)
	}
	if err := checkState(space, n.Space, n.RNG, n.SeqLen, n.Windows, n.NextID, n.Tokens); err != nil {
		return nil, err
	}
	switch {
	case n.Size < 1 || n.Size > nsga2Limit:
		return nil, fmt.Errorf("search: state has numbers out of range")
	case len(n.Population) == 0 && len(n.First) == 0 && n.Round == nil:
		return nil, fmt.Errorf("search: state has no population")
	}
	if err := checkWindows(n.Minibatch, n.Windows); err != nil {
		return nil, err
	}
	if err := n.Round.check(space, n.Windows); err != nil {
		return nil, err
	}
	cands := slices.Concat(n.First, n.Picks)
	for _, x := range slices.Concat(n.Population, n.Scored) {
		cands = append(cands, x.Candidate)
	}
	return n, space.checkAll(cands)
}
