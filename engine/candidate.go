package engine

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/model"
)

// plan holds the weights of a candidate in forward order.
type plan struct {
	embedding choice
	root      [sha256.Size]byte // identifies the embeddings
	steps     []step            // one for each branch of the model
	head      choice
}

// step is a branch of a plan.
type step struct {
	dropped bool
	choices []choice    // weights of its modules
	width   model.Width // width of the layer
	cache   cache
	// path identifies this branch and all before it. Plans with equal paths at a step are equal
	// up to that step.
	path [sha256.Size]byte
}

// cache rounds what a runtime stores of each position.
type cache struct{ keys, values model.Rounding } // of heads; nil: not rounded

// queryRounding is a rounding of keys that the queries for them need too.
type queryRounding interface{ RoundQueries(x []float32) }

// plan returns the plan of a candidate. It fails if the model lacks a unit, or if weights have a
// shape that does not belong to a narrower sub-block: see Config.Narrowed.
func (m *Model) plan(c model.Variant) (plan, error) {
	shape, err := m.config.Narrowed(c)
	if err != nil {
		return plan{}, err
	}
	taken := make(map[string]bool, len(c)) // several branches may read one unit
	take := func(unit string) (model.Replacement, bool) {
		l, ok := c[unit]
		if ok {
			taken[unit] = true
		}
		return l, ok
	}
	p := plan{embedding: m.embedding, head: m.head, steps: make([]step, 0, len(m.branches))}
	if l, ok := take(m.embedding.name); ok {
		if err := replaceWeights(&p.embedding, l); err != nil {
			return plan{}, err
		}
		if m.config.TieEmbeddings {
			p.head.key, p.head.weights, p.head.inputs = headKey+" "+l.Key(), l.Weights, l.Inputs
		} else if l.Inputs != nil {
			return plan{}, fmt.Errorf("engine: level %s of %s quantizes activations, but its rows are only looked up", l.Name, p.embedding.name)
		}
	}
	if !m.config.TieEmbeddings {
		if l, ok := take(m.head.name); ok {
			if err := replaceWeights(&p.head, l); err != nil {
				return plan{}, err
			}
		}
	}
	about := p.embedding.key
	var stored [2]model.Replacement
	for i, unit := range []string{model.CacheKeys, model.CacheValues} {
		if l, ok := take(unit); ok {
			stored[i] = l
			about += "\n" + unit + " " + l.Key()
		}
	}
	p.root = sha256.Sum256([]byte(about))
	path := p.root
	for _, br := range m.branches {
		s := step{width: shape.Width(br.block), cache: cache{stored[0].Rounds(br.block), stored[1].Rounds(br.block)}}
		if l, ok := take(br.name); ok {
			if l.Weights != nil {
				return plan{}, fmt.Errorf("engine: level %s of %s has weights; a sub-block can only be dropped", l.Name, br.name)
			}
			s.dropped = true
		}
		about := []string{string(path[:]), br.name}
		for _, module := range br.modules {
			ch := choice{key: module.name, name: module.name, weights: module.dense, bias: module.bias, stack: module.stack}
			if l, ok := take(module.name); ok {
				if module.name == model.PerLayerEmbedding { // Narrowed checks only the modules of branches.
					if err := replaceWeights(&ch, l); err != nil {
						return plan{}, err
					}
				}
				ch.key, ch.weights, ch.inputs = module.name+" "+l.Key(), l.Weights, l.Inputs
				if l.Bias != nil {
					ch.bias = l.Bias
				}
			}
			s.choices = append(s.choices, ch)
			about = append(about, ch.key)
		}
		if s.dropped = s.dropped || m.isZero(br, s.choices); s.dropped { // the weights of its modules do not matter
			about = append(about[:2], "dropped")
		}
		path = sha256.Sum256([]byte(strings.Join(about, "\n")))
		s.path = path
		p.steps = append(p.steps, s)
	}
	for _, module := range m.idle {
		take(module.Name)
	}
	if len(taken) < len(c) {
		return plan{}, m.unknownUnit(c)
	}
	return p, nil
}

// replaceWeights replaces the weights of the embeddings or the head by a level.
func replaceWeights(c *choice, l model.Replacement) error {
	if l.Weights == nil {
		return fmt.Errorf("engine: %s cannot be dropped", c.name)
	}
	rows, cols := c.weights.Shape()
	if err := fits(c.name, rows, cols, l); err != nil {
		return err
	}
	c.key, c.weights, c.inputs = c.name+" "+l.Key(), l.Weights, l.Inputs
	return nil
}

// fits returns an error unless a level's weights have the shape of the unit.
func fits(name string, wantRows, wantCols int, level model.Replacement) error {
	if level.Weights == nil {
		return nil
	}
	if rows, cols := level.Weights.Shape(); rows != wantRows || cols != wantCols {
		return fmt.Errorf("engine: %s is %dx%d; the weights for it are %dx%d", name, wantRows, wantCols, rows, cols)
	}
	return nil
}

// unknownUnit returns the error for the first unit of a candidate that the model lacks.
func (m *Model) unknownUnit(c model.Variant) error {
	var unknown []string
	for unit := range c {
		if !m.units[unit] {
			unknown = append(unknown, unit)
		}
	}
	return fmt.Errorf("engine: the model has no linear module or sub-block %q", slices.Min(unknown))
}
