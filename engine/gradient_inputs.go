package engine

import (
	"fmt"

	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/model"
)

// InputCost returns the sum of the squares of what rounding the matrix's inputs does to the loss,
// to first order, through each segment: see [Change]. For a module it is estimated from the rows at
// the given ascending indices, which are all that base has. A head needs no rows, and what is only
// looked up has no cost.
func (p *Product) InputCost(rows []int, base model.Weights, by model.Rounding) (float64, error) {
	sample := *p
	switch of := p.of.(type) {
	case outer:
		sample.of = outer{of.dy, of.x.roundingErrors(p.m, by)}
	case stacked:
		sample.of = stacked{of.t, of.dy, of.x.roundingErrors(p.m, by)}
	case *headBackward:
		return of.inputCost(by)
	case *embeddingBackward:
		if of.head == nil {
			return 0, nil
		}
		return of.head.inputCost(by)
	case zeroGradient:
		return 0, nil
	default:
		return 0, fmt.Errorf("engine: %s is not a matrix with inputs", p.Name)
	}
	changes, err := sample.RowChanges(rows, zeroWeights{len(rows), p.cols}, []model.Weights{base})
	if err != nil {
		return 0, err
	}
	return sumOfSquares(changes[0].Segments) * float64(p.rows) / float64(len(rows)), nil
}

// inputCost is InputCost for the head. A sample of its rows would not do: what all rows have in
// common cancels only in the sum over all of them.
func (h *headBackward) inputCost(by model.Rounding) (float64, error) {
	if h.inputGrad.n == 0 { // the backward pass has ended at the head
		h.splitBlocks()
		if _, err := h.run(true); err != nil {
			return 0, err
		}
	}
	errors := h.hidden.roundingErrors(h.g.m, by)
	var changes []float32
	for _, g := range h.g.segments(h.position) {
		sum := float32(0)
		for k := g.first; k < g.first+g.n; k++ {
			sum += kernel.Dot(h.inputGrad.row(k), errors.row(k))
		}
		changes = append(changes, sum)
	}
	return sumOfSquares(changes), nil
}

func sumOfSquares(x []float32) (sum float64) {
	for _, v := range x {
		sum += float64(v) * float64(v) // exact, so a fused multiply-add gives the same sum
	}
	return sum
}
