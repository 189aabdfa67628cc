package price

import (
	"fmt"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
)

// A type of ggml costs more than the errors of its weights: llama.cpp also rounds the matrix's
// inputs, in blocks whose size depends on the type. These errors are independent of the weights',
// so their price is added. A bank has it among a module's costs, under the name of the rounding.

// addInputCosts adds the costs of rounding a module's inputs to those of its levels. base has the
// sampled rows.
func addInputCosts(costs map[string]bank.Cost, g evaluator.InputGradient, rows []int, base *model.Matrix, rotation int) error {
	for _, t := range packed.GGMLTypes() { // runs with other types share the bank
		by := level.OfGGML(t).KernelInputs(rotation)
		if _, known := costs[by.String()]; known || base.Cols%t.Block() != 0 {
			continue
		}
		squares, err := g.InputCost(rows, base, by)
		if err != nil {
			return err
		}
		costs[by.String()] = bank.Cost{Error: squares}
	}
	return nil
}

// addInputPrices adds what a module's inputs cost to the products of the levels of its unit.
func addInputPrices(products []float64, levels []level.Level, b *bank.Bank, texts []Text, module string, predictions int) error {
	rotation := b.Header().Rotation
	for _, text := range texts {
		costs, err := b.Costs(text.Digest, module)
		if err != nil {
			return err
		}
		for i, l := range levels {
			by := l.KernelInputs(rotation)
			if by == nil {
				continue
			}
			c, ok := costs[by.String()]
			if !ok {
				return fault.Mark(fault.ErrDamaged, fmt.Errorf("evalworker: %s has no estimated KL cost for %v inputs of %s", b.Dir(), by, module))
			}
			for j, other := range levels {
				if other.KernelInputs(rotation) == by {
					products[i*len(levels)+j] += c.Error / float64(predictions)
				}
			}
		}
	}
	return nil
}
