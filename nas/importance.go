package nas

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/model"
)

// TopChannels returns the n channels, or KV heads, of largest importance, in ascending order; ties
// go to the first. So a narrower sub-block keeps a subset of what a wider one keeps. n is at most
// len(importance).
func TopChannels(importance []float64, n int) []int {
	keep := Order(importance)[:n]
	slices.Sort(keep)
	return keep
}

// Order returns all channels by importance, the largest first and of equal ones the first.
func Order(importance []float64) []int {
	order := make([]int, len(importance))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(importance[b], importance[a]) })
	return order
}

// OutputImportance returns the importance for the output of each of the n channels of an MLP, or KV
// heads of attention: the sum of the squares of what it adds to the output on a text. It has an n-th
// of the columns of the last module, down or o [hidden x inputs], next to each other. gram is the
// Gram matrix of the module's inputs [inputs x inputs].
func OutputImportance(gram []float32, last model.Weights, n int) ([]float64, error) {
	hidden, inputs := last.Shape()
	if len(gram) != inputs*inputs || inputs%n != 0 {
		panic(fmt.Sprintf("nas: a Gram matrix of %d numbers for %d inputs of %d channels or heads", len(gram), inputs, n))
	}
	importance, row, each := make([]float64, n), make([]float32, inputs), inputs/n
	for i := range hidden {
		last.DecodeRows(i, 1, row)
		if err := obs.Finite(row, inputs); err != nil {
			return nil, fmt.Errorf("nas: width: %w", err)
		}
		for c, w := range row { // wᵀ·G·w of each part of the row
			first := c / each * each
			g := gram[c*inputs+first:][:each]
			importance[c/each] += float64(w) * float64(kernel.Dot(row[first:][:each], g)) // the product is exact
		}
	}
	return importance, nil
}

// importanceRows is the number of rows decoded at a time.
const importanceRows = 64

// Importance returns the importance of each channel of a gated MLP, from its weights alone: the
// range (peak-to-peak magnitude) of the channel's row of gate plus the range of its row of up
// [channels x hidden]. A few large weights say more about a channel than its norm.
//
// The measure comes from P. Martra, OptiPFair (maximum absolute weight, later peak-to-peak
// magnitude; https://github.com/peremartra/llama-glu-expansion-pruning), where products of norms
// fail. They fail here too: SmolLM2-135M with 1280 of 1536 channels in layers 5 to 14 has KL 0.15
// by ranges, 0.83 by the product of the norms in gate, up and down, 0.41 with its first channels,
// and 0.11 by the norms of calibrated activations. In its layer 0 no measure of the weights works:
// 2.3 by ranges and 0.3 with the first channels.
//
// It returns an error if a weight is not finite. Shapes must agree.
func Importance(gate, up model.Weights) ([]float64, error) {
	channels, hidden := gate.Shape()
	if r, c := up.Shape(); r != channels || c != hidden {
		panic(fmt.Sprintf("nas: up is %d x %d beside a gate of %d x %d", r, c, channels, hidden))
	}
	importance, data := make([]float64, channels), make([]float32, importanceRows*hidden)
	for _, w := range []model.Weights{gate, up} {
		for first := 0; first < channels; first += importanceRows {
			n := min(importanceRows, channels-first)
			w.DecodeRows(first, n, data)
			if err := obs.Finite(data[:n*hidden], hidden); err != nil {
				return nil, fmt.Errorf("nas: width: %w", err)
			}
			for i := range n {
				row := data[i*hidden:][:hidden]
				importance[first+i] += float64(slices.Max(row)) - float64(slices.Min(row))
			}
		}
	}
	return importance, nil
}

// HeadImportance returns the importance of each of the n KV heads of attention, from its weights
// alone: the squared norm of the columns of o [hidden x Heads·HeadDim] for its query heads.
//
// Weights say little of heads. The KL of SmolLM2-135M without one KV head of a layer, summed over
// the layers, is 0.51 if [OutputImportance] chooses it, 1.55 by this norm, 3.4 by the norm of o·v,
// 2.3 at random and 0.47 at best, on one window of 256 tokens. Two of six measures of the weights
// were slightly better there (1.45, 1.49) and clearly worse on the builtin model (0.68 beside
// 0.47).
//
// It returns an error if a weight is not finite. n must divide the columns.
func HeadImportance(o model.Weights, n int) ([]float64, error) {
	hidden, inputs := o.Shape()
	importance, row := make([]float64, n), make([]float32, inputs)
	for i := range hidden {
		o.DecodeRows(i, 1, row)
		if err := obs.Finite(row, inputs); err != nil {
			return nil, fmt.Errorf("nas: groups: %w", err)
		}
		for c, w := range row {
			importance[c/(inputs/n)] += float64(w) * float64(w) // the product is exact
		}
	}
	return importance, nil
}
