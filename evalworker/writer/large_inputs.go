package writer

import (
	"context"

	"github.com/paretopress/paretopress/evalworker/evaluator"
)

const (
	// safeInput is half of the largest binary16 number, which leaves room for other texts.
	safeInput = 65504 / 2
	// peakTokens is small, because the largest activations belong to the first tokens of a window.
	peakTokens = 64
)

// largeInputs returns the modules whose inputs may overflow binary16, if the export writes changed
// weights in 16 bits and is free to choose their type. Granite 4.0 350M has such modules.
func (in Input) largeInputs(ctx context.Context, x *Subject) (map[string]bool, error) {
	c := x.Slot.Config()
	changed := in.Simulated || !x.adapter && len(x.Delta.Units()) > 0
	if !changed || in.Dense != "" || !evaluator.InEngine(c) || len(x.Windows.Tokens) == 0 {
		return nil, nil
	}
	window := x.Windows.Tokens[0]
	window = window[:min(len(window), peakTokens)]
	large := map[string]bool{}
	err := x.Slot.Calibrate(ctx, [][]int32{window}, 0, c.Layers, func(_ int, grams []evaluator.Gram) error {
		for _, g := range grams {
			for _, module := range g.Modules {
				large[module] = g.Peak > safeInput
			}
		}
		return nil
	}, nil)
	return large, err
}
