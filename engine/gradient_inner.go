package engine

import (
	"fmt"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/model"
)

// Inner returns ⟨∇, L - base⟩ for each level L of the matrix: the change of the loss, to first
// order, when the level replaces base, the weights at which the gradient was taken. nil weights
// stand for zeros, as for a level that drops the module. Gradient and levels are streamed by row
// blocks. The sums are float32 within a row and float64 over the rows in order.
//
// LeCun, Denker and Solla, Optimal Brain Damage, NeurIPS 1989, assume that this first-order term
// vanishes; at a compressed model it does not.
func (p *Product) Inner(base model.Weights, levels []model.Weights) ([]float64, error) {
	if err := p.fits(append([]model.Weights{base}, levels...)); err != nil {
		return nil, err
	}
	totals := make([]float64, len(levels))
	sums := make([][]float32, len(levels)) // sums of the rows of a part
	p.stream(func(gradient []float32, first, n int) {
		for i := range sums {
			sums[i] = grow(sums[i], n)
		}
		p.m.run(ceil(n, panelRows)/panelRows, func(part int, s *scratch) {
			at := part * panelRows
			size := min(panelRows, n-at) * p.cols
			s.decode, s.back.base = grow(s.decode, panelRows*p.cols), grow(s.back.base, panelRows*p.cols)
			old, step := s.back.base[:size], s.decode[:size]
			decodeOrZero(base, first+at, size/p.cols, old)
			for i, w := range levels {
				decodeOrZero(w, first+at, size/p.cols, step)
				kernel.AddScaled(step, old, -1)
				for r := 0; r < size; r += p.cols {
					sums[i][at+r/p.cols] = kernel.Dot(gradient[at*p.cols+r:][:p.cols], step[r:][:p.cols])
				}
			}
		})
		for i := range totals {
			for _, x := range sums[i] {
				totals[i] += float64(x)
			}
		}
	})
	for i, x := range totals {
		if !finite(x) {
			return nil, fault.NotFinite("engine: %s: the product of gradient and level %d is NaN or infinite", p.Name, i)
		}
	}
	return totals, nil
}

// fits returns an error unless all weights have the gradient's shape.
func (p *Product) fits(weights []model.Weights) error {
	for _, w := range weights {
		if w == nil {
			continue
		}
		if rows, cols := w.Shape(); rows != p.rows || cols != p.cols {
			return fmt.Errorf("engine: the gradient of %s is %dx%d; the weights for it are %dx%d", p.Name, p.rows, p.cols, rows, cols)
		}
	}
	return nil
}

// decodeOrZero decodes n rows of weights; nil weights are zeros.
func decodeOrZero(w model.Weights, first, n int, dst []float32) {
	if w == nil {
		clear(dst)
	} else {
		w.DecodeRows(first, n, dst)
	}
}
