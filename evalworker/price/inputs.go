package price

import (
	"fmt"
	"math"
	"slices"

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

// addInputErrors is like addInputCosts without gradients: it adds the squared output errors that
// rounding causes. squares has the sum of squares of each input, or is nil for a lookup table. Row i
// of base stands for counts[i] rows.
func addInputErrors(costs map[string]bank.Cost, squares []float64, base *model.Matrix, counts []float64) {
	columns := make([]float64, base.Cols)
	for i, w := range base.Data {
		columns[i%base.Cols] += counts[i/base.Cols] * float64(w) * float64(w)
	}
	for _, t := range []packed.GGMLType{packed.Q8_0, packed.Q6K} { // one for each size of blocks
		sum := 0.0
		for first := 0; first+t.Block() <= len(squares); first += t.Block() {
			block := squares[first:][:t.Block()]
			variance := roundingVariance(block)
			for j, square := range block {
				sum += min(variance, square) * columns[first+j] // At worst, an input is rounded to 0.
			}
		}
		costs[level.OfGGML(t).KernelInputs(0).String()] = bank.Cost{Error: sum}
	}
}

// roundingVariance estimates the squared error of each input in a block that is rounded to 8 bits,
// from the inputs' mean squares. The step is 1/127 of the largest input. That is either a channel
// that is always large, or the largest of n normal values, whose square is about 2·ln n variances.
func roundingVariance(squares []float64) float64 {
	n, sum := float64(len(squares)), 0.0
	for _, square := range squares {
		sum += square
	}
	largest := slices.Max(squares) + 2*math.Log(n)*sum/n
	return largest / (127 * 127) / 12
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
