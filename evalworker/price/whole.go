package price

import (
	"fmt"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/search"
)

// wholeLevels returns every level of every module, except the dense ones.
func wholeLevels(r *rundir.Run) map[string][]level.Level {
	levels := map[string][]level.Level{}
	for i, u := range r.Space.Units {
		for _, part := range u.Parts() {
			for _, l := range r.Levels[i] {
				if !l.Dense() {
					levels[part] = append(levels[part], l)
				}
			}
		}
	}
	return levels
}

// wholeTable returns the prices of levels that were built and measured in full.
func wholeTable(r *rundir.Run, b *bank.Bank, texts []Text) (*search.Table, error) {
	predictions, perWindow := predictionsOf(r, texts), evaluator.Segments(r.Prepared.SeqLen)
	t := &search.Table{}
	for _, u := range r.Space.Units {
		changes, errors, measured := make([][]float32, len(u.Levels)), make([]float64, len(u.Levels)), make([]float64, len(u.Levels)) // sums over the unit's modules
		segments := 0
		for _, text := range texts {
			for _, module := range u.Parts() {
				costs, err := b.Costs(text.Digest, module)
				if err != nil {
					return nil, err
				}
				for i, l := range u.Levels {
					c, ok := costs[l.Name]
					if !ok && l.Name != search.LevelDense {
						return nil, fault.Mark(fault.ErrDamaged, fmt.Errorf("evalworker: %s has no cost of level %s of %s", b.Dir(), l.Name, module))
					}
					errors[i] += c.Error
					measured[i] += c.KL / float64(len(texts))
					changes[i] = addAt(changes[i], segments, c.Segments)
				}
			}
			segments += text.Len() * perWindow
		}
		if isModule(u.Parts()[0]) {
			t.Add(changes, errors, perWindow, predictions)
		} else {
			t.AddMeasured(measured)
		}
	}
	return t, t.Validate(r.Space)
}

// addAt adds x to the elements of sum from the given one on.
func addAt(sum []float32, from int, x []float32) []float32 {
	sum = append(sum, make([]float32, max(0, from+len(x)-len(sum)))...)
	for i, v := range x {
		sum[from+i] += v
	}
	return sum
}
