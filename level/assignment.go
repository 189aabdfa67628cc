package level

import (
	"errors"
	"fmt"
	"maps"

	"github.com/paretopress/paretopress/model"
)

// Assignment maps units of a model to their levels: linear modules
// ("model.layers.0.mlp.down_proj"), sub-blocks ("model.layers.4.self_attn", "model.layers.4.mlp"),
// the embeddings ("model.embed_tokens", which include a tied head) or an untied head ("lm_head").
// Units that are not listed are dense.
type Assignment map[string]Level

// ParseAssignment parses level names given by unit.
func ParseAssignment(names map[string]string) (Assignment, error) {
	a := Assignment{}
	for unit, name := range names {
		l, err := Parse(name)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", unit, err)
		}
		if !l.Dense() {
			a[unit] = l
		}
	}
	return a, nil
}

// Expand is like [Assignment.ExpandFor] for a model of the Llama family.
func (a Assignment) Expand() Assignment { return a.expand(model.Members) }

// ExpandFor replaces the width of an MLP and the groups of attention by levels of their modules:
// width-1024, or width-1024+q8_0 if the module also has a level. The result has no level for these
// sub-blocks themselves.
func (a Assignment) ExpandFor(c model.Config) Assignment {
	return a.expand(func(subBlock string) (names []string) {
		br, ok := c.Branch(subBlock)
		if !ok { // The evaluator reports it.
			return []string{subBlock}
		}
		for _, m := range br.Modules {
			names = append(names, m.Name)
		}
		return names
	})
}

func (a Assignment) expand(members func(subBlock string) []string) Assignment {
	out, own := a, false
	for unit, l := range a {
		if !model.IsSubBlock(unit) || !l.Narrower() {
			continue
		}
		if !own {
			out, own = maps.Clone(a), true
		}
		delete(out, unit)
		for _, module := range members(unit) {
			if joined := a[module]; joined != Drop {
				out[module] = joined.Narrow(l)
			}
		}
	}
	return out
}

// Bytes returns the size of a model with these levels, and the stored bits of its linear modules
// divided by the number of their weights. Modules of a dropped sub-block take no space.
func (a Assignment) Bytes(c model.Config) (size int64, bits float64, err error) {
	var weights, linear, others int64
	a = a.ExpandFor(c)
	for _, m := range c.Matrices() {
		l := a[m.Name]
		if a[m.Part] == Drop {
			l = Drop
		}
		bytes := l.Bytes(l.Shape(c, m))
		if !c.Inside(m) {
			others += bytes - DenseBytes*int64(m.Rows)*int64(m.Cols) // counted in FixedParameters
			continue
		}
		weights += int64(m.Rows) * int64(m.Cols)
		linear += bytes
	}
	if weights == 0 {
		return 0, 0, errors.New("the model has no linear modules")
	}
	return linear + others + DenseBytes*c.FixedParameters(), 8 * float64(linear) / float64(weights), nil
}
