// Package nas supports neural architecture search over a model's depth and width. It chooses which
// subnetworks to train together, so that a later search finds good ones at every size. It also
// chooses the channels and KV heads that a narrower subnetwork keeps: see [TopChannels], and the
// importance scores [OutputImportance], [Importance] and [HeadImportance].
//
//	net, err := nas.New(space, table, 0.5)
//	for _, c := range net.Sandwich(seed, step) {
//		// add the gradient of the subnetwork with the levels of c
//	}
//
// All subnetworks share the model's weights: a narrower MLP consists of the most important channels
// of a wider one. Package evalworker/training trains them, and package search finds the best ones.
package nas

import (
	"fmt"
	"math/rand/v2"

	"github.com/paretopress/paretopress/search"
)

// PerStep is the number of subnetworks that are trained on the same examples.
const PerStep = 4

// Supernet is a model with the subnetworks to train.
type Supernet struct {
	space    *search.Space
	costs    [][]float64
	smallest search.Candidate
}

// New returns a supernet. The table has the costs of the levels of the space, and smallest is the
// size of the smallest subnetwork to train, as a fraction of the weights in the units of the space,
// between 0 and 1.
func New(space *search.Space, table *search.Table, smallest float64) (*Supernet, error) {
	if !space.SubBlocks() {
		return nil, fmt.Errorf("nas: the units of a %s space are not sub-blocks", space.Kind)
	}
	if err := table.Validate(space); err != nil {
		return nil, err
	}
	if !(smallest > 0 && smallest < 1) {
		return nil, fmt.Errorf("nas: a smallest subnetwork of %v of the weights, want a fraction between 0 and 1", smallest)
	}
	s := &Supernet{space: space, costs: table.Costs()}
	var err error
	s.smallest, err = s.pick(smallest, s.costs)
	return s, err
}

// pick returns the subnetwork with the least sum of costs that has no more than a fraction of the
// weights, or the smallest one if none has.
func (s *Supernet) pick(fraction float64, costs [][]float64) (search.Candidate, error) {
	whole := float64(s.space.Bytes(s.Largest()) - s.space.FixedBytes)
	size := max(float64(s.space.FixedBytes)+float64(fraction*whole), float64(s.space.LeastBytes()))
	return s.space.CheapestAt(search.Target{Kind: search.TargetSize, Value: size}, costs)
}

// Largest returns the whole model.
func (s *Supernet) Largest() search.Candidate { return make(search.Candidate, len(s.space.Units)) }

// Smallest returns the smallest subnetwork.
func (s *Supernet) Smallest() search.Candidate { return s.smallest.Clone() }

// Space returns the space whose candidates the subnetworks are.
func (s *Supernet) Space() *search.Space { return s.space }

// Sandwich returns the subnetworks of a step: the largest, the smallest and random ones, by the
// sandwich rule (Yu and Huang, Universally Slimmable Networks, arXiv 1903.05134). The sizes of the
// random ones are uniform, and they are the best of their size by costs with random errors, since
// most others are of no use and will not be found by any search. They depend on the arguments
// alone, so that a training can resume anywhere.
func (s *Supernet) Sandwich(seed uint64, step int) ([PerStep]search.Candidate, error) {
	out := [PerStep]search.Candidate{s.Largest(), s.Smallest()}
	rng := rand.New(rand.NewPCG(seed, uint64(step)))
	low := float64(s.space.Bytes(s.smallest)-s.space.FixedBytes) / float64(s.space.Bytes(out[0])-s.space.FixedBytes)
	for i := 2; i < PerStep; i++ {
		costs := make([][]float64, len(s.costs))
		for u, row := range s.costs {
			for _, x := range row {
				costs[u] = append(costs[u], float64(x*(0.25+rng.Float64())/(0.25+rng.Float64())))
			}
		}
		c, err := s.pick(low+float64((1-low)*rng.Float64()), costs)
		if err != nil {
			return out, err
		}
		out[i] = c
	}
	return out, nil
}
