package price

import (
	"errors"
	"math"

	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/speed"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
)

// bestPair returns the index of the pair with the least sum of costs, its own and the costs of the
// weights that it leaves room for, and this sum; -1 if none leaves enough. On a device the pair and
// its weights must have the job's speed or, without one, are the fastest among equally good ones.
// reads is [speed.Cache.Numbers].
func bestPair(r *rundir.Run, all []pricedPair, memory int64, reads float64) (best int, least float64, err error) {
	best, least = -1, math.Inf(1)
	costs, times := make([]float64, len(all)), make([]int64, len(all))
	for i, p := range all {
		if costs[i], times[i], err = withPair(r, p, memory, reads); err != nil {
			return best, least, err
		}
		if costs[i] < least {
			best, least = i, costs[i]
		}
	}
	for i := range all {
		if best >= 0 && r.Job.Speed == 0 && costs[i] <= (1+search.TieShare)*least && times[i] < times[best] {
			best = i
		}
	}
	return best, least, nil
}

// withPair returns the cost of a pair with the best weights beside it, and on a device the
// nanoseconds of a token. The cost is infinite if no weights fit, or none that are fast enough.
func withPair(r *rundir.Run, p pricedPair, memory int64, reads float64) (cost float64, time int64, err error) {
	levels, target := r.Costs.Costs(), search.Target{Kind: search.TargetSize, Value: float64(memory - p.beside)}
	c, err := r.Space.CheapestAt(target, levels)
	if errors.Is(err, search.ErrUnreachable) || memory <= p.beside {
		return math.Inf(1), 0, nil
	}
	if err != nil {
		return 0, 0, err
	}
	if r.Job.OnDevice() {
		pace, fixed := paceWith(r, p, target.Value, reads)
		if c, err = r.Space.CheapestWithin(target, levels, pace); err != nil || pace.Limit > 0 && pace.Of(c) > pace.Limit {
			return math.Inf(1), 0, err
		}
		time = fixed + pace.Of(c)
	}
	cost = p.kl
	for u, l := range c {
		if r.Space.Active(c, u) {
			cost += levels[u][l]
		}
	}
	return cost, time, nil
}

// paceWith is [speed.Clock.Pace] for weights of so many bytes beside a pair.
func paceWith(r *rundir.Run, p pricedPair, bytes, reads float64) (search.Pace, int64) {
	clock := *r.Clock
	clock.Cache = speed.Cache{Keys: p.keys.String(), Values: p.values.String(), Numbers: reads, Bytes: p.beside}
	return clock.Pace(bytes, r.Job.Speed)
}

// mostSpeed returns the tokens a second of the fastest pair with the fastest weights, rounded down.
func mostSpeed(r *rundir.Run, all []pricedPair, memory int64, reads float64) (most float64) {
	for _, p := range all {
		target := search.Target{Kind: search.TargetSize, Value: float64(memory - p.beside)}
		pace, fixed := paceWith(r, p, target.Value, reads)
		if c, err := r.Space.Fastest(target, pace.Times); err == nil && memory > p.beside {
			most = max(most, math.Floor(1e10/float64(fixed+pace.Of(c)))/10)
		}
	}
	return most
}

// cacheReads returns how many numbers of a cache of so many tokens the heads of the next token are
// multiplied with. Each head of keys and values is read by all the heads that share it.
func cacheReads(c model.Config, h export.Holding, tokens int) (float64, error) {
	m, err := h.At(max(1, tokens), packed.F16, packed.F16)
	return float64(m.Cache) / 2 * float64(max(1, c.Heads)) / float64(max(1, c.KVHeads)), err
}
